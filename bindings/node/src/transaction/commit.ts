// SPDX-License-Identifier: MIT
/**
 * Finds out whether a transaction has committed. A library's word is not enough: if a statement after the close fails
 * and its error is ignored, the server may roll back, and still answer COMMIT without an error.
 *
 * On a driver's connection, Holdfast reads PostgreSQL's answer to COMMIT, and on MySQL releases a savepoint with the
 * commit. Under a library it reads pg's answer if the library shows its connection. Otherwise it asks the server.
 */
import { withCauses } from '../causes';
import { sessionOf } from '../drivers/recognise';
import { isObject, type Session, type Transact } from '../drivers/session';
import { HoldfastError } from '../error';
import { codeOf, lacksRoutine, messageOf } from '../sql/refusals';
import type { Scope } from '../sql/scope';
import { within } from '../timers';
import { inDoubt } from './doubt';

/** The question queues for a connection behind all other callers, so it needs far more time than a statement. */
const PATIENCE = 600_000;
const BEGINS_MAX = 3;
const NO_DATABASE = '1046';

export type Ending = 'committed' | 'rolled back' | 'open';

/** The scope of a transaction that has begun for this call. */
export interface OuterScope extends Scope {
  /** Follows any failure, before the library's rollback. It never fails. */
  abandon(hasWorkToUndo: boolean): Promise<void>;
  /** Follows the end of `begin`. It gives the true ending, or nothing if the server must be asked. */
  leave(reported: Ending): Ending | undefined;
  /** Asks the server in another transaction. MySQL says `committed` only once. */
  ask(session: Session): Promise<Ending>;
}

/** Makes the library roll the question's transaction back, with all that `begin` has written in it. */
class Rollback extends Error {
  override readonly name = 'HoldfastRollback';
  override readonly message =
    'this is no failure: Holdfast rolls back the transaction in which it has checked a commit, a holder or its schema';
}

/** Calls `use` in a new transaction, and rolls that back. */
export async function borrow(transact: Transact, use: (transaction: Session) => Promise<unknown>): Promise<void> {
  let isUsed = false;
  try {
    await transact(async (transaction) => {
      await use(sessionOf(transaction));
      isUsed = true;
      throw new Rollback();
    });
  } catch (error) {
    if (!isUsed) throw error;
  }
}

/** If the question fails, the error is one after which no retry follows. */
export async function askServer(scope: OuterScope, session: Session, begin: Transact): Promise<Ending> {
  try {
    const ending = await within(PATIENCE, askPoolOrBegin(scope, session, begin));
    if (!ending) throw new Error('no answer has come in time');
    return ending;
  } catch (cause) {
    throw inDoubt(`the server could not be asked for the outcome: ${messageOf(cause)}`, { cause });
  }
}

/** The pool spares the application a call of `begin`. But only its yes counts: `begin` may choose another database. */
async function askPoolOrBegin(scope: OuterScope, { transactAnew }: Session, begin: Transact): Promise<Ending> {
  try {
    if (transactAnew && (await askThrough(scope, transactAnew)) === 'committed') return 'committed';
  } catch (error) {
    if (!lacksRoutine(error) && codeOf(error) !== NO_DATABASE) throw error;
  }
  return askThrough(scope, begin);
}

/** It tries again only if the question was not sent, as when a crowded pool has timed out. */
async function askThrough(scope: OuterScope, transact: Transact): Promise<Ending> {
  let answer: Promise<Ending> | undefined;
  let failure: unknown = new Error('begin has ended without calling its function');
  const askAndRollBack = async (transaction: unknown) => {
    const session = sessionOf(transaction);
    answer ??= scope.ask(session);
    await answer.catch(async (error) => {
      if (session.usesPostgresJs && withCauses(error).some(isClosedConnection)) await stayPending();
    });
    throw new Rollback();
  };
  for (let begins = 0; begins < BEGINS_MAX; begins++) {
    try {
      await transact(askAndRollBack);
    } catch (error) {
      failure = error;
    }
    if (answer) return answer;
  }
  throw failure;
}

/** postgres.js fails a transaction with this error at once, without waiting for the transaction's function. */
export function isClosedConnection(error: unknown): boolean {
  return isObject(error) && error.code === 'CONNECTION_CLOSED';
}

/** Once that function ends, postgres.js 3 writes ROLLBACK to the closed socket, and that ends the process. */
export function stayPending(): Promise<never> {
  return new Promise(() => {});
}

/** postgres.js 4 and Kysely hide their connection, but notice the rollback themselves. */
export function reportsRollback(error: unknown): boolean {
  return isObject(error) && (error.code === 'TRANSACTION_ROLLED_BACK' || error.name === 'AbortedTransactionError');
}

export function rolledBack(options?: { cause: unknown }): HoldfastError {
  return new HoldfastError(
    'HF_ETRANSACTION',
    'the server has answered COMMIT with a rollback, or the transaction has ended just before it; await each ' +
      'statement in the work, and ignore no error in begin or in a hook',
    options,
  );
}
