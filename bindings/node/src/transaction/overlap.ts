// SPDX-License-Identifier: MIT
/**
 * The calls of `lockIn()` with work that are running in one `transaction()`. After a deadlock, MySQL commits each
 * statement by itself, also one that the work of an overlapping call has already queued.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { asMember } from '../disposal';
import { codeOf, translateConflict } from '../sql/refusals';

interface Call {
  isWorking: boolean;
  ending?: Promise<unknown>;
}

/** The current call, and then those in whose work it runs. */
const lineage = new AsyncLocalStorage<Call[]>();

export class Overlap {
  /** Statements may have followed a rollback. */
  hasStrayWrites = false;
  /** The first conflict that a work's own statement has met, as `HF_RETRY`. */
  conflict?: unknown;
  readonly #running = new Set<Call>();

  /** Whether a call runs beside the current one, and not around it. */
  get hasSibling(): boolean {
    return this.#siblings().length > 0;
  }

  /** Runs a whole call, which must pass its work through `work()`. */
  async call<T>(body: () => Promise<T>): Promise<T> {
    const call: Call = { isWorking: false };
    using _running = asMember(this.#running, call);
    try {
      return await (call.ending = lineage.run([call, ...(lineage.getStore() ?? [])], body));
    } catch (error) {
      this.hasStrayWrites ||= codeOf(error) === 'LK010';
      throw error;
    }
  }

  async work<T>(work: () => Promise<T>): Promise<T> {
    (lineage.getStore() as Call[])[0].isWorking = true;
    try {
      return await work();
    } catch (error) {
      this.noteFailure(error);
      throw error;
    }
  }

  /** Only the conflict of a work's own statement counts, because the server refuses writes after that of a lock. */
  noteFailure(error: unknown): void {
    const conflict = translateConflict(error);
    if (conflict === error) return;
    this.conflict ??= conflict;
    this.hasStrayWrites ||= this.#siblings().some((call) => call.isWorking);
  }

  async settled(): Promise<true> {
    while (this.#running.size > 0) await Promise.allSettled([...this.#running].map((call) => call.ending));
    return true;
  }

  #siblings(): Call[] {
    return [...this.#running].filter((call) => !lineage.getStore()?.includes(call));
  }
}
