// SPDX-License-Identifier: MIT
/**
 * A transaction lock on PostgreSQL, where an error would fail the whole transaction. The server itself catches the
 * error. A savepoint of the client would also undo the statements that other tasks have sent in the meantime.
 */
import { translateRefusal } from '../sql/refusals';
import type { Session } from '../sql/session';
import { findAnswer, newNonce, run } from '../sql/statements';
import { within } from '../timers';
import { enclosingOf } from '../transaction/enclosing';
import { hasWorkEnded, isIdleDriver, noTransaction, type Held, type Terms } from './terms';

const SETTING = "'holdfast.lock_answer'";
/** The proof queues behind a cursor that the work has left open, which the caller reads only after this call. */
const PROOF_PATIENCE = 2000;

export async function lockOnPostgresql(session: Session, terms: Terms): Promise<Held> {
  await lock(session, terms);
  // The server takes the lock away only by failing the transaction. transaction() has its own proof of that.
  const needsProof = terms.hasWork && !enclosingOf(session);
  return {
    async end() {
      if (!needsProof || hasWorkEnded(session) || isIdleDriver(session)) return;
      await within(PROOF_PATIENCE, run(session, 'SELECT 1'));
    },
    async giveUp() {},
  };
}

async function lock(session: Session, { literal, wait }: Terms): Promise<void> {
  const nonce = newNonce();
  const answerWith = (value: string): string => `PERFORM set_config(${SETTING}, 'hf1:${nonce}:' || ${value}, true);`;
  const block =
    `BEGIN PERFORM holdfast_lock(${literal}, ${wait}); ${answerWith("'locked'")} ` +
    `EXCEPTION WHEN OTHERS THEN ${answerWith('SQLSTATE || SQLERRM')} END`;
  await run(session, `DO '${block.replaceAll("'", "''")}'`);
  const answer = findAnswer(await run(session, `SELECT current_setting(${SETTING}, true) AS v`), nonce);
  if (answer === undefined) throw noTransaction();
  if (answer === 'locked') return;
  throw translateRefusal(Object.assign(new Error(answer.slice(5)), { code: answer.slice(0, 5), severity: 'ERROR' }));
}
