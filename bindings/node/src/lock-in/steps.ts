// SPDX-License-Identifier: MIT
/** The two steps around the work on MySQL, as docs/internals/transaction-locks.md describes them. */
import { isOutOfReach } from '../sql/refusals';
import type { Session } from '../sql/session';
import { newNonce, run } from '../sql/statements';
import type { Terms } from './terms';

export interface Steps {
  /** Locks the names, and gives the permission to write protected rows. */
  enter(): Promise<void>;
  /** Takes the permission back, and fails if the transaction has lost the lock. */
  leaveAndProve(): Promise<void>;
  /** Only takes the permission back. It does no harm if it is repeated, or if the connection serves another caller. */
  leave(session: Session): Promise<void>;
}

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

export function stampsOf({ identity }: Session, { digests }: Terms): string {
  return digests.flatMap((digest) => guardedStamps.get(identity)?.get(digest) ?? []).join() || '-';
}

/** With the tag `-`, it gives no permission. */
export async function enter(session: Session, terms: Terms, tag = '-'): Promise<void> {
  await run(session, `CALL holdfast_enter('${tag}', '${terms.digests}', '${stampsOf(session, terms)}', ${terms.wait})`);
}

export function routineSteps(session: Session, terms: Terms): Steps {
  const tag = newNonce();
  return {
    enter: () => enter(session, terms, tag),
    leaveAndProve: () => leave(session, tag, 'TRUE'),
    leave: (through) => leave(through, tag, 'FALSE'),
  };
}

async function leave(session: Session, tag: string, proves: 'TRUE' | 'FALSE'): Promise<void> {
  try {
    await run(session, `CALL holdfast_leave('${tag}', ${proves})`);
  } catch (error) {
    if (!isOutOfReach(error)) throw error;
    const middle = `SUBSTRING_INDEX(SUBSTRING_INDEX(@holdfast_passed, _binary'[${tag}', -1), _binary']', 1)`;
    await removeEntry(session, `CONCAT(_binary'[${tag}', ${middle}, _binary']')`);
  }
}

/** `entry` is an expression of SQL. */
export async function removeEntry(session: Session, entry: string): Promise<void> {
  await run(session, `SELECT NULLIF(REPLACE(@holdfast_passed, ${entry}, _binary''), _binary'') INTO @holdfast_passed`);
}
