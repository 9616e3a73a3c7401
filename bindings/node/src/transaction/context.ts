// SPDX-License-Identifier: MIT
/** Tells whether the running code belongs to the work of a `transaction()`. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { withoutStore, type Meter } from '../metrics/meter';

/** The work from which the running code descends. A timer or a task that the work has started may outlive it. */
export const enclosingWork = new AsyncLocalStorage<{ isRunning: boolean; meter: Meter }>();

/** A call that takes no store counts under the store of the enclosing work. */
export function meterAtHand(): Meter {
  const work = enclosingWork.getStore();
  return work?.isRunning ? work.meter : withoutStore;
}
