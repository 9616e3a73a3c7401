// SPDX-License-Identifier: MIT
/** How long this program may rely on a grant. */
import { HoldfastError } from '../error';
import type { Instant } from '../instant';
import type { Reply } from './protocol';

/** If the program has closed its store, the holder sees a loss, but nothing has gone wrong. */
export type LeaseEnd = 'lost' | 'released' | 'closed';

/**
 * The agent's promise for one grant. Its deadline is `asked` plus `valid`, because a reply may have lain in the pipe.
 * Work that looks for a loss learns of it one `margin` before that deadline, because timers are late. Other work cannot
 * have stopped early, and so has the lease until the deadline itself.
 */
export class Lease {
  /** The agent keeps such a grant without pings. So a promise that ran out during a pause is no proof of a loss. */
  isUnattended = false;
  /** The work has taken the signal. */
  isWatched = false;
  /** It is called at most once. */
  onEnd?: (how: LeaseEnd) => void;

  private asked!: Instant;
  private valid!: number;
  private margin!: number;
  /** The end of a fixed lease, after `asked`. On etcd and ZooKeeper, `valid` is shorter: it follows the session. */
  #until = Infinity;
  #ended?: LeaseEnd;
  #controller?: AbortController; // it is costly, so it is made on demand

  constructor(asked: Instant, reply: Reply) {
    this.replace(asked, reply);
  }

  /** Takes the times from a grant, or from the reply to extend or keep. */
  replace(asked: Instant, { valid, margin, until = Infinity }: Reply): void {
    this.asked = asked;
    this.valid = valid;
    this.margin = margin;
    this.#until = until;
  }

  /** Takes the new promise from a ping. */
  renew(asked: Instant, valid: number): void {
    this.#until -= this.asked.elapsed - asked.elapsed;
    this.asked = asked;
    this.valid = valid;
  }

  /** The time until the agent may free the name. It goes on falling after the lease has ended. */
  get untilDeadline(): number {
    return this.valid - this.asked.elapsed;
  }

  /** Returns the time that the program may rely on, and ends a lease that has only its margin. */
  look(): number {
    return this.#leftAbove(this.margin);
  }

  /** Returns the time that is left, and ends a lease that is surely over. */
  check(): number {
    return this.#leftAbove(this.isWatched ? this.margin : 0);
  }

  #leftAbove(least: number): number {
    const left = this.untilDeadline;
    const hasRunOut = left <= least;
    const mayStillBeKept = this.isUnattended && this.#until - this.asked.elapsed > least;
    if (hasRunOut && !mayStillBeKept) this.end('lost');
    return hasRunOut || this.#ended ? 0 : left;
  }

  /** Whether a fixed lease or maxHold is far from its end. */
  get isFarFromLimit(): boolean {
    return this.#until - this.asked.elapsed > 2 * this.margin;
  }

  /** False with `check()` at 0 means that only the agent knows whether an unattended grant is still held. */
  get hasEnded(): boolean {
    this.check();
    return this.#ended !== undefined;
  }

  /**
   * Ends a lease whose time has run out. If the tick is late, the program was paused, so an unattended lease first
   * gets one more margin in which a ping can confirm it.
   */
  tick(lateness: number): void {
    const getsPing = this.isUnattended && lateness > this.margin;
    if (this.check() === 0 && !getsPing) this.end('lost');
  }

  /** The time until the next tick. Near the end, it leaves time for a last ping before the loss. */
  get untilTick(): number {
    const left = this.check();
    if (left === 0) return this.margin;
    return Math.min(this.margin, Math.max((left - this.margin) / 2, this.margin / 8));
  }

  /** Only the first call counts. */
  end(how: LeaseEnd): void {
    this.#ended ??= how;
    this.onEnd?.(this.#ended);
    this.onEnd = undefined;
    if (this.#controller?.signal.aborted !== false) return;
    const [code, word] = this.#ended === 'released' ? ['HF_RELEASED', 'released'] : ['HF_LOST', 'lost'];
    this.#controller.abort(new HoldfastError(code, `the lock was ${word}`));
  }

  /** Aborts the signal, while the lease goes on. */
  interrupt(reason: unknown): void {
    if (!this.signal.aborted) this.#controller?.abort(reason);
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.hasEnded) this.end('lost');
    return this.#controller.signal;
  }
}
