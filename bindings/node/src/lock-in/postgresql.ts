// SPDX-License-Identifier: MIT
/**
 * A transaction lock on PostgreSQL, where an error would fail the whole transaction. The server itself catches the
 * error. A savepoint of the client would also undo the statements that other tasks have sent in the meantime.
 */
import { inTime } from '../sql/connection';
import { translateRefusal } from '../sql/refusals';
import type { Session } from '../sql/session';
import { findAnswer, newNonce, run } from '../sql/statements';
import { enclosingOf } from '../transaction/enclosing';
import { endedByWork, noTransaction, type Held, type Terms } from './terms';

const SETTING = "'holdfast.lock_answer'";

export async function lockOnPostgresql(session: Session, { digests, literal, limit, hasWork }: Terms): Promise<Held> {
  const tag = newNonce();
  const wait = limit.inDatabase;
  const needsProof = hasWork && !enclosingOf(session); // transaction() has its own
  const call = needsProof
    ? `holdfast_begin_work('${tag}', '${digests}', ${wait})`
    : `holdfast_lock(${literal}, ${wait})`;
  await lock(session, call, tag);
  return {
    async end() {
      if (!needsProof) return;
      if (session.isIdle?.()) throw endedByWork();
      await inTime(session, run(session, `SELECT 1 FROM holdfast_end_work('${tag}')`)); // Prisma cannot read a void
    },
    async giveUp() {},
  };
}

async function lock(session: Session, call: string, nonce: string): Promise<void> {
  const answerWith = (value: string): string => `PERFORM set_config(${SETTING}, 'hf1:${nonce}:' || ${value}, true);`;
  const block =
    `BEGIN PERFORM ${call}; ${answerWith("'locked'")} ` +
    `EXCEPTION WHEN OTHERS THEN ${answerWith('SQLSTATE || SQLERRM')} END`;
  await run(session, `DO '${block.replaceAll("'", "''")}'`);
  const answer = findAnswer(await run(session, `SELECT current_setting(${SETTING}, true) AS v`), nonce);
  if (answer === undefined) throw noTransaction();
  if (answer === 'locked') return;
  throw translateRefusal(Object.assign(new Error(answer.slice(5)), { code: answer.slice(0, 5), severity: 'ERROR' }));
}
