// SPDX-License-Identifier: MIT
/** A transaction lock on MySQL. */
import { hasCode } from '../error';
import { connectionOf } from '../sql/connection';
import { preferring } from '../sql/missing';
import { seal } from '../sql/part';
import { codeOf, lacksRoutine } from '../sql/refusals';
import type { Session } from '../sql/session';
import { hasMysqlTransaction, mayAutocommit } from '../sql/statements';
import { suspendAutocommit } from '../transaction/driver';
import { enclosingOf } from '../transaction/enclosing';
import { OldSteps } from './old-steps';
import { lastsUntilEnd, Permission } from './permission';
import { enter, routineSteps, type Steps } from './steps';
import { withTakeOver } from './take-over';
import { noTransaction, type Held, type Terms } from './terms';

const WITHOUT_PERMISSION: Held = { async end() {}, async giveUp() {} };

export async function lockOnMysql(session: Session, terms: Terms): Promise<Held> {
  const outer = enclosingOf(session);
  if (outer?.transactor.isOwn && outer.overlap.hasSibling) await suspendAutocommit(session);
  const newer = (): Promise<Held> => lockByRoutine(session, terms);
  const older = (): Promise<Held> => lockByStatements(session, terms);
  const origin = session.origin ?? session.identity;
  return withTakeOver(session, terms, () => preferring(origin, 'holdfast_enter', newer, older));
}

/** If a library may time out during the wait, the request that waits gives no permission. */
async function lockByRoutine(session: Session, terms: Terms): Promise<Held> {
  const mayWrite = terms.hasWork || session.flush !== undefined || lastsUntilEnd(session);
  try {
    if (!mayWrite || session.timesOut) await enter(session, terms);
    return mayWrite ? await permit(session, terms, routineSteps(session, terms)) : WITHOUT_PERMISSION;
  } catch (error) {
    // With autocommit on, the routine itself has begun a read-only transaction.
    if (codeOf(error) === '1213' && !(await mayAutocommit(session))) await seal(session);
    throw error;
  }
}

/** After a deadlock of holdfast_lock, a statement that another call's work has queued would commit by itself. */
async function lockByStatements(session: Session, terms: Terms): Promise<Held> {
  // An adapted object may be a pool, which would give the permission to one connection and take it from another.
  if (session.kind === 'sender' && !(await hasMysqlTransaction(session))) throw noTransaction();
  return Object.assign(await permit(session, terms, new OldSteps(session, terms)), { awaitsSiblings: true });
}

async function permit(session: Session, terms: Terms, steps: Steps): Promise<Held> {
  const permission = new Permission(session, await connectionOf(session), steps, terms.hasWork);
  try {
    await steps.enter();
    return permission;
  } catch (error) {
    if (lacksRoutine(error) && !(steps instanceof OldSteps)) throw error;
    const failure = await permission.giveUp();
    throw failure && hasCode(error, 'HF_BUSY') ? failure : error; // HF_BUSY says that the transaction can go on
  }
}
