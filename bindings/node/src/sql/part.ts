// SPDX-License-Identifier: MIT
/** Runs a part of a transaction, so that its failure leaves the rest as it was, or else says that the rest is lost. */
import { hasCode, HoldfastError } from '../error';
import type { Mark } from './mark';
import { isMissing, noteMissing } from './missing';
import { codeOf, lacksRoutine, messageOf, translateConflict } from './refusals';
import { Scope } from './scope';
import type { Session } from './session';
import { run, tryToRun } from './statements';
import { TryOnce } from './try-once';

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
  mysql: ['ROLLBACK', 'START TRANSACTION READ ONLY'],
};

export type Part = Scope | TryOnce;
type Finish<T> = (earlier: Buffer | undefined, part: Part) => Promise<T>;

/** Runs the part of a mark. A driver's connection falls back to the older routines if it cannot call the newer ones. */
export async function runMarkedPart<T>(session: Session, mark: Mark, wait: number, finish: Finish<T>): Promise<T> {
  const origin = session.origin ?? session.identity;
  if (!isMissing(origin, 'holdfast_open')) {
    let hasOpened = false;
    try {
      return await runPart(session, new Scope(session, { stamps: [], mark, wait }), (earlier, part) => {
        hasOpened = true;
        return finish(earlier, part);
      });
    } catch (error) {
      if (hasOpened || session.kind !== 'driver') throw error;
      if (lacksRoutine(error)) noteMissing(origin, 'holdfast_open');
      else if (!isAnswerTooLarge(error)) throw error;
    }
  }
  return runPart(session, new TryOnce(session, mark, wait), finish);
}

/** Another language can store a result that exceeds MySQL's packet in hexadecimal. That gives an error, or NULL. */
function isAnswerTooLarge(error: unknown): boolean {
  return codeOf(error) === '1301' || messageOf(error).startsWith('holdfast_open gave no answer');
}

/**
 * Opens the part, and calls `finish` with the stored result, if there is one. If there is none, `finish` must do the
 * work and close the part.
 */
export async function runPart<T>(session: Session, part: Part, finish: Finish<T>): Promise<T> {
  const hasOwnSavepoint = part instanceof Scope && session.dialect === 'mysql';
  let hasBegun = false;
  if (!hasOwnSavepoint) await run(session, SAVEPOINT);
  try {
    const earlier = await part.open();
    hasBegun = earlier === undefined;
    const result = await finish(earlier, part);
    if (!hasOwnSavepoint) await run(session, `RELEASE ${SAVEPOINT}`);
    return result;
  } catch (error) {
    const isUndone = await (hasOwnSavepoint ? !hasBegun || part.undo() : undo(session, SAVEPOINT));
    // Any other failure of the opening may mean that there never was a transaction.
    const hadTransaction = hasBegun || hasCode(error, 'HF_RETRY', 'HF_BUSY');
    if (isUndone || !hadTransaction) throw error;
    await seal(session);
    throw lost(error, hasBegun && session.dialect === 'mysql');
  }
}

/** Follows the loss of a transaction, so that no later write commits by itself. */
export async function seal(session: Session): Promise<void> {
  await tryToRun(session, ...SEAL[session.dialect]);
}

/** Returns false if the savepoint is gone, because the transaction has ended. */
export function undo(session: Session, savepoint: string): Promise<boolean> {
  return tryToRun(session, `ROLLBACK TO ${savepoint}`, `RELEASE ${savepoint}`);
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
