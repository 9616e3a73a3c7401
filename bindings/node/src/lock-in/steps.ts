// SPDX-License-Identifier: MIT
/** The two steps around the work on MySQL, as docs/internals/transaction-locks.md describes them. */
import type { Session } from '../sql/session';
import { newNonce, run } from '../sql/statements';
import type { Terms } from './terms';

export interface Steps {
  /** Locks the names, and gives the permission to write protected rows. */
  enter(): Promise<void>;
  /** Takes the permission back, and fails if the transaction has lost the lock. */
  leaveAndProve(): Promise<void>;
  /** Only takes the permission back. It does no harm if it is repeated, or if the connection serves another caller. */
  readonly leaving: string;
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
    leaveAndProve: async () => void (await run(session, `CALL holdfast_leave('${tag}', TRUE)`)),
    leaving: `CALL holdfast_leave('${tag}', FALSE)`,
  };
}
