// SPDX-License-Identifier: MIT
/** A transaction lock on MySQL. */
import { hasCode } from '../error';
import { connectionOf } from '../sql/connection';
import { seal } from '../sql/part';
import { codeOf } from '../sql/refusals';
import type { Session } from '../sql/session';
import { mayAutocommit } from '../sql/statements';
import { suspendAutocommit } from '../transaction/driver';
import { enclosingOf } from '../transaction/enclosing';
import { lastsUntilEnd, Permission } from './permission';
import { enter, Steps } from './steps';
import { withTakeOver } from './take-over';
import type { Held, Terms } from './terms';

const WITHOUT_PERMISSION: Held = { async end() {}, async giveUp() {} };

export async function lockOnMysql(session: Session, terms: Terms): Promise<Held> {
  const outer = enclosingOf(session);
  if (outer?.transactor.isOwn && outer.overlap.hasSibling) await suspendAutocommit(session);
  return withTakeOver(session, terms, () => lock(session, terms));
}

/** If a library may time out during the wait, the request that waits gives no permission. */
async function lock(session: Session, terms: Terms): Promise<Held> {
  const mayWrite = terms.hasWork || session.flush !== undefined || lastsUntilEnd(session);
  try {
    if (!mayWrite || session.timesOut) await enter(session, terms);
    return mayWrite ? await permit(session, terms) : WITHOUT_PERMISSION;
  } catch (error) {
    // With autocommit on, the routine itself has begun a read-only transaction.
    if (codeOf(error) === '1213' && !(await mayAutocommit(session))) await seal(session);
    throw error;
  }
}

async function permit(session: Session, terms: Terms): Promise<Held> {
  const steps = new Steps(session, terms);
  const permission = new Permission(session, await connectionOf(session), steps, terms.hasWork);
  try {
    await steps.enter();
    return permission;
  } catch (error) {
    const failure = await permission.giveUp();
    throw failure && hasCode(error, 'HF_BUSY') ? failure : error; // HF_BUSY says that the transaction can go on
  }
}
