// SPDX-License-Identifier: MIT
/** A transaction lock on MySQL, as docs/internals/transaction-locks.md describes it. */
import { hasCode } from '../error';
import { connectionOf } from '../sql/connection';
import { seal } from '../sql/part';
import { codeOf } from '../sql/refusals';
import { hasMethod, type Session } from '../sql/session';
import { mayAutocommit, newNonce, run } from '../sql/statements';
import { suspendAutocommit } from '../transaction/driver';
import { enclosingOf } from '../transaction/enclosing';
import { lastsUntilEnd, Permission } from './permission';
import { withTakeOver } from './take-over';
import type { Held, Terms } from './terms';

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
  for (const stamp of stamps) byDigest.set(stamp.split('-')[1], stamp);
  guardedStamps.set(identity, byDigest);
}

export async function lockOnMysql(session: Session, terms: Terms, hasSibling: boolean): Promise<Held> {
  const outer = enclosingOf(session);
  if (outer?.transactor.isOwn && outer.overlap.hasSibling) await suspendAutocommit(session);
  return withTakeOver(session, terms, () => lock(session, terms, hasSibling));
}

async function lock(session: Session, terms: Terms, hasSibling: boolean): Promise<Held> {
  try {
    if (terms.hasWork || session.flush || lastsUntilEnd(session)) return await permit(session, terms, hasSibling);
    await beginWork(session, terms, '-', PERMITS.nothing);
    return WITHOUT_PERMISSION;
  } catch (error) {
    // With autocommit on, the routine itself has begun a read-only transaction.
    if (codeOf(error) === '1213' && !(await mayAutocommit(session))) await seal(session);
    throw error;
  }
}

async function permit(session: Session, terms: Terms, hasSibling: boolean): Promise<Held> {
  const tag = newNonce();
  const permission = new Permission(session, await connectionOf(session), tag, terms.hasWork);
  const permits = mayReturnToPool(session, hasSibling) ? PERMITS.writesAndClosesAtRollback : PERMITS.writes;
  try {
    await beginWork(session, terms, tag, permits);
    return permission;
  } catch (error) {
    const failure = await permission.giveUp();
    throw failure && hasCode(error, 'HF_BUSY') ? failure : error; // HF_BUSY says that the transaction can go on
  }
}

/**
 * Whether the connection may go back to its pool during the work. A library rolls back at a timeout, or as soon as any
 * task of its transaction fails, and tells nobody first. `transaction()` ends all permissions before its rollback.
 */
function mayReturnToPool(session: Session, hasSibling: boolean): boolean {
  if (enclosingOf(session)) return false;
  return session.kind !== 'driver' || (hasSibling && hasMethod(session.identity, 'release'));
}

function beginWork(session: Session, { digests, wait }: Terms, tag: string, permits: number): Promise<unknown> {
  const stamps = digests.flatMap((digest) => guardedStamps.get(session.identity)?.get(digest) ?? []).join() || '-';
  return run(session, `CALL holdfast_begin_work('${tag}', '${digests}', '${stamps}', ${wait}, ${permits})`);
}
