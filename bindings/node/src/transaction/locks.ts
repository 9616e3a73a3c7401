// SPDX-License-Identifier: MIT
/** The grants that one try of `transaction()` holds. */
import type { PeriodMark } from '../agent';
import { checkStamps } from '../database';
import { HoldfastError } from '../error';
import type { Grant } from '../grant';
import { fitIntoStore } from '../result';
import type { LockOptions, OnceOptions } from '../store';
import type { TransactionContext, TransactionOptions } from './types';

/** The store's word that the work is done. It has no `periodMark` if the period is over, or the agent is old. */
export interface Done {
  stored: Buffer;
  periodMark?: PeriodMark;
}

/** What a transaction needs of a store. */
export interface Locker {
  lock(names: string[], options: LockOptions): Promise<Grant>;
  /** Gives the stored result in place of a grant, if the work is done. */
  lockOnce(name: string, options: OnceOptions): Promise<Grant | Done>;
}

export class Locks {
  #ofPeriod?: Grant;
  #ofNames?: Grant;

  /** Returns the store's result if the period's work is done. `release()` must follow, even after an error. */
  async acquire(locker: Locker, names: string[], options: TransactionOptions): Promise<Done | undefined> {
    const { key, request, keep, every, zone, offset, period } = options;
    const { signal, wait = Infinity, fair, lease, maxHold, minHold, note } = options;
    const ofMutex = { signal, wait, fair, lease, maxHold, minHold, note };
    let others = names;
    if (key !== undefined && every !== undefined) {
      const began = performance.now();
      const found = await locker.lockOnce(key, { ...ofMutex, request, keep, every, zone, offset, period });
      if ('stored' in found) return found;
      this.#ofPeriod = found;
      checkPeriod(found);
      others = names.filter((name) => name !== key);
      ofMutex.wait = Math.max(wait - (performance.now() - began), 0);
    }
    if (others.length > 0) this.#ofNames = await locker.lock(others, ofMutex);
    for (const grant of this.#grants) checkStamps(grant.stamps);
    return undefined;
  }

  get #grants(): Grant[] {
    return [this.#ofPeriod, this.#ofNames].filter((grant) => grant !== undefined);
  }

  get stamps(): string[] {
    return this.#grants.flatMap((grant) => grant.stamps);
  }

  /** The key and the keep of the period's mark in the database, for work with `every`. */
  get periodMark(): PeriodMark | undefined {
    return this.#ofPeriod?.periodMark;
  }

  /** A signal is costly, so it is made on demand. */
  newContext(): TransactionContext {
    const grants = this.#grants;
    let signal: AbortSignal | undefined;
    return {
      period: this.#ofPeriod?.period,
      get signal() {
        signal ??= AbortSignal.any(grants.map((grant) => grant.signal));
        return signal;
      },
    };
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

function checkPeriod(grant: Grant): void {
  if (grant.periodMark) return;
  throw new HoldfastError('HF_EUNSUPPORTED', 'the agent is too old for a transaction with every; upgrade it');
}
