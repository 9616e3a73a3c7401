// SPDX-License-Identifier: MIT
/** The two steps around the work on MySQL, as docs/internals/transaction-locks.md describes them. */
import { isOutOfReach } from '../sql/refusals';
import type { Session } from '../sql/session';
import { newNonce, run, selectText } from '../sql/statements';
import type { Terms } from './terms';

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

function stampsOf({ identity }: Session, { digests }: Terms): string {
  return digests.flatMap((digest) => guardedStamps.get(identity)?.get(digest) ?? []).join() || '-';
}

/** With the tag `-`, it gives no permission. */
export async function enter(session: Session, terms: Terms, tag = '-'): Promise<void> {
  await run(session, `CALL holdfast_enter('${tag}', '${terms.digests}', '${stampsOf(session, terms)}', ${terms.wait})`);
}

export class Steps {
  readonly #tag = newNonce();

  constructor(
    private readonly session: Session,
    private readonly terms: Terms,
  ) {}

  /** Locks the names, and gives the permission to write protected rows. */
  enter(): Promise<void> {
    return enter(this.session, this.terms, this.#tag);
  }

  /** Takes the permission back, and fails if the transaction has lost the lock. */
  async leaveAndProve(): Promise<void> {
    try {
      await run(this.session, `CALL holdfast_leave('${this.#tag}', TRUE)`);
    } catch (error) {
      if (!isOutOfReach(error) || (await this.#isInSameDatabase())) throw error;
      await this.#removeEntry(this.session);
    }
  }

  /** Only takes the permission back. It does no harm if it is repeated, or if the connection serves another caller. */
  async leave(session: Session): Promise<void> {
    try {
      await run(session, `CALL holdfast_leave('${this.#tag}', FALSE)`);
    } catch (error) {
      if (!isOutOfReach(error)) throw error;
      await this.#removeEntry(session);
    }
  }

  /** An expression for this call's entry in @holdfast_passed. */
  get #entry(): string {
    const start = `_binary'[${this.#tag}'`;
    const middle = `SUBSTRING_INDEX(SUBSTRING_INDEX(@holdfast_passed, ${start}, -1), _binary']', 1)`;
    return `CONCAT(${start}, ${middle}, _binary']')`;
  }

  /** Tells a routine that is missing or denied from the work's `USE` of another database, by the entry's checksum. */
  async #isInSameDatabase(): Promise<boolean> {
    const checksum = `CAST(SUBSTR(${this.#entry}, 54, 10) AS UNSIGNED)`;
    return (await selectText(this.session, `${checksum} <=> CRC32(DATABASE())`)) === '1';
  }

  async #removeEntry(session: Session): Promise<void> {
    const rest = `REPLACE(@holdfast_passed, ${this.#entry}, _binary'')`;
    await run(session, `SELECT NULLIF(${rest}, _binary'') INTO @holdfast_passed`);
  }
}
