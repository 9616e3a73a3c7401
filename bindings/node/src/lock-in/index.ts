// SPDX-License-Identifier: MIT
/** The transaction lock, which the database itself holds until the transaction ends. */
import { hasCode, HoldfastError } from '../error';
import { countRefusal } from '../metrics/outcomes';
import { watchTakeOvers } from '../metrics/take-overs';
import { transactionOf } from '../sql/recognise';
import type { Session } from '../sql/session';
import { listNames } from '../warning';
import { withFreshCache } from './cache';
import { lockOnMysql } from './mysql';
import type { Permission } from './permission';
import { lockOnPostgresql } from './postgresql';
import { noTransaction, termsOf, type LockInOptions, type Terms } from './terms';

const lastCalls = new WeakMap<object, Promise<unknown>>();

/**
 * Locks the names until the transaction ends, and then runs `work`. It needs no store and no agent, but the schema of
 * `installGuards()`. A transaction may lock a name again, so two calls in one transaction do not exclude each other.
 *
 * ```js
 * await db.transaction((tx) => lockIn(tx, ['account:7', 'account:8'], () => transfer(tx)));
 * ```
 *
 * Read what the locks protect inside the work. An ORM's cache is flushed and cleared before the work, and flushed after
 * it. If the work fails, its error is thrown, and the rollback is left to the caller.
 *
 * @param transaction a connection of pg, mysql2 or mariadb after BEGIN, the transaction of a library that Holdfast
 *   knows, or one from `adapt()`
 * @param names one or several, each of 1 to 1,024 bytes in UTF-8
 * @param work on MySQL, protected tables accept writes while it runs
 * @returns the work's result
 * @throws HoldfastError `HF_BUSY` if the wait ends first, after which the transaction can go on. `HF_RETRY` for a
 *   deadlock, or a snapshot that has missed a holder: roll back and start over, as `transaction()` does with `retries`.
 *   `HF_ETRANSACTION` if no transaction is open, or the schema is too old
 */
export function lockIn<T>(
  transaction: object,
  names: string | readonly string[],
  work: () => T | PromiseLike<T>,
  options?: LockInOptions,
): Promise<T>;
/**
 * Locks the names until the transaction ends. Without work, the call satisfies a protected table on MySQL only in the
 * transaction that `transaction()` has given to its work.
 */
export function lockIn(transaction: object, names: string | readonly string[], options?: LockInOptions): Promise<void>;
export async function lockIn(transaction: object, names: unknown, third?: unknown, fourth?: unknown): Promise<unknown> {
  const [work, options] = typeof third === 'function' || fourth !== undefined ? [third, fourth] : [undefined, third];
  if (work !== undefined && typeof work !== 'function') {
    throw new HoldfastError('HF_EINVALID', 'the work of lockIn() must be a function, and precede the options');
  }
  const session = transactionOf(transaction);
  const terms = termsOf(names, options);
  const call = { manager: transaction, digests: new Set(terms.digests) };
  const permission = await lockAndCount(session, terms);
  try {
    return await withFreshCache(session, call, work as (() => unknown) | undefined);
  } finally {
    await (work ? permission?.end() : permission?.endWithTransaction());
  }
}

async function lockAndCount(session: Session, terms: Terms): Promise<Permission | void> {
  const { meter, names } = terms;
  const wait = meter.beginWait(names);
  try {
    const permission = await lockInTurn(session, terms);
    meter.endWait(wait, true);
    return permission;
  } catch (error) {
    meter.endWait(wait, hasCode(error, 'HF_BUSY'));
    countRefusal(meter, error);
    throw error;
  }
}

/** Locking takes several statements, which must not mix with those of an overlapping call. */
function lockInTurn(session: Session, terms: Terms): Promise<Permission | void> {
  const call = Promise.resolve(lastCalls.get(session.identity)).then(() => lock(session, terms));
  lastCalls.set(session.identity, Promise.allSettled([call]));
  return call;
}

async function lock(session: Session, terms: Terms): Promise<Permission | void> {
  const stopWatching = watchTakeOvers(session, terms);
  try {
    if (session.kind === 'library' && session.isIdle?.()) throw noTransaction();
    return await (session.dialect === 'mysql' ? lockOnMysql(session, terms) : lockOnPostgresql(session, terms));
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    throw new HoldfastError(error.code, `cannot lock ${listNames(terms.names)}: ${error.message}`, {
      cause: error.cause,
    });
  } finally {
    stopWatching();
  }
}
