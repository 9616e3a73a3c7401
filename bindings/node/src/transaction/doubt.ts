// SPDX-License-Identifier: MIT
/** A commit that may or may not have succeeded. */
import { withCauses } from '../causes';
import { hasCode, HoldfastError } from '../error';
import { codeOf } from '../sql/refusals';

/** Bad data, a constraint, a failed transaction, a missing object or right, and the errors that routines raise. */
const REFUSALS = /^(22|23|25|42|LK|P0)\w{3}$/;

export function inDoubt(reason: string, options?: { cause: unknown }): HoldfastError {
  const advice = 'with a key, call again, and without one, check the data';
  return new HoldfastError('HF_EINDOUBT', `the commit may or may not have succeeded; ${advice}: ${reason}`, options);
}

/** Any other error of a commit may come from a pooler or from a server that is going down, after its success. */
export function isCertain(error: unknown): boolean {
  return error instanceof HoldfastError || REFUSALS.test(codeOf(error) ?? '');
}

/**
 * Tells whether an error is `HF_EINDOUBT`, or has that error among its causes. A call with a key is safe to repeat.
 * Without a key, look at the data first.
 */
export function isInDoubt(error: unknown): boolean {
  return withCauses(error).some((each) => hasCode(each, 'HF_EINDOUBT'));
}
