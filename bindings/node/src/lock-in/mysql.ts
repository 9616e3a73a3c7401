// SPDX-License-Identifier: MIT
/** A transaction lock on MySQL. */
import { hasCode } from '../error';
import { seal } from '../sql/part';
import type { Session } from '../sql/session';
import { hasMysqlTransaction, run } from '../sql/statements';
import { Permission } from './permission';
import { withTakeOver } from './take-over';
import { noTransaction, type Terms } from './terms';

/** The caller must end the permission. */
export async function lockOnMysql(session: Session, terms: Terms): Promise<Permission> {
  // An adapted object may be a pool, which would give the permission to one connection and take it from another.
  if (session.kind === 'sender' && !(await hasMysqlTransaction(session))) throw noTransaction();
  const permission = new Permission(session, terms.digests);
  try {
    await permission.give();
    await withTakeOver(session, terms, () => call(session, terms));
    return permission;
  } catch (error) {
    await permission.end();
    throw error;
  }
}

async function call(session: Session, { literal, wait }: Terms): Promise<void> {
  try {
    await run(session, `CALL holdfast_lock(${literal}, ${wait})`);
  } catch (error) {
    if (await hasRolledBack(session, error)) await seal(session);
    throw error;
  }
}

/** Each conflict ends the transaction, except that most servers keep one whose snapshot is too old. */
async function hasRolledBack(session: Session, error: unknown): Promise<boolean> {
  if (!hasCode(error, 'HF_RETRY')) return false;
  return !error.message.includes('READ COMMITTED') || !(await hasMysqlTransaction(session));
}
