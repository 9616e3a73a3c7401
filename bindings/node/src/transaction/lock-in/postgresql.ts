// SPDX-License-Identifier: MIT
/**
 * A transaction lock on PostgreSQL, where an error would fail the whole transaction. The server itself catches the
 * error. A savepoint of the client would also undo the statements that other tasks have sent in the meantime.
 */
import { inTime } from '../../drivers/connection';
import type { Session } from '../../drivers/session';
import { codeOf, translateRefusal } from '../../sql/refusals';
import { findAnswer, newNonce, run, unknownAnswer } from '../../sql/statements';
import { enclosingOf } from '../enclosing';
import { endedByWork, listsOf, noTransaction, type Held, type Terms } from './terms';

export async function lockOnPostgresql(session: Session, terms: Terms): Promise<Held> {
  const needsProof = terms.hasWork && !enclosingOf(session); // transaction() has its own
  const tag = needsProof ? newNonce() : '-';
  const routine = terms.shared.length > 0 ? 'holdfast_try_shared' : 'holdfast_try_work';
  await lock(session, tag, `SELECT ${routine}('${tag}', ${listsOf(terms)}, ${terms.limit.inDatabase}) AS v`);
  return {
    async end() {
      if (!needsProof) return;
      if (session.isIdle?.()) throw endedByWork();
      await inTime(session, run(session, `SELECT 1 FROM holdfast_end_work('${tag}')`)); // Prisma cannot read a void
    },
    async giveUp() {},
  };
}

async function lock(session: Session, tag: string, sql: string): Promise<void> {
  const response = await run(session, sql).catch((error) => {
    throw codeOf(error) === 'LK004' ? noTransaction() : error;
  });
  const answer = findAnswer(response, tag);
  if (answer === undefined) throw unknownAnswer('holdfast_try_work', answer);
  if (answer === 'locked') return;
  throw translateRefusal(Object.assign(new Error(answer.slice(5)), { code: answer.slice(0, 5), severity: 'ERROR' }));
}
