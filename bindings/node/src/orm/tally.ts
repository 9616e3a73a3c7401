// SPDX-License-Identifier: MIT
/** Tells the statements of one call from those that other tasks send in the same transaction. */
import { AsyncLocalStorage } from 'node:async_hooks';

export interface Tally {
  /** The identity of the session. */
  readonly identity: object;
  statements: number;
}

export const runningTally = new AsyncLocalStorage<Tally>();

export function countStatement(identity: object): void {
  const tally = runningTally.getStore();
  if (tally?.identity === identity) tally.statements++;
}
