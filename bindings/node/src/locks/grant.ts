// SPDX-License-Identifier: MIT
import { monotonicNow } from '../instant';
import { withoutStore, type Meter } from '../metrics/meter';
import { listNames } from '../names';
import type { RefreshOption } from '../orm/orm';
import { onAbort } from '../signals';
import { guard } from '../transaction/joined';
import { warnSparingly } from '../warning';
import type { Agent } from './agent';
import type { Lease } from './lease';
import type { LockOptions } from './options';
import { errorOf, failure, periodMarkOf, type PeriodMark, type Reply } from './protocol';

const RELEASED_BEFORE = failure('HF_NOT_OWNER', 'the grant was released before');
const LOST_BEFORE_RELEASE = failure('HF_LOST', 'the lock was lost before its release');
const LOST_BEFORE_EXTENSION = failure('HF_LOST', 'the lock was lost, so it cannot be extended');

/** What runs under a lock. It should stop when `grant.signal` aborts. */
export type Work<T> = (grant: Grant) => T | PromiseLike<T>;

/**
 * A lock that is held. Unless it has a fixed `lease`, the agent renews it until `release()`, which must be called even
 * after a loss. `await using` calls `release()` for you. A grant does not keep the process alive, and its lock is freed
 * at once when the process ends.
 */
export class Grant {
  /** @internal */
  readonly names: readonly string[];
  /** @internal */
  readonly hasTimeLimit: boolean;
  /** @internal A leader reports its losses itself. */
  warnsOfLoss = true;

  readonly #agent: Agent;
  readonly #reply: Reply;
  readonly #lease: Lease;
  readonly #isLockOnly?: boolean;
  /** It is missing until the caller gets the grant. */
  #meter?: Meter;
  #grantedAt = 0;
  #released = false;
  #guarded = false;
  /** An unattended grant can have time again after `left` was 0. But its work may have stopped at that 0. */
  #hasShownNoTime = false;

  /** @internal */
  constructor(agent: Agent, reply: Reply, lease: Lease, names: readonly string[], options: LockOptions) {
    this.names = names;
    this.hasTimeLimit = Boolean(options.lease || options.maxHold);
    this.#agent = agent;
    this.#reply = reply;
    this.#lease = lease;
    this.#isLockOnly = options.lockOnly;
  }

  /** @internal Makes the grant the caller's, unless it has ended on its way. Only then does it count. */
  deliver(meter: Meter, signal: AbortSignal | undefined): boolean {
    this.#lease.look();
    if (this.hasEnded) return false;
    const lease = this.#lease;
    this.#meter = meter;
    this.#grantedAt = monotonicNow();
    meter.add('held');
    let unsubscribe = (): void => {};
    lease.onEnd = (how) => {
      unsubscribe(); // or the signal would keep an expired lease alive
      meter.add('held', -1);
      if (how === 'lost') this.#reportLoss();
    };
    unsubscribe = onAbort(signal, (reason) => lease.interrupt(reason));
    return true;
  }

  /** A program may reach the end of its lease or maxHold on purpose. */
  #reportLoss(): void {
    if (!this.#meter) return;
    this.#meter.add('lost');
    if (!this.warnsOfLoss || (this.hasTimeLimit && !this.#lease.isFarFromLimit)) return;
    const age = Math.round(monotonicNow() - this.#grantedAt);
    const finding = `the lock ${listNames(this.names)} was lost after ${age} ms`;
    warnSparingly('loss', `${finding}; work without a guard may overlap with the next holder's`);
  }

  /**
   * The milliseconds for which the lock is sure to be held, or 0 after a loss or the release. It reads the clock, so it
   * is right even in synchronous code, where `signal` cannot fire. It is at most the default lease of 30,000, or the
   * option `watchdog` of `open()`, unless the grant is `unattended`.
   *
   * On etcd and ZooKeeper, the time of an unattended grant is at most that of the store's session. After the event loop
   * was blocked for longer than the session, the time is 0 until the event loop has asked the agent. If the work of
   * `once()` reads a 0, it gets no mark.
   */
  get left(): number {
    const left = this.#lease.look();
    if (left === 0) this.#hasShownNoTime = true;
    return left;
  }

  /**
   * Aborts when the work should stop. Its `reason` is a `HoldfastError` with `HF_LOST` at a loss, and one with
   * `HF_RELEASED` at a normal release. If the option `signal` aborts first, it has the reason of that signal.
   *
   * If the lease is running out, the signal aborts up to 3 s before its end, so that the work can stop in time, and the
   * lock is lost then. Work that has neither taken the signal nor seen a `left` of 0 can release until the lease ends.
   */
  get signal(): AbortSignal {
    this.#lease.isWatched = true;
    return this.#lease.signal;
  }

  /**
   * The number that rises with each exclusive grant of the first name, or 0 if the grant has none. A resource that
   * remembers the highest fence can refuse an earlier holder.
   */
  get fence(): bigint {
    return BigInt(this.#reply.fence);
  }

  /**
   * The stamp of each name. A stamp is the text that a holder shows to a guard; you need it for guards in Redis, SQLite
   * and files. The grants of readers and semaphores have no stamps.
   */
  get stamps(): string[] {
    return [...this.#reply.stamps];
  }

  /** The label of the period, such as `2026-03-29`, for work with `every`. Other grants have none. */
  get period(): string | undefined {
    return this.#reply.period;
  }

  /** @internal */
  get periodMark(): PeriodMark | undefined {
    return periodMarkOf(this.#reply);
  }

  /** @internal Only work that has taken the signal can have stopped at it. */
  get isWatched(): boolean {
    return this.#lease.isWatched;
  }

  /** @internal */
  get hasEnded(): boolean {
    return this.#lease.hasEnded;
  }

  /**
   * For an open transaction, which other code has begun: makes the database refuse earlier holders of this lock. Call
   * it before the transaction reads what the lock protects, and release after the commit. It waits at most 10 s for an
   * earlier holder's transaction. If that holder is silent on MySQL, take-over ends it after your rollback, so that the
   * next try passes. That does not work with Prisma, Kysely, MikroORM 7 or `adapt()`. The database needs
   * `installGuards()`.
   *
   * The guard ends with its transaction. This call cannot notice if the work ends that transaction early, for example
   * by beginning an ORM's transaction on the same connection. `Store.transaction()` notices that mistake, so prefer it
   * where you can.
   *
   * @param transaction a connection of pg, mysql2 or mariadb after BEGIN, the transaction of a library that Holdfast
   *   knows, or one from `adapt()`
   * @throws HoldfastError `HF_STALE` if a later holder has used the database, `HF_RETRY` after a conflict, `HF_BUSY` if
   *   the wait ends, `HF_ETRANSACTION` if no transaction is open, and `HF_EUNSUPPORTED` for a grant without a stamp,
   *   such as a reader's. Roll back after each of these
   */
  async guard(transaction: object, { refresh, lockOnly = this.#isLockOnly }: RefreshOption = {}): Promise<void> {
    this.#guarded = false;
    const waiter = { meter: this.#meter ?? withoutStore, names: this.names };
    await guard(transaction, this.stamps, waiter, { refresh, lockOnly });
    this.#guarded = true;
  }

  /**
   * Renews the lease in the store, so that it lasts at least `lease` milliseconds from now. It never shortens a lease,
   * and never passes `maxHold`. Only a grant with a fixed lease needs this call.
   *
   * @throws HoldfastError `HF_LOST` after a loss, and `HF_NOT_OWNER` after the release. After any other code, such as
   *   `HF_EUNREACHABLE`, the grant still has its old deadline
   */
  async extend(lease: number): Promise<void> {
    if (this.#released) throw errorOf(RELEASED_BEFORE);
    if (this.hasEnded) throw errorOf(LOST_BEFORE_EXTENSION);
    const reply = await this.#agent.prolong(this.#reply.id, this.#lease, { op: 'extend', lease });
    if (reply.status !== 'HF_OK') throw errorOf(reply);
    this.#lease.look();
    if (this.hasEnded && !this.#released) throw errorOf(LOST_BEFORE_EXTENSION);
  }

  /**
   * Frees the lock, and resolves when the store has answered. If the store cannot be reached, it resolves too: the
   * agent goes on trying, and at the latest the lease frees the name. Further calls do nothing.
   *
   * @throws HoldfastError only `HF_LOST`: the work may have overlapped with another holder's. After `guard()` has
   *   succeeded, a loss is not reported, because the guard has protected the transaction
   */
  async release(): Promise<void> {
    const reply = await this.end();
    if (reply.status === 'HF_LOST' && !this.#guarded) throw errorOf(reply);
  }

  /** Calls `release()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** @internal Makes the agent keep the fixed lease without pings. After a failure, the grant is released. */
  async leaveUnattended(): Promise<Reply> {
    const reply = await this.#agent.prolong(this.#reply.id, this.#lease, { op: 'keep' });
    if (reply.status === 'HF_OK') this.#lease.isUnattended = true;
    else await this.end();
    return reply;
  }

  /** @internal Releases, and with a result marks the work as done. Work that a loss may have cut short gets no mark. */
  async end(result?: string): Promise<Reply> {
    if (this.#released) return RELEASED_BEFORE;
    this.#released = true;
    this.#meter?.countRelease(this.#grantedAt);
    if (result !== undefined && this.#hasShownNoTime) this.#lease.end('lost');
    if (this.hasEnded) {
      void this.#agent.release(this.#reply.id);
      return LOST_BEFORE_RELEASE;
    }
    const isSurelyHeld = this.#lease.check() > 0;
    this.#lease.end('released');
    const reply = await this.#agent.release(this.#reply.id, result);
    const outcome = isSurelyHeld || reply.status === 'HF_OK' ? reply : LOST_BEFORE_RELEASE;
    if (outcome.status === 'HF_LOST') this.#reportLoss();
    return outcome;
  }
}
