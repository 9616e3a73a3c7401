// SPDX-License-Identifier: MIT
/** Runs a part of a transaction, so that its failure leaves the rest as it was, or else says that the rest is lost. */
import type { Session } from '../drivers/session';
import { hasCode, HoldfastError } from '../error';
import { findCut } from '../transaction/ended';
import { messageOf, translateConflict } from './refusals';
import type { Scope } from './scope';
import { END_TRANSACTION, run, tryToRun } from './statements';

const SAVEPOINT = 'SAVEPOINT holdfast_once';

/**
 * After the loss of a transaction, these begin one that cannot write, for the caller's COMMIT or ROLLBACK to end.
 * PostgreSQL evaluates a held cursor at the commit, which therefore fails. MySQL has no way to make a COMMIT fail.
 */
const SEAL = {
  postgresql: [
    'ROLLBACK',
    'BEGIN READ ONLY',
    "DECLARE holdfast_lost CURSOR WITH HOLD FOR SELECT holdfast_refuse('LK010', 'this transaction was lost')",
  ],
  mysql: [END_TRANSACTION, 'START TRANSACTION READ ONLY'],
};

/**
 * Opens the scope, and calls `finish` with the stored result, if there is one. If there is none, `finish` must do the
 * work and close the scope.
 */
export async function runPart<T>(session: Session, scope: Scope, finish: (earlier?: Buffer) => Promise<T>): Promise<T> {
  const hasOwnSavepoint = session.dialect === 'mysql';
  let hasBegun = false;
  if (!hasOwnSavepoint) await run(session, SAVEPOINT);
  try {
    const earlier = await scope.open();
    hasBegun = earlier === undefined;
    const result = await finish(earlier);
    if (!hasOwnSavepoint) await run(session, `RELEASE ${SAVEPOINT}`);
    return result;
  } catch (error) {
    const [undoing] = await Promise.allSettled([hasOwnSavepoint ? hasBegun && scope.undo() : undo(session, SAVEPOINT)]);
    // Any other failure of the opening may mean that there never was a transaction.
    const hadTransaction = hasBegun || hasCode(error, 'HF_RETRY', 'HF_BUSY');
    if (undoing.status === 'fulfilled' || !hadTransaction) throw error;
    if (findCut(undoing.reason)) throw cutOff(error);
    await seal(session);
    throw lost(error, hasBegun && session.dialect === 'mysql');
  }
}

/** Follows the loss of a transaction, so that no later write commits by itself. */
export async function seal(session: Session): Promise<void> {
  await tryToRun(session, ...SEAL[session.dialect]);
}

/** It fails if the savepoint is gone, because the transaction has ended. */
export async function undo(session: Session, savepoint: string): Promise<void> {
  for (const verb of ['ROLLBACK TO', 'RELEASE']) await run(session, `${verb} ${savepoint}`);
}

function cutOff(cause: unknown): HoldfastError {
  const finding = 'the connection was lost during this call, and the whole transaction with it; start over';
  return new HoldfastError('HF_EUNREACHABLE', `${finding}. The cause: ${messageOf(cause)}`, { cause });
}

/** A conflict that reaches this call has stopped the work. After one that the work has caught, MySQL has gone on. */
function lost(cause: unknown, hasWorkedOnMysql: boolean): HoldfastError {
  const isConflict = hasCode(translateConflict(cause), 'HF_RETRY');
  const stray = hasWorkedOnMysql && !isConflict ? ', and later writes may have committed by themselves' : '';
  return new HoldfastError(
    isConflict ? 'HF_RETRY' : 'HF_ETRANSACTION',
    `the whole transaction has ended during this call, so its earlier work may be lost too${stray}; roll back and ` +
      `start over. The cause: ${messageOf(cause)}`,
    { cause },
  );
}
