// SPDX-License-Identifier: MIT
/** What MySQL can do only outside a transaction. Nobody waits for it, and its failure fails no call. */
import { behindEnd } from '../drivers/before-end';
import { connectionOf } from '../drivers/connection';
import type { Session } from '../drivers/session';
import { countTakeOver, type Waiter } from '../metrics/take-overs';
import { run, selectText } from './statements';

const ROWS_PER_SWEEP = 64;
const BYTES_PER_ROW = 4096;

/** The calls of a transaction share one sweep, which is for this many rows. */
const owedRows = new WeakMap<object, number>();

/** The further rows that a result counts as. */
export function rowsOf(resultBytes: number): number {
  return Math.floor(resultBytes / BYTES_PER_ROW);
}

/** Most small calls owe nothing, and the others make up for them. PostgreSQL prunes by itself. */
export function drawSweep({ dialect, identity }: Session, rows: number): boolean {
  if (dialect !== 'mysql' || Math.random() * ROWS_PER_SWEEP >= rows) return false;
  owedRows.set(identity, (owedRows.get(identity) ?? 0) + Math.max(rows, ROWS_PER_SWEEP));
  return true;
}

/** Gives the statement for what the transaction owes, if it owes anything. The caller must send it. */
export function takeSweep({ identity }: Session): string | undefined {
  const rows = owedRows.get(identity);
  return owedRows.delete(identity) ? `CALL holdfast_sweep_for(${rows})` : undefined;
}

/** If the library hides its connection, only an enclosing `transaction()` sweeps. */
export async function sweepSometimes(transaction: Session, rows: number): Promise<void> {
  if (!drawSweep(transaction, rows)) return;
  await afterTransaction(transaction, async (connection) => {
    const sweep = takeSweep(transaction);
    if (sweep) await run(connection, sweep);
  });
}

/** Follows a guard that has waited in vain, so that the next one passes. */
export function endSilentLater(transaction: Session, stamps: string[], waiter: Waiter): Promise<void> {
  return afterTransaction(transaction, async (connection) => {
    await run(connection, `CALL holdfast_end_silent('${stamps.join()}')`);
    const report = await selectText(connection, "COALESCE(@holdfast_ended, '')");
    if (report) countTakeOver(waiter, report);
  });
}

/** It does nothing if the library hides its connection. */
async function afterTransaction(transaction: Session, chore: (connection: Session) => Promise<unknown>): Promise<void> {
  const connection = await connectionOf(transaction).catch(() => undefined);
  if (connection) behindEnd(connection, () => void chore(connection).catch(() => {}));
}
