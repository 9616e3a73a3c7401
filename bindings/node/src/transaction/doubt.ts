// SPDX-License-Identifier: MIT
/** Remembers the errors whose commit is in doubt. They keep their classes and codes, and may be frozen. */
import { withCauses } from '../causes';
import { HoldfastError } from '../error';
import { codeOf } from '../sql/refusals';
import { isObject } from '../sql/session';

/** Bad data, a constraint, a failed transaction, a missing object or right, and the errors that routines raise. */
const REFUSALS = /^(22|23|25|42|LK|P0)\w{3}$/;

/** A bundler may load several copies of this package. */
const doubtful = ((globalThis as Record<symbol, WeakSet<object> | undefined>)[Symbol.for('holdfast.inDoubt')] ??=
  new WeakSet());

export function noteDoubt<Failure>(error: Failure): Failure {
  if (isObject(error)) doubtful.add(error);
  return error;
}

/** Any other error of a commit may come from a pooler or from a server that is going down, after its success. */
export function isCertain(error: unknown): boolean {
  return error instanceof HoldfastError || REFUSALS.test(codeOf(error) ?? '');
}

/**
 * Tells whether an error has ended a `transaction()` whose commit may or may not have succeeded, as when the connection
 * breaks. The error may be the driver's own, or wrap it. A call with a key is safe to repeat. Without a key, look at
 * the data first.
 */
export function isInDoubt(error: unknown): boolean {
  return withCauses(error).some((each) => doubtful.has(each));
}
