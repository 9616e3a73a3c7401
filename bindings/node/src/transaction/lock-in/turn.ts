// SPDX-License-Identifier: MIT
/** Calls that overlap in one transaction lock in turn, so that their statements do not mix, and share a conflict. */
import type { Session } from '../../drivers/session';
import { hasCode } from '../../error';
import { codeOf } from '../../sql/refusals';
import { within } from '../../timers';
import { enclosingOf } from '../enclosing';

const [READ_ONLY, DEADLOCK] = ['1792', '1213'];
/** The work of a sibling may itself await the call that has failed. */
const SIBLING_PATIENCE = 2000;

interface Queue {
  last?: Promise<unknown>;
  /** The error of the latest call that has met a conflict. */
  conflict?: unknown;
  running: Set<Turn>;
}

const queues = new WeakMap<object, Queue>();

export class Turn {
  readonly #queue: Queue;
  readonly #earlierConflict: unknown;
  /** The calls whose work had begun before this call, and so may have made it. */
  readonly #elders: Turn[];
  readonly #ending = Promise.withResolvers<void>();
  #isWorking = false;

  constructor(private readonly session: Session) {
    this.#queue = queues.get(session.identity) ?? { running: new Set() };
    queues.set(session.identity, this.#queue);
    this.#earlierConflict = this.#queue.conflict;
    this.#elders = [...this.#queue.running].filter((turn) => turn.#isWorking);
    this.#queue.running.add(this);
  }

  take<T>(lock: () => Promise<T>): Promise<T> {
    const locking = Promise.resolve(this.#queue.last).then(lock);
    this.#queue.last = locking.catch((error) => {
      if (hasCode(error, 'HF_RETRY')) this.#queue.conflict = error;
    });
    return locking;
  }

  work<T>(work: () => Promise<T>): Promise<T> {
    this.#isWorking = true;
    return work();
  }

  [Symbol.dispose](): void {
    this.#queue.running.delete(this);
    this.#ending.resolve();
  }

  /**
   * The caller will roll back, so on MySQL the siblings get the time to end their permissions first. `transaction()`
   * sees to that itself.
   */
  async fail(error: unknown): Promise<never> {
    this[Symbol.dispose]();
    if (this.session.dialect !== 'mysql') throw error;
    const awaitsSiblings = this.#siblings().length > 0 && !enclosingOf(this.session);
    const [isRefusedWrite, isLoss] = [codeOf(error) === READ_ONLY, hasCode(error, 'HF_ETRANSACTION')];
    if (awaitsSiblings || isRefusedWrite || isLoss) await this.#queue.last;
    if (awaitsSiblings) await within(SIBLING_PATIENCE, Promise.all(this.#siblings().map((it) => it.#ending.promise)));
    // A read-only transaction follows a lock's deadlock, so no write of this call has committed.
    const { conflict } = this.#queue;
    const isShared = isRefusedWrite || (isLoss && codeOf(conflict) === DEADLOCK);
    throw isShared && conflict !== this.#earlierConflict ? conflict : error;
  }

  #siblings(): Turn[] {
    return [...this.#queue.running].filter((turn) => turn !== this && !this.#elders.includes(turn));
  }
}
