// SPDX-License-Identifier: MIT
/** Shares the time of the option `wait` among all waits of one call. Times are in milliseconds. */
import { atExit } from './disposal';
import { HoldfastError } from './error';
import { monotonicNow } from './instant';

/** The longest wait in the database for a call without a limit. */
export const DEFAULT_WAIT = 10_000;
const WAIT_MAX = 1e11;
const AFTER_TAKE_OVER = 1000;

export class Limit {
  #end: number;
  #default = DEFAULT_WAIT;

  constructor(wait: unknown = Infinity) {
    if (typeof wait !== 'number' || !(wait >= 0)) {
      throw new HoldfastError('HF_EINVALID', 'wait must be a number of milliseconds, from 0');
    }
    this.#end = monotonicNow() + wait;
  }

  /** It is Infinity for a call without a limit. */
  get left(): number {
    return Math.max(this.#end - monotonicNow(), 0);
  }

  /** The wait for another transaction, as the routines take it. */
  get inDatabase(): number {
    return this.#end === Infinity ? this.#default : Math.min(Math.ceil(this.left), WAIT_MAX);
  }

  /** Runs work, whose time is no wait. */
  async excluding<T>(work: () => Promise<T>): Promise<T> {
    const began = monotonicNow();
    using _end = atExit(() => (this.#end += monotonicNow() - began));
    return await work();
  }

  /** Runs the rest of a wait in the database, so that a call without a limit does not get the default twice. */
  async continuing<T>(began: number, rest: () => Promise<T>): Promise<T> {
    this.#default = Math.max(Math.ceil(DEFAULT_WAIT - (monotonicNow() - began)), 0);
    using _end = atExit(() => (this.#default = DEFAULT_WAIT));
    return await rest();
  }

  /** Leaves time for the rollback of a holder that take-over has just ended. */
  allowForTakeOver(): void {
    this.#end = Math.max(this.#end, monotonicNow() + AFTER_TAKE_OVER);
  }
}
