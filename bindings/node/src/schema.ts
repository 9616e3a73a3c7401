// SPDX-License-Identifier: MIT
/** Installs and prunes the guards' tables and routines. */
import { HoldfastError } from './error';
import { forgetMissing } from './sql/missing';
import { sessionOf } from './sql/recognise';
import { findServerError } from './sql/refusals';
import { MYSQL_EXISTING, SCHEMA } from './sql/schema.generated';
import type { Session } from './sql/session';
import { findAnswer, isInTransaction, newNonce, run } from './sql/statements';

/**
 * Creates the guards' tables and routines in the database that has your data, or upgrades them. It keeps all rows, and
 * is safe at each start. It needs the right to create tables and routines, but no store and no agent.
 *
 * @param database a pool or connection of pg, mysql2 or mariadb, the main object of a library that Holdfast knows, or
 *   one from `adapt()`
 * @throws HoldfastError `HF_ETRANSACTION` inside a transaction, which MySQL would commit, and if the schema needs a
 *   repair, as when its tables were dropped
 */
export async function installGuards(database: object): Promise<void> {
  const session = await outsideTransaction('installGuards', database);
  const existing = await existingNames(session);
  for (const statement of SCHEMA[session.dialect]) {
    const name = /IF NOT EXISTS (holdfast_\w+)/.exec(statement)?.[1];
    if (!name || !existing.includes(`<${name}>`)) await run(session, statement);
  }
  forgetMissing();
}

/** Lists what MySQL must not create again, because it would wait for open transactions. */
async function existingNames(session: Session): Promise<string> {
  if (session.dialect !== 'mysql') return '';
  const nonce = newNonce();
  return findAnswer(await run(session, `SELECT CONCAT('hf1:${nonce}:', (${MYSQL_EXISTING})) AS v`), nonce) ?? '';
}

/**
 * Deletes expired marks, and guards that were unused for 8 days. Call it daily. It commits in batches, and is safe
 * beside running transactions.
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
  const session = sessionOf(database);
  if (await isInTransaction(session)) throw insideTransaction(call);
  return session;
}

function insideTransaction(call: string, options?: { cause: unknown }): HoldfastError {
  const message = `${call}() commits, so it cannot run inside a transaction; pass the pool, or commit first`;
  return new HoldfastError('HF_ETRANSACTION', message, options);
}
