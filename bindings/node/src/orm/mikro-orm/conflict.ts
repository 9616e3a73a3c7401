// SPDX-License-Identifier: MIT
/** The error for an entity that a lock cannot bring up to date. */
import { HoldfastError } from '../../error';
import type { Meta } from './types';

export function conflict({ className }: Meta, finding: string, remedy = 'load it under the lock'): HoldfastError {
  return new HoldfastError(
    'HF_ETRANSACTION',
    `an entity ${className} was loaded before the lock, and ${finding}; ${remedy}, or pass lockOnly if the lock does ` +
      'not protect it',
  );
}
