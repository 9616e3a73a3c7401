// SPDX-License-Identifier: MIT
/** The grants that one try of `transaction()` holds. */
import { HoldfastError } from '../error';
import { monotonicNow } from '../instant';
import type { Limit } from '../limit';
import type { Grant } from '../locks/grant';
import type { Holdings } from '../locks/nesting';
import type { LockOptions, OnceOptions } from '../locks/options';
import type { PeriodMark } from '../locks/protocol';
import type { Meter } from '../metrics/meter';
import { fitIntoStore } from '../result';
import { refuseAbortedWork } from '../signals';
import { STORE_KEEP_MAX } from '../sql/mark';
import { checkStamps } from './joined';
import type { TransactionContext, TransactionOptions } from './types';

/** The store's word that the work is done. It has no `periodMark` if the database may have forgotten the period. */
export interface Done {
  stored: Buffer;
  periodMark?: PeriodMark;
}

/** What a transaction needs of a store. */
export interface Locker {
  lock(names: string[], options: LockOptions): Promise<Grant>;
  /** Gives the stored result in place of a grant, if the work is done. */
  lockOnce(name: string, options: OnceOptions): Promise<Grant | Done>;
  holdings: Holdings;
  meter: Meter;
}

export class Locks {
  #ofPeriod?: Grant;
  #ofNames?: Grant;
  #holdings?: Holdings;
  #lockedAt = 0;

  /** Returns the store's result if the period's work is done. `release()` must follow, even after an error. */
  async acquire(locker: Locker, names: string[], options: TransactionOptions, limit: Limit): Promise<Done | undefined> {
    const { key, request, every, zone, offset, period } = options;
    const keep = options.keep && Math.min(options.keep, STORE_KEEP_MAX);
    const { signal, fair, lease, unattended, maxHold, minHold, note } = options;
    const ofMutex = { signal, wait: limit.left, fair, lease, unattended, maxHold, minHold, note };
    this.#holdings = locker.holdings;
    let others = names;
    if (key !== undefined && every !== undefined) {
      const found = await locker.lockOnce(key, { ...ofMutex, request, keep, every, zone, offset, period });
      if ('stored' in found) return found;
      this.#ofPeriod = found;
      others = names.filter((name) => name !== key);
      ofMutex.wait = limit.left;
    }
    if (others.length > 0) this.#ofNames = await locker.lock(others, ofMutex);
    this.#lockedAt = monotonicNow();
    for (const grant of this.#grants) checkStamps(grant.stamps);
    return undefined;
  }

  get #grants(): Grant[] {
    return [this.#ofPeriod, this.#ofNames].filter((grant) => grant !== undefined);
  }

  /** Valid until the release. */
  get isAnyLost(): boolean {
    return this.#grants.some((grant) => grant.hasEnded);
  }

  get stamps(): string[] {
    return this.#grants.flatMap((grant) => grant.stamps);
  }

  /** The key and the keep of the period's mark in the database, for work with `every`. */
  get periodMark(): PeriodMark | undefined {
    return this.#ofPeriod?.periodMark;
  }

  /** Runs the work under the grants. It rejects if the work may have stopped early, so that nothing commits. */
  async perform(work: (context: TransactionContext) => unknown, options: TransactionOptions): Promise<unknown> {
    const grants = this.#grants;
    let signal: AbortSignal | undefined; // only work that has taken the signal can have stopped because of a loss
    const context = {
      period: this.#ofPeriod?.period,
      get signal() {
        signal ??= signalOf(grants, options.signal);
        return signal;
      },
    };
    options.signal?.throwIfAborted();
    const began = monotonicNow();
    const value = await this.#inHoldings(grants, () => work(context));
    refuseAbortedWork(options.signal);
    if (!signal?.aborted) return value;
    const isOutOfTime = [options.lease, options.maxHold].some((limit) => limit && this.#hasUsedUp(limit, began));
    throw cutShort(signal.reason, isOutOfTime);
  }

  /** A loss is signalled before the limit. Work that has mostly waited for its guard needs no more time. */
  #hasUsedUp(limit: number, workBegan: number): boolean {
    return monotonicNow() - this.#lockedAt >= 0.8 * limit && monotonicNow() - workBegan >= limit / 2;
  }

  #inHoldings([grant, ...others]: Grant[], work: () => unknown): unknown {
    if (!grant || !this.#holdings) return work();
    return this.#holdings.run(grant, () => this.#inHoldings(others, work));
  }

  /**
   * With the result of a commit, it marks the period as done in the store. It never fails, since the commit stands. If
   * the store misses the mark, the next caller finds it in the database and completes it.
   */
  async release(stored: Buffer | undefined): Promise<void> {
    await this.#ofNames?.end();
    await this.#ofPeriod?.end(stored && fitIntoStore(stored).toString('hex'));
  }
}

/** The signal of a grant already follows that of the caller. */
function signalOf(grants: Grant[], ofCaller: AbortSignal | undefined): AbortSignal {
  if (grants.length === 0 && ofCaller) return ofCaller;
  return AbortSignal.any(grants.map((grant) => grant.signal));
}

function cutShort(cause: unknown, isOutOfTime: boolean): HoldfastError {
  const finding = 'a lock was lost during the work of a transaction, which may have stopped early';
  const advice = isOutOfTime ? 'and has used up its lease or maxHold, so give it more time' : 'so start over';
  return new HoldfastError('HF_RETRY', `${finding}; it was rolled back, ${advice}`, { cause });
}
