// SPDX-License-Identifier: MIT
/** What MySQL can do only outside a transaction. Nobody waits for it, and its failure fails no call. */
import { countTakeOver, type Waiter } from '../metrics/take-overs';
import { behindEnd } from './before-end';
import { connectionOf } from './connection';
import type { Session } from './session';
import { run, selectText } from './statements';

export const SWEEP = 'CALL holdfast_sweep()';

/** PostgreSQL prunes by itself. */
export function isSweepDue({ dialect }: Session): boolean {
  return dialect === 'mysql' && Math.random() < 1 / 64;
}

export async function sweepSometimes(transaction: Session): Promise<void> {
  if (isSweepDue(transaction)) await afterTransaction(transaction, (connection) => run(connection, SWEEP));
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
