// SPDX-License-Identifier: MIT
/** Tells from the rows of `holdfast_guards` on MySQL whether names have had a holder. See src/guards/formats.md. */
import type { Session } from '../../drivers/session';
import { findAnswers, newNonce, run } from '../../sql/statements';

/** Each lock and guard adds 1 to these bits of `uses`. */
const COUNT_BITS = 24;
/** Readers set this bit of `uses`, and only the first of them counts. */
const HAS_HAD_READERS = 1n << 25n;
/** A row that has been unused for this long may be pruned, and its count would then begin again. */
const PRUNING_AGE_S = 8 * 86_400;

/** The rows by their names' digests. */
export type Uses = Map<string, { uses: bigint; usedAt: number }>;

/** At SERIALIZABLE even a plain read waits for a holder. This one then fails after 0.2 s. */
export function readUses(session: Session, digests: readonly string[]): Promise<Uses> {
  const select = '/*M! SET STATEMENT max_statement_time = 0.2 FOR */ SELECT /*+ MAX_EXECUTION_TIME(200) */';
  return read(session, digests, select, '');
}

/** Follows the lock. Its locking read opens no snapshot. */
export async function hasHadNoRival(
  session: Session,
  { digests, shared = [] }: { digests: readonly string[]; shared?: readonly string[] },
  before: Uses,
): Promise<boolean> {
  const after = await read(session, [...digests, ...shared], 'SELECT', 'LOCK IN SHARE MODE');
  if (shared.some((digest) => before.get(digest)?.uses !== after.get(digest)?.uses)) return false;
  return digests.every((digest) => {
    const [old, now] = [before.get(digest), after.get(digest)];
    if (!now || now.uses & HAS_HAD_READERS || (old && now.usedAt - old.usedAt >= PRUNING_AGE_S)) return false;
    return BigInt.asUintN(COUNT_BITS, now.uses - (old?.uses ?? 0n)) === 1n;
  });
}

async function read(session: Session, digests: readonly string[], select: string, lock: string): Promise<Uses> {
  if (digests.length === 0) return new Map();
  const [nonce, list] = [newNonce(), digests.map((digest) => `'${digest}'`).join()];
  const rows = `FROM holdfast_guards FORCE INDEX (PRIMARY) WHERE name IN (${list})`;
  const response = await run(session, `${select} CONCAT_WS(':', 'hf1:${nonce}', name, uses, used_s) ${rows} ${lock}`);
  const answers = findAnswers(response, nonce).map((answer) => answer.split(':'));
  return new Map(answers.map(([digest, uses, usedAt]) => [digest, { uses: BigInt(uses), usedAt: Number(usedAt) }]));
}
