// SPDX-License-Identifier: MIT
/** Installs and prunes the guards' tables and routines. */
import { connectedSessionOf } from '../drivers/recognise';
import { isObject, type Dialect, type Session, type Transact } from '../drivers/session';
import { HoldfastError } from '../error';
import { CODES } from '../sql/error-table';
import { findServerError, howToInstall } from '../sql/refusals';
import { MYSQL_EXISTING, MYSQL_REPLACE, MYSQL_TOO_OLD, SCHEMA } from '../sql/schema.generated';
import { END_TRANSACTION, findAnswer, isInTransaction, newNonce, run, tryToRun } from '../sql/statements';
import { borrow } from './commit';
import { transactOnPool } from './driver';

/** The options of `installGuards()`. */
export interface InstallOptions {
  /**
   * Lets a waiter end a transaction that has been silent for this many milliseconds, even if it holds only a
   * transaction lock and is healthy. By default, take-over ends only a holder that has lost a store's lock, after 5 s
   * of silence; see docs/operation/take-over.md. It must be whole seconds, up to a day. Without this option, the
   * database's setting stays.
   */
  takeOver?: number;
}

/**
 * Creates the guards' tables and routines in the database that has your data, or upgrades them. It keeps all rows, and
 * is safe at each start. It needs no store and no agent. Unless the schema is current, it needs the rights of the
 * schema's owner.
 *
 * @param database a pool or connection of pg, mysql2 or mariadb, the main object of a library that Holdfast knows, or
 *   a connection from `adapt()`
 * @throws HoldfastError `HF_ETRANSACTION` inside a transaction, which MySQL would commit, if the account may not make a
 *   change that the schema needs, and if the schema needs a repair, as when its tables were dropped
 */
export async function installGuards(database: object, options?: InstallOptions): Promise<void> {
  const seconds = silenceOf(options);
  const session = await outsideTransaction('installGuards', database);
  const tooOld = await askMysql(session, MYSQL_TOO_OLD);
  if (tooOld.includes('MySQL')) throw new HoldfastError('HF_EUNSUPPORTED', tooOld);
  // MySQL must not create these again, because it would wait for open transactions.
  const existing = await askMysql(session, MYSQL_EXISTING);
  try {
    for (const statement of SCHEMA[session.dialect]) {
      const name = /IF NOT EXISTS (holdfast_\w+)/.exec(statement)?.[1];
      if (name && existing.includes(`(${name})`))
        await onOneConnection(session, database, (one) => replace(one, name, statement));
      else if (!name || !existing.includes(`<${name}>`)) await run(session, statement);
    }
  } catch (error) {
    throw explainFailure(error, session.dialect);
  }
  if (seconds) await run(session, `${session.dialect === 'mysql' ? 'CALL' : 'SELECT'} holdfast_take_over(${seconds})`);
}

function onOneConnection(session: Session, database: object, use: (one: Session) => Promise<void>): Promise<void> {
  if (session.role !== 'pool') return use(session);
  const transact: Transact = session.transactAnew ?? ((body) => transactOnPool(database, body));
  return borrow(transact, (one) => run(one, END_TRANSACTION).then(() => use(one)));
}

/** The steps change the session's settings, and the last one restores them. */
async function replace(session: Session, name: string, creation: string): Promise<void> {
  const definition = creation.slice(creation.indexOf(`IF NOT EXISTS ${name}`) + 'IF NOT EXISTS '.length);
  const steps = MYSQL_REPLACE.map((step) => step.split('NAME').join(name).split('DEFINITION').join(definition));
  try {
    for (const sql of steps) await run(session, sql);
  } catch (error) {
    await tryToRun(session, ...steps.slice(-1));
    throw error;
  }
}

function explainFailure(error: unknown, dialect: Dialect): unknown {
  const refusal = findServerError(error);
  if (!refusal || !CODES.MAY_NOT_INSTALL.includes(refusal.code)) return error;
  const cause = error instanceof HoldfastError ? error.cause : error;
  return new HoldfastError('HF_ETRANSACTION', `${refusal.message}; ${howToInstall(dialect)}`, { cause });
}

function silenceOf(options: InstallOptions = {}): number | undefined {
  if (!isObject(options) || Object.keys(options).some((name) => name !== 'takeOver')) {
    throw new HoldfastError('HF_EINVALID', 'installGuards() has only one option, as in { takeOver: 30_000 }');
  }
  if (options.takeOver === undefined) return undefined;
  const seconds = typeof options.takeOver === 'number' ? options.takeOver / 1000 : NaN;
  if (Number.isInteger(seconds) && seconds >= 1 && seconds <= 86_400) return seconds;
  throw new HoldfastError('HF_EINVALID', 'takeOver must be whole seconds up to a day, in milliseconds, such as 30_000');
}

/** Returns the query's one text, or an empty one on another database. */
async function askMysql(session: Session, query: string): Promise<string> {
  if (session.dialect !== 'mysql') return '';
  const nonce = newNonce();
  return findAnswer(await run(session, `SELECT CONCAT('hf1:${nonce}:', (${query})) AS v`), nonce) ?? '';
}

/**
 * Deletes all expired marks, and guards that were unused for 8 days. It commits in batches, and is safe beside running
 * transactions.
 *
 * Few programs need it. PostgreSQL prunes by itself. On MySQL, calls prune for the rows that they add.
 * With Prisma, Kysely, MikroORM 7 or `adapt()`, which hide their connection, only `transaction()` does that, and a
 * `lockIn()` with `takeOverThrough`.
 *
 * @param database as for `installGuards()`
 * @throws HoldfastError `HF_ETRANSACTION` inside a transaction, or if the routines are missing
 */
export async function pruneGuards(database: object): Promise<void> {
  const session = await outsideTransaction('pruneGuards', database);
  try {
    await run(session, 'CALL holdfast_prune()');
  } catch (cause) {
    const { code = '' } = findServerError(cause) ?? {};
    throw /^(2D000|LK003)$/.test(code) ? insideTransaction('pruneGuards', { cause }) : cause;
  }
}

async function outsideTransaction(call: string, database: object): Promise<Session> {
  const session = await connectedSessionOf(database);
  if (await isInTransaction(session)) throw insideTransaction(call);
  return session;
}

function insideTransaction(call: string, options?: { cause: unknown }): HoldfastError {
  const message = `${call}() commits, so it cannot run inside a transaction; pass the pool, or commit first`;
  return new HoldfastError('HF_ETRANSACTION', message, options);
}
