// SPDX-License-Identifier: MIT
/** A transaction lock on MySQL, as src/transaction/transaction-locks.md describes it. */
import { connectionOf } from '../../drivers/connection';
import type { Session } from '../../drivers/session';
import { hasCode } from '../../error';
import { digestIn } from '../../sql/mark';
import { seal } from '../../sql/part';
import { codeOf } from '../../sql/refusals';
import { mayAutocommit, newNonce, run } from '../../sql/statements';
import { suspendAutocommit } from '../driver';
import { enclosingOf } from '../enclosing';
import { lastsUntilEnd, Permission } from './permission';
import { withTakeOver } from './take-over';
import { listsOf, type Held, type Terms } from './terms';

const WITHOUT_PERMISSION: Held = { async end() {}, async giveUp() {} };
const PERMITS = { nothing: 0, writes: 1, writesAndClosesAtRollback: 2 };

const guardedStamps = new WeakMap<object, Map<string, string>>();

/**
 * Lets a `lockIn()` in this transaction show the stamps to the server, which would otherwise make them stale. A
 * connection does not tell when its next transaction begins, so its stamps cannot be kept.
 */
export function noteGuard({ dialect, role, identity }: Session, stamps: string[]): void {
  if (dialect !== 'mysql' || role === 'connection') return;
  const byDigest = guardedStamps.get(identity) ?? new Map<string, string>();
  for (const stamp of stamps) byDigest.set(digestIn(stamp), stamp);
  guardedStamps.set(identity, byDigest);
}

export async function lockOnMysql(session: Session, terms: Terms): Promise<Held> {
  const outer = enclosingOf(session);
  if (outer?.transactor.isOwn && outer.overlap.hasSibling) await suspendAutocommit(session);
  return withTakeOver(session, terms, () => lock(session, terms));
}

async function lock(session: Session, terms: Terms): Promise<Held> {
  try {
    if (terms.hasWork || session.orm || lastsUntilEnd(session)) return await permit(session, terms);
    await beginWork(session, terms, '-', PERMITS.nothing);
    return WITHOUT_PERMISSION;
  } catch (error) {
    // With autocommit on, the routine itself has begun a read-only transaction.
    if (codeOf(error) === '1213' && !(await mayAutocommit(session))) await seal(session);
    throw error;
  }
}

async function permit(session: Session, terms: Terms): Promise<Held> {
  const tag = newNonce();
  const connection = await connectionOf(session);
  const permission = new Permission(session, connection, tag, terms.hasWork);
  // A library may roll back during the work. Only the server can then keep a hidden connection out of the pool.
  const permits = connection || enclosingOf(session) ? PERMITS.writes : PERMITS.writesAndClosesAtRollback;
  try {
    await beginWork(session, terms, tag, permits);
    return permission;
  } catch (error) {
    const failure = await permission.giveUp();
    throw failure && hasCode(error, 'HF_BUSY') ? failure : error; // HF_BUSY says that the transaction can go on
  }
}

function beginWork(session: Session, terms: Terms, tag: string, permits: number): Promise<unknown> {
  const { digests, shared, limit } = terms;
  const routine = shared.length > 0 ? 'holdfast_begin_shared' : 'holdfast_begin_work';
  const stamps = digests.flatMap((digest) => guardedStamps.get(session.identity)?.get(digest) ?? []).join() || '-';
  return run(session, `CALL ${routine}('${tag}', ${listsOf(terms)}, '${stamps}', ${limit.inDatabase}, ${permits})`);
}
