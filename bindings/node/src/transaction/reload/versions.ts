// SPDX-License-Identifier: MIT
/**
 * Asks PostgreSQL whether the names of a transaction lock have had a holder since a reload.
 *
 * Each holder writes a new version of its name's row. A cursor from before the lock still shows the version of that
 * moment: its `xmin` is its writer, and its `xmax` the next one. Readers write no such version, so a name with their
 * marker always counts as held.
 */
import type { Session } from '../../drivers/session';
import type { Horizon } from '../../orm/orm';
import { findAnswers, newNonce, run, selectText } from '../../sql/statements';

/** The `xmin` and `xmax` of the rows, by their names' digests. They are the low 32 bits of an id. */
type Versions = Map<string, { writer: bigint; next: bigint }>;

/** A marker's name ends in a colon, which also separates the parts of an answer. */
const COLUMNS = "replace(name, ':', 'readers'), xmin, xmax";

export async function readHorizon(session: Session): Promise<Horizon> {
  return BigInt(await selectText(session, 'txid_snapshot_xmin(txid_current_snapshot())'));
}

/** Takes the lock, and also returns whether a reload with this horizon has seen all its earlier holders. */
export async function takeAndCompare<T>(
  session: Session,
  digests: readonly string[],
  horizon: Horizon,
  take: () => Promise<T>,
): Promise<[T, boolean]> {
  const [nonce, list] = [newNonce(), digests.map((digest) => `'${digest}', '${digest}:'`).join()];
  const query = `SELECT concat_ws(':', 'hf1:${nonce}', ${COLUMNS}) FROM holdfast_guards WHERE name IN (${list})`;
  const cursor = `holdfast_${nonce}`; // after a failure, it stays open until the transaction ends
  await run(session, `DECLARE ${cursor} NO SCROLL CURSOR FOR ${query}`);
  const taken = await take();
  const before = versionsIn(await run(session, `FETCH ALL ${cursor}`), nonce);
  await run(session, `CLOSE ${cursor}`);
  const after = versionsIn(await run(session, query), nonce);
  const isSeen = (digest: string) => {
    const [old, own] = [before.get(digest), after.get(digest)];
    if (after.has(`${digest}readers`)) return false;
    if (!old) return own?.next === 0n; // a lock that meets a row leaves its id there
    return old.next === own?.writer && BigInt.asIntN(32, horizon - old.writer) > 0n;
  };
  return [taken, digests.every(isSeen)];
}

function versionsIn(response: unknown, nonce: string): Versions {
  const rows = findAnswers(response, nonce).map((answer) => answer.split(':'));
  return new Map(rows.map(([digest, xmin, xmax]) => [digest, { writer: BigInt(xmin), next: BigInt(xmax) }]));
}
