// SPDX-License-Identifier: MIT
/** Calls that overlap in one transaction lock in turn, so that their statements do not mix, and share a conflict. */
import { hasCode } from '../error';
import { codeOf } from '../sql/refusals';
import type { Session } from '../sql/session';

const READ_ONLY = '1792';

interface Queue {
  last?: Promise<unknown>;
  /** The error of the latest call that has met a conflict. */
  conflict?: unknown;
}

const queues = new WeakMap<object, Queue>();

export class Turn {
  readonly #queue: Queue;
  readonly #earlierConflict: unknown;

  constructor({ identity }: Session) {
    this.#queue = queues.get(identity) ?? {};
    this.#earlierConflict = this.#queue.conflict;
    queues.set(identity, this.#queue);
  }

  take<T>(lock: () => Promise<T>): Promise<T> {
    const locking = Promise.resolve(this.#queue.last).then(lock);
    this.#queue.last = locking.catch((error) => {
      if (hasCode(error, 'HF_RETRY')) this.#queue.conflict = error;
    });
    return locking.catch((error) => this.fail(error));
  }

  /** On MySQL, a read-only transaction follows a lock's deadlock. A write that it refuses shares that error. */
  async fail(error: unknown): Promise<never> {
    if (codeOf(error) !== READ_ONLY) throw error;
    await this.#queue.last;
    throw this.#queue.conflict === this.#earlierConflict ? error : this.#queue.conflict;
  }
}
