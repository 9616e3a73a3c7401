// SPDX-License-Identifier: MIT
import { checkJsonOption, type JsonOption, type Result } from '../as-json';
import { hasCode, HoldfastError } from '../error';
import { monotonicNow } from '../instant';
import { scrape } from '../metrics';
import { outcomeOfAcquire } from '../metrics/outcomes';
import type { Metrics } from '../metrics/snapshot';
import { checkStoreNames, quote } from '../names';
import { decodeResult, encodeLoosely, fitIntoStore } from '../result';
import { checkSignal, isTimeout, refuseAbortedWork } from '../signals';
import { digestOf } from '../sql/mark';
import { runTransaction } from '../transaction';
import type { Done, Locker } from '../transaction/locks';
import type { Begin, ConnectionOf, Driver, TransactionOptions, TransactionWork } from '../transaction/types';
import { Grant, type Work } from './grant';
import { holderOf, type Holder } from './holder';
import { prepareLaunch } from './launch';
import { Leader } from './leader';
import { Link } from './link';
import { Holdings, type Holding } from './nesting';
import {
  checkFlag,
  checkIsOptions,
  type LeadOptions,
  type LockOptions,
  type Names,
  type OnceOptions,
  type SemaphoreOptions,
  type ShutdownOptions,
  type StoreOptions,
} from './options';
import { errorOf, periodMarkOf, type Reply } from './protocol';
import { waitForLock } from './wait';

const DEFAULT_SHUTDOWN_TIMEOUT = 8000;

type Kind = 'mutex' | 'reader' | 'writer' | 'semaphore' | 'once';
type AcquireOptions = LockOptions & { limit?: number; request_sha256?: string; every?: string; period?: string };

/**
 * Starts the agent, a child process that holds this program's locks, and connects it to a store. Open one store for
 * the whole program. It keeps the process alive only while a call is in progress. With the option `lazy`, the store
 * starts its agent and connects on its first use, so that a service can start while its store is down.
 *
 * @param url such as `redis://host` or `postgresql://host/shop`, or `memory:` in unit tests. By default it is
 *   `$HOLDFAST_STORE`, or else the one in /etc/holdfast/store. On one machine, `sqlite:` is the user's local file
 * @throws HoldfastError `HF_EINVALID` for a missing or bad URL or a bad option, `HF_EUNREACHABLE` or `HF_EREFUSED`
 *   from the store, `HF_EUNSUPPORTED` if `shared` is set and the store is local, and `HF_EAGENT` if the agent cannot be
 *   started or is too old
 */
export async function open(url?: string, options: StoreOptions = {}): Promise<Store> {
  const { lazy = false, shared = false, ...forAgent } = options ?? {};
  checkFlag('lazy', lazy);
  checkFlag('shared', shared);
  const link = new Link(() => prepareLaunch(url, forAgent, shared));
  if (lazy) return new Store(link);
  const hello = await link.tryToConnect();
  if (hello.status === 'HF_OK') return new Store(link);
  await link.abandon(); // the caller gets no store, so it could not wait for the agent itself
  throw errorOf(hello);
}

/**
 * A connection to the place where the locks are kept. `open()` makes it.
 *
 * Locks are not re-entrant: a second call for a name waits for the first. If the work of `withLock()`, `once()`,
 * `lead()` or `transaction()` awaits its own lock without a `wait`, that inner call rejects with
 * `HF_WOULD_DEADLOCK` after 10 s. A call that the work starts but does not await gets the lock after the work.
 *
 * Each call that asks the store can also reject with `HF_EINVALID` for a bad argument, with `HF_ECLOSED`, and with a
 * failure such as `HF_EUNREACHABLE`.
 */
export class Store {
  readonly #link: Link;
  readonly #holdings = new Holdings();

  /** @internal */
  constructor(link: Link) {
    this.#link = link;
  }

  /**
   * The URL of the store in use, without its password. On a lazy store that has not yet connected, reading it throws
   * `HF_EINVALID`.
   */
  get url(): string {
    return this.#fromHello('url');
  }

  /**
   * Whether the store excludes other machines, which SQLite and `memory:` do not. On a lazy store that has not yet
   * connected, reading it throws `HF_EINVALID`.
   */
  get shared(): boolean {
    return this.#fromHello('shared') === 1;
  }

  /**
   * Takes the mutex of a name. By default it waits without a limit. Given several names, it takes all or none of them,
   * and two such calls cannot deadlock. The caller must release the grant; `withLock()` releases by itself.
   *
   * @throws HoldfastError `HF_BUSY` if `wait` ends first, and `HF_ECONFLICT` if the name is in use as another kind of
   *   lock
   */
  lock(names: Names, options?: LockOptions): Promise<Grant> {
    return this.#acquire('mutex', names, options) as Promise<Grant>;
  }

  /**
   * Takes the mutex as `lock()` does, but gives `undefined` if the mutex is busy. The option `wait` is 0 by default, so
   * the call asks the store once. If the store fails, the call still rejects.
   */
  async tryLock(names: Names, options: LockOptions = {}): Promise<Grant | undefined> {
    checkIsOptions(options);
    try {
      return await this.lock(names, { ...options, wait: options.wait ?? 0 });
    } catch (error) {
      if (hasCode(error, 'HF_BUSY')) return undefined;
      throw error;
    }
  }

  /** Takes the read lock of a name, which has many readers or one writer. It waits and rejects as `lock()` does. */
  readLock(names: Names, options?: LockOptions): Promise<Grant> {
    return this.#acquire('reader', names, options) as Promise<Grant>;
  }

  /** Takes the write lock that excludes the holders of `readLock()`. It waits and rejects as `lock()` does. */
  writeLock(names: Names, options?: LockOptions): Promise<Grant> {
    return this.#acquire('writer', names, options) as Promise<Grant>;
  }

  /**
   * Takes one of `limit` permits, or `weight` of them. It waits and rejects as `lock()` does. All users of a name must
   * give the same limit; another one gets `HF_ECONFLICT`.
   */
  async semaphore(name: string, limit: number, options?: SemaphoreOptions): Promise<Grant> {
    if (options) checkIsOptions(options);
    return this.#acquire('semaphore', name, { ...options, limit }) as Promise<Grant>;
  }

  /**
   * Takes the mutex as `lock()` does, runs `work`, and releases when the work has ended.
   *
   * @returns the work's result
   * @throws the work's own error, the errors of `lock()`, or `HF_LOST` if the work has returned after a loss. Work
   *   that has read `grant.signal` gets a `TimeoutError` if it returns after the option `signal` has timed out
   */
  async withLock<T>(names: Names, work: Work<T>, options?: LockOptions): Promise<T> {
    const grant = await this.lock(names, options);
    const result = await this.#perform(work, grant, options);
    await grant.release();
    if (grant.isWatched && isTimeout(options?.signal?.reason)) refuseAbortedWork(options?.signal);
    return result;
  }

  /**
   * Runs `work` while this program is the one leader of a name, and stands by while another program is.
   *
   * ```js
   * await store.lead('mailer', async ({ signal }) => {
   *   while (true) {
   *     signal.throwIfAborted();
   *     await sendNextBatch(signal);
   *   }
   * });
   * ```
   *
   * The work must return or reject when `grant.signal` aborts. After a loss, the loop stands by again, and later calls
   * the work anew. It also outlasts an outage of the store. The loop keeps the process alive.
   *
   * @returns after the option `signal`, `shutdown()` or `close()` has ended the loop and the work has ended; or after
   *   the work has returned by itself. The lock is released by then
   * @throws the error of work that fails although it still leads; or a `HoldfastError` that waiting cannot cure:
   *   `HF_EINVALID`, `HF_EUNSUPPORTED`, `HF_ECONFLICT`, `HF_WOULD_DEADLOCK`, and before the first term `HF_EREFUSED`.
   *   A lazy store that cannot start its first agent gives `HF_EAGENT`
   */
  async lead(name: string, work: Work<unknown>, options: LeadOptions = {}): Promise<void> {
    checkIsOptions(options);
    await new Leader(name, this.withLock.bind(this, name), work, options, this.#link).run();
  }

  /**
   * Locks the names, runs `work` in a new transaction that is guarded, commits, and releases. With the option `key`,
   * the work is done once: its mark and its result commit with it. The database needs `installGuards()`.
   *
   * ```js
   * await store.transaction('account:7', (fn) => db.transaction(fn), (tx) => charge(tx), { key: 'order:1001' });
   * ```
   *
   * The call succeeds only after the commit, and then even if a lock was lost meanwhile. If the work fails, the
   * transaction is rolled back, and the call rejects with the work's own error. If the connection fails during the
   * commit, the call rejects with the library's error, and the work may have committed; with a key, just call again.
   * Where the library does not show the commit's outcome, Holdfast asks the server, and may call `begin` again for it.
   *
   * Work that may have stopped early is rolled back. If the option `signal` has aborted, the call rejects with its
   * reason. If the work has read the `signal` of its context, and a lock is lost, it rejects with `HF_RETRY`.
   *
   * @param names the mutexes to hold, or `[]` for a key alone
   * @param begin runs the library's own transaction, which must not be inside another one
   * @returns the work's result. With a key, the result must be nothing, bytes, or a JSON value, which may also hold
   *   dates, and BigInts beyond the safe integers. Each caller then gets an equal copy of it. For other results, such
   *   as the rows of an ORM, pass the option `json`. In the copy, bytes are a `Buffer`, empty bytes are `undefined`,
   *   and an object lacks its `undefined` members. A decimal, UUID or time that Python has stored arrives as an object
   *   such as `{ 'holdfast:decimal': '19.90' }`
   * @throws HoldfastError `HF_BUSY` if a wait ends, `HF_STALE` if a later holder has guarded, `HF_RETRY` after a
   *   deadlock or a serialization failure, `HF_MISMATCH` for another request or for a period that is done in the store
   *   but not in this database, `HF_RESULT_LOST` if an earlier result cannot be read, `HF_EINVALID` for a bad argument
   *   or result, and `HF_ETRANSACTION` if the transaction is nested, the work has ended it, the server has rolled it
   *   back at the commit or cannot be asked about that, or the routines are missing
   */
  transaction<Tx, T, IsJson extends boolean = false>(
    names: Names,
    begin: Begin<Tx>,
    work: TransactionWork<Tx, T>,
    options?: TransactionOptions & JsonOption<IsJson>,
  ): Promise<Result<T, IsJson>>;
  /**
   * With a pool or a connection of pg, mysql2 or mariadb in place of `begin`, Holdfast begins and commits the
   * transaction itself. It takes a pool's connection only once it has the locks, and gives it back.
   */
  transaction<D extends Driver, T, IsJson extends boolean = false>(
    names: Names,
    driver: D,
    work: TransactionWork<ConnectionOf<D>, T>,
    options?: TransactionOptions & JsonOption<IsJson>,
  ): Promise<Result<T, IsJson>>;
  transaction(names: Names, begin: unknown, work: unknown, options?: TransactionOptions): Promise<unknown> {
    const locker: Locker = {
      lock: this.lock.bind(this),
      lockOnce: this.#lockOnce.bind(this),
      holdings: this.#holdings,
      meter: this.#link.meter,
    };
    return runTransaction(locker, names, begin, work, options);
  }

  /**
   * Runs `work` under the mutex of a name, unless the work has succeeded before. If another caller is running the work,
   * the call waits for that run. A success leaves a mark in the store, which lasts for `keep` or for the period of
   * `every`. One of the two is needed. Work that rejects, loses its lock, or returns after the option `signal` has
   * aborted gets no mark, so the next caller runs it again.
   *
   * If the store fails just after the work, the call tries for up to 30 s to write the mark. The work may run again if
   * no try succeeds, or if the process dies first. `transaction()` with a key has no such gap.
   *
   * @returns the result of the run that succeeded: bytes or a JSON value, of at most 64 KiB. A `Date` comes back as
   *   text. If JSON would change the result, as it changes NaN to null, the work counts as done, but all callers get
   *   `HF_RESULT_LOST`. With the option `json`, they get the changed copy
   * @throws the work's own error, the reason of `signal`, or a `HoldfastError`: `HF_BUSY` if `wait` ends first,
   *   `HF_MISMATCH` for another request, `HF_GAVE_UP` if no tries are left, `HF_RESULT_LOST` if the work is done but
   *   its result cannot be kept, and `HF_LOST` or the store's failure if the work has run but has no mark
   */
  once<T, IsJson extends boolean = false>(
    name: string,
    work: Work<T>,
    options?: OnceOptions & JsonOption<IsJson>,
  ): Promise<Result<T, IsJson>>;
  async once(name: string, work: Work<unknown>, given: OnceOptions & JsonOption = {}): Promise<unknown> {
    if (given) checkIsOptions(given);
    const { json, ...options } = given;
    checkJsonOption(json);
    const grant = await this.#lockOnce(name, options);
    if (!(grant instanceof Grant)) return decodeResult(grant.stored, json);
    const completeWork = async () => {
      const result = await work(grant);
      refuseAbortedWork(options.signal);
      return result;
    };
    const value = await this.#perform(completeWork, grant, options);
    const stored = fitIntoStore(encodeLoosely(value, json));
    const { status, text } = await grant.end(stored.toString('hex'));
    if (status === 'HF_OK') return decodeResult(stored);
    throw new HoldfastError(status, `${text}; the work of ${quote(name)} has run, but may run again`);
  }

  /**
   * Asks the store who holds a name. The list is empty if the name is free. It may be outdated when it arrives, so use
   * it for display, and `tryLock()` for a decision.
   */
  async holders(name: string): Promise<Holder[]> {
    const names = checkStoreNames([name]);
    if (!this.#link.hello) await this.#link.connect({});
    const reply = await this.#link.runningAgent().call({ op: 'holders', names });
    if (reply.status !== 'HF_OK') throw errorOf(reply);
    return reply.holders.map(holderOf);
  }

  /** Gives the metrics of this store, even after its end. In all else it is like the package's function `metrics()`. */
  metrics(): Promise<Metrics> {
    return scrape(this.#link.figures);
  }

  /**
   * Ends the use of the store cleanly. Await it before the program exits, above all as process 1 of a container,
   * whose exit kills the agent.
   *
   * New calls and all waits reject with `HF_ECLOSED`, and `lead()` stops its work. Other work that is running keeps its
   * lock, and can finish and write its mark. Once all grants are released and the store knows it, the agent exits, and
   * the call resolves. Further calls of `shutdown()` have the first one's outcome.
   *
   * A `transaction()` with neither names nor `every` holds no lock, so the shutdown neither refuses nor awaits it.
   *
   * @throws HoldfastError `HF_BUSY` if grants are still held at the timeout: they are lost then, as after `close()`.
   *   `HF_EUNREACHABLE` or `HF_EAGENT` if the store may have missed a release or a mark
   */
  async shutdown(options: ShutdownOptions = {}): Promise<void> {
    checkIsOptions(options);
    const { timeout = DEFAULT_SHUTDOWN_TIMEOUT, ...others } = options;
    if (Object.keys(others).length > 0 || !Number.isFinite(timeout) || timeout < 0) {
      throw new HoldfastError('HF_EINVALID', 'shutdown() has only the option timeout, a finite number from 0');
    }
    await this.#link.shutDown(timeout);
  }

  /**
   * Closes the store at once. All waits reject with `HF_ECLOSED`. Grants that are still held are lost, and their names
   * become free within one lease. It does not wait for the store, so prefer `shutdown()` at the end of a service.
   */
  close(): void {
    this.#link.close();
  }

  /** Calls `close()` at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }

  /** Releases the grant if the work fails, or is interrupted before it begins. */
  async #perform<T>(work: Work<T>, grant: Grant, options?: LockOptions): Promise<T> {
    try {
      options?.signal?.throwIfAborted();
      return await this.#holdings.run(grant, () => work(grant));
    } catch (error) {
      await grant.end();
      throw error;
    }
  }

  /** Gives the stored result in place of a grant, if the work is done. */
  async #lockOnce(name: string, { request, ...options }: OnceOptions): Promise<Grant | Done> {
    const grant = await this.#acquire('once', name, { ...options, request_sha256: digestOf(request) || undefined });
    if (grant instanceof Grant) return grant;
    return { stored: Buffer.from(grant.result, 'hex'), periodMark: periodMarkOf(grant) };
  }

  async #acquire(kind: Kind, names: Names, options: AcquireOptions = {}): Promise<Grant | Reply> {
    checkLockOptions(options);
    const list = checkStoreNames(names);
    const { meter } = this.#link;
    const wait = meter.beginAcquire(list);
    try {
      const answer = await this.#keepAsking(kind, list, options, wait.began);
      meter.endAcquire(wait, answer instanceof Grant ? 'acquired' : undefined);
      return answer;
    } catch (error) {
      meter.endAcquire(wait, outcomeOfAcquire(error, options));
      throw error;
    }
  }

  /** Asks again if a pause has cost the wait or its grant, and once if the agent has died. */
  async #keepAsking(kind: Kind, names: string[], options: AcquireOptions, called: number): Promise<Grant | Reply> {
    let wait = this.#link.hello ? options.wait : await this.#link.connect(options);
    if (wait === Infinity) wait = undefined;
    let hasRestarted = false;
    for (;;) {
      const began = monotonicNow();
      const reply = await this.#askAgent(kind, names, { ...options, wait }, called);
      if (reply instanceof Grant || reply.status === 'HF_DONE') return reply;
      const wasLostInPause = reply.status === 'HF_LOST' && wait !== 0;
      const isFirstCrash = reply.status === 'HF_EAGENT' && !hasRestarted;
      if (!wasLostInPause && !isFirstCrash) throw errorOf(reply);
      if (isFirstCrash) hasRestarted = true;
      if (wait) wait = Math.max(wait - (monotonicNow() - began), 0);
    }
  }

  async #askAgent(kind: Kind, names: string[], options: AcquireOptions, called: number): Promise<Grant | Reply> {
    options.signal?.throwIfAborted();
    const agent = this.#link.runningAgent();
    const hasAge = kind === 'once' && options.every !== undefined;
    const age = hasAge ? Math.floor(monotonicNow() - called) : undefined;
    const request = { op: kind, names, age, ...options, signal: undefined, unattended: undefined, lockOnly: undefined };
    const answer = await waitForLock(agent, request, options, this.#holdingsInTheWay(names, options));
    if (!answer.lease) return answer;
    const grant = new Grant(agent, answer, answer.lease, names, options);
    if (options.unattended) {
      const kept = await grant.leaveUnattended();
      if (kept.status !== 'HF_OK') return kept;
    }
    return grant.deliver(this.#link.meter, options.signal) ? grant : grant.end();
  }

  /** A wait with a limit ends by itself. Another period of a job may be answered while the current one runs. */
  #holdingsInTheWay(names: string[], { wait, period }: AcquireOptions): Holding[] {
    const isEndless = wait === undefined && period === undefined;
    return isEndless ? this.#holdings.of(names) : [];
  }

  #fromHello<Member extends 'url' | 'shared'>(member: Member): Reply[Member] {
    if (!this.#link.hello) {
      const remedy = 'read it after a call that asks the store, such as holders()';
      throw new HoldfastError('HF_EINVALID', `Store.${member} is unknown until a lazy store has connected; ${remedy}`);
    }
    return this.#link.hello[member];
  }
}

/** The agent checks the options that it gets. */
function checkLockOptions(options: LockOptions): void {
  checkIsOptions(options);
  checkSignal(options);
  const { unattended = false, lockOnly = false, lease } = options;
  checkFlag('lockOnly', lockOnly);
  if (typeof unattended !== 'boolean' || (unattended && !lease)) {
    throw new HoldfastError('HF_EINVALID', 'the option unattended must be true or false, and it needs a fixed lease');
  }
}
