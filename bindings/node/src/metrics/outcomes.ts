// SPDX-License-Identifier: MIT
/** Decides as which outcome an error counts. */
import { withCauses } from '../causes';
import { hasCode } from '../error';
import type { LockOptions } from '../locks/options';
import { isInDoubt } from '../transaction/doubt';
import type { AcquireOutcome, TransactionOutcome } from './figures';
import type { Meter } from './meter';

/** Refusals that a call inside a transaction has counted. They may go on to end an enclosing `transaction()`. */
const counted = new WeakSet<object>();

/** The answer of a mark is no outcome. */
export function outcomeOfAcquire(error: unknown, { signal }: LockOptions): AcquireOutcome | undefined {
  if (hasCode(error, 'HF_MISMATCH', 'HF_GAVE_UP')) return undefined;
  if (hasCode(error, 'HF_BUSY')) return 'busy';
  return hasCode(error, 'HF_CANCELLED') || signal?.aborted ? 'cancelled' : 'failed';
}

/** For a call in the application's transaction, whose end Holdfast does not see. */
export function countRefusal(meter: Meter, error: unknown): void {
  if (!hasCode(error, 'HF_STALE', 'HF_BUSY')) return;
  counted.add(error);
  meter.countTransaction(error.code === 'HF_STALE' ? 'stale' : 'busy');
}

/** Gives nothing for a refusal that is already counted. */
export function outcomeOfTransaction(error: unknown, hasLostLock: boolean): TransactionOutcome | undefined {
  if (withCauses(error).some((each) => counted.has(each))) return undefined;
  if (isInDoubt(error)) return 'unknown';
  if (hasCode(error, 'HF_BUSY')) return 'busy';
  return hasLostLock || hasCode(error, 'HF_STALE') ? 'stale' : 'failed';
}
