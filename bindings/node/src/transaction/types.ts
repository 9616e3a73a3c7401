// SPDX-License-Identifier: MIT
/** The public types of `transaction()`. */
import type { LockOptions } from '../locks/options';
import type { RefreshOption } from '../orm/orm';

declare const transactionType: unique symbol;

/** What Holdfast's function gives to the library, and expects back from `begin` after the commit. */
export interface Receipt<Tx> {
  /** It exists only in the types, which learn the library's transaction from it. */
  readonly [transactionType]: Tx;
}

/**
 * Runs `fn` once in a new transaction of your library, commits, and returns what `fn` has returned. If `fn` rejects, it
 * must roll back. An example is `(fn) => db.transaction(fn)`. This is also the place for the isolation level.
 *
 * Holdfast may call it again after the commit, to ask the server for the outcome. That time, `fn` rejects with an error
 * named `HoldfastRollback`, which a `begin` that logs errors should skip. That second transaction waits for a
 * connection for at most ten minutes, while the locks stay held.
 *
 * A `begin` that sets a savepoint, or passes a transaction that was already open, gets `HF_ETRANSACTION`. With
 * postgres.js, even a `savepoint()` that has returned before `fn` counts. In an adapted library, or if `begin` awaits
 * something first, the refusal may come only after the work, so roll the outer transaction back. If `begin` does not
 * await `fn`, the call fails too, but on MySQL a part of the work may have committed.
 */
export type Begin<Tx> = (fn: <T>(transaction: T) => Promise<Receipt<T>>) => PromiseLike<Receipt<Tx>>;

/**
 * A pool or a connection of pg, mysql2 or mariadb. A connection serves one transaction at a time.
 *
 * The transaction has its connection's default isolation level. To change that level in pg, give the pool
 * `options: '-c default_transaction_isolation=serializable'`. On MySQL, send `SET SESSION TRANSACTION ISOLATION LEVEL`
 * on each new connection.
 */
export type Driver =
  { totalCount: number } | { getConnection: unknown } | { escapeLiteral: unknown } | { beginTransaction: unknown };

/** The connection that the work gets from a driver's pool, or the given connection itself. */
export type ConnectionOf<D> = D extends { totalCount: number; connect(done: (...given: infer Given) => void): void }
  ? NonNullable<Given[1]>
  : D extends { promise: unknown; getConnection(done: (...given: infer Given) => void): void }
    ? Given[1]
    : D extends { getConnection(): Promise<infer Connection> }
      ? Connection
      : D;

/** What the work can learn about its locks. */
export interface TransactionContext {
  /**
   * Aborts at a loss, at the release, and when the option `signal` aborts. Its reasons are those of `Grant.signal`.
   * The guard keeps the data right after a loss, so the work need not watch this signal.
   *
   * Work that has read this property may have stopped early at a loss. Such work is therefore rolled back after a
   * loss, and the call rejects with `HF_RETRY`. Writing `(tx, { signal }) => ...` already counts as reading. If the
   * work throws, as with `signal.throwIfAborted()`, the call rejects with that error, and does not start over.
   */
  readonly signal: AbortSignal;
  /** The label of the period, such as `2026-03-29`, for work with `every`. */
  readonly period?: string;
}

/**
 * The work of `transaction()`. It must send all statements through its argument `transaction`, await each of them, and
 * neither commit nor roll back.
 */
export type TransactionWork<Tx, T> = (transaction: Tx, context: TransactionContext) => T | PromiseLike<T>;

/** The options of `transaction()` that need no store. Times are in milliseconds. */
export interface KeyOptions extends RefreshOption {
  /**
   * The work is done once for this key, of 1 to 2,048 bytes in UTF-8. Later callers get the first result.
   * A key that is `undefined` is refused.
   */
  key: string;
  /**
   * Binds the key to this content, such as the body of an HTTP request. A later caller with the same key but other
   * content gets `HF_MISMATCH`.
   */
  request?: string | Uint8Array;
  /**
   * How long the work stays done. After this time, a call runs the work again. The least is 100. By default the work
   * stays done for ever. With `every`, a mark outlasts its period, and this option can only make it last longer.
   */
  keep?: number;
  /**
   * Limits the sum of the call's waits: for the locks, for other transactions in the database, and over retries. The
   * work's own time does not count. After this time, the call rejects with `HF_BUSY`. By default, the wait for the
   * locks has no limit, and each wait in the database lasts at most 10,000.
   */
  wait?: number;
  /**
   * How often the call starts over after `HF_STALE` or `HF_RETRY`, each time with new locks and after a short random
   * pause. The work may then run more than once, but commits only once. The default is 0.
   */
  retries?: number;
  /**
   * Ends the wait for the locks, prevents further tries, and aborts the `signal` of the work's context. Work that
   * returns after the abort may be incomplete, so it is rolled back, and the call rejects with the signal's reason.
   */
  signal?: AbortSignal;
}

/** The options of `Store.transaction()`. Times are in milliseconds. */
export interface TransactionOptions extends Partial<KeyOptions>, Omit<LockOptions, keyof KeyOptions> {
  /**
   * Does the key's work once in each period. Give a cron expression such as `0 3 * * 1-5`, or a length such as `day` or
   * `15m`. The key is then also the job's name in the store, and the result can have at most 64 KiB.
   */
  every?: string;
  /**
   * The time zone of the periods, such as `Europe/Berlin`. The default is `$CRON_TZ`, `$TZ`, or else the host's zone.
   * For periods of an hour or less, the default is UTC.
   */
  zone?: string;
  /**
   * Makes the periods begin this much later, or earlier if it is negative. With `every: 'day'` and 7,200,000, each
   * period begins at 02:00. The offset must be less than one period.
   */
  offset?: number;
  /** Does the period that has this label, such as `2024-02-29`, in place of the current period. */
  period?: string;
}
