// SPDX-License-Identifier: MIT
/** The transaction lock, which the database itself holds until the transaction ends. */
import { surviveEnd } from '../../drivers/connection';
import { transactionOf } from '../../drivers/recognise';
import { hasLibraryEnded, type Session } from '../../drivers/session';
import { hasCode, HoldfastError } from '../../error';
import { countRefusal } from '../../metrics/outcomes';
import { watchTakeOvers } from '../../metrics/take-overs';
import { listNames } from '../../names';
import { refuseResultCache } from '../../orm/orm';
import { enclosingOf } from '../enclosing';
import type { Reload } from '../reload';
import { FreshCache } from './cache';
import { lockOnMysql } from './mysql';
import { lockOnPostgresql } from './postgresql';
import { sweepAfterLock } from './sweep';
import { noTransaction, termsOf, type Held, type LockInOptions, type Terms } from './terms';
import { Turn } from './turn';

/**
 * Locks the names until the transaction ends, and then runs `work`. It needs no store and no agent, but the schema of
 * `installGuards()`. A transaction may lock a name again, so two calls in one transaction do not exclude each other.
 *
 * ```js
 * await db.transaction((tx) => lockIn(tx, ['account:7', 'account:8'], () => transfer(tx)));
 * ```
 *
 * Read what the locks protect inside the work. MikroORM's earlier entities get the values of their rows before the
 * work, and are flushed after it, unless you pass `lockOnly`. If the work fails, its error is thrown, and the rollback
 * is left to the caller.
 *
 * The work must neither commit nor roll back, and must await its statements. On MySQL, it must not release a savepoint
 * from before the call, or leave one of its own open.
 *
 * Calls in one transaction may overlap, as in `Promise.all()`. Let all of them end before you roll back. On MySQL, a
 * call that fails waits up to 2 s for the work of the others. A deadlock in the work of one call lets the statements of
 * the others commit by themselves, except in a `transaction()` with a driver's pool or connection. Those calls then
 * fail with `HF_ETRANSACTION`, so check the data before you start over.
 *
 * If Prisma, Kysely, MikroORM 7 or an adapted library ends its transaction during the work, as at a timeout, MySQL
 * closes the connection, so that no permission to write goes back to the pool. A request that gets this connection from
 * the pool at that very moment fails before it has run anything. So set Prisma's `timeout` above the wait plus the
 * work.
 *
 * If MySQL has rolled the transaction back, the call begins a read-only one in its place, as `onceIn()` does.
 *
 * On MySQL, do not use both this call and `Grant.guard()` for one name on a driver's connection or an adapted one,
 * because the grant would be stale afterwards.
 *
 * @param transaction a connection of pg, mysql2 or mariadb after BEGIN, the transaction of a library that Holdfast
 *   knows, or one from `adapt()`
 * @param names one or several, each of 1 to 1,024 bytes in UTF-8
 * @param work on MySQL, protected tables accept writes while it runs
 * @returns the work's result
 * @throws HoldfastError `HF_BUSY` if the wait ends first, after which the transaction can go on. `HF_RETRY` for a
 *   deadlock, or a snapshot that has missed a holder: roll back and start over, as `transaction()` does with `retries`.
 *   `HF_ETRANSACTION` if no transaction is open, if it has failed, ended or lost the lock during the work, or if the
 *   schema is not installed or not current. `HF_EUNREACHABLE` if the server has not confirmed the lock within 10 s
 *   after the work
 */
export function lockIn<T>(
  transaction: object,
  names: string | readonly string[],
  work: () => T | PromiseLike<T>,
  options?: LockInOptions,
): Promise<T>;
/**
 * Locks the names until the transaction ends. Without work, the call satisfies a protected table on MySQL only in the
 * transaction that `transaction()` has given to its work, and not in a nested one.
 */
export function lockIn(transaction: object, names: string | readonly string[], options?: LockInOptions): Promise<void>;
export async function lockIn(transaction: object, names: unknown, third?: unknown, fourth?: unknown): Promise<unknown> {
  const [work, options] = typeof third === 'function' || fourth !== undefined ? [third, fourth] : [undefined, third];
  if (work !== undefined && typeof work !== 'function') {
    throw new HoldfastError('HF_EINVALID', 'the work of lockIn() must be a function, and precede the options');
  }
  const session = transactionOf(transaction);
  const terms = termsOf(names, work !== undefined, options);
  refuseResultCache(session, terms);
  const cache = new FreshCache(session, transaction, terms);
  const overlap = terms.hasWork && enclosingOf(session)?.overlap;
  const perform = (): Promise<unknown> => cache.run(work as (() => unknown) | undefined);
  surviveEnd(session);
  if (!overlap) return lockAround(session, terms, cache.reload, perform);
  return overlap.call(() => lockAround(session, terms, cache.reload, () => overlap.work(perform)));
}

async function lockAround(
  session: Session,
  terms: Terms,
  reload: Reload,
  work: () => Promise<unknown>,
): Promise<unknown> {
  using turn = new Turn(session);
  try {
    const held = await counted(terms, () => turn.take(() => lock(session, terms, reload)));
    const result = await turn.work(work).catch(async (error) => {
      await held.giveUp();
      throw error;
    });
    await held.end();
    await sweepAfterLock(session, terms);
    return result;
  } catch (error) {
    return await turn.fail(error);
  }
}

async function counted({ meter, names }: Terms, lock: () => Promise<Held>): Promise<Held> {
  const wait = meter.beginWait(names);
  try {
    const held = await lock();
    meter.endWait(wait, true);
    return held;
  } catch (error) {
    meter.endWait(wait, hasCode(error, 'HF_BUSY'));
    countRefusal(meter, error);
    throw error;
  }
}

async function lock(session: Session, terms: Terms, reload: Reload): Promise<Held> {
  using _watch = watchTakeOvers(session, terms);
  try {
    if (hasLibraryEnded(session)) throw noTransaction();
    const take = () => (session.dialect === 'mysql' ? lockOnMysql(session, terms) : lockOnPostgresql(session, terms));
    const { digests, shared, limit } = terms;
    const showsAllHolders = shared.length === 0;
    return await reload.around({ digests, shared, limit, showsAllHolders, take, giveUp: (held) => held.giveUp() });
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    throw new HoldfastError(error.code, `cannot lock ${listNames(terms.names)}: ${error.message}`, {
      cause: error.cause,
    });
  }
}
