// SPDX-License-Identifier: MIT
import knex from 'knex2';
import type { Library, Target } from '../library.mjs';
import { connect as connectKnex } from './knex.mjs';

/** Version 2 does not say whether a transaction is nested. */
export function connect(target: Target): Library {
  return connectKnex(target, knex as never);
}
