// SPDX-License-Identifier: MIT
/** Prunes MySQL after a `lockIn()`, through the pool of take-over if the library hides its connection. */
import { connectionOf } from '../../drivers/connection';
import { sessionOf } from '../../drivers/recognise';
import type { Session } from '../../drivers/session';
import { drawSweep, sweepSometimes, takeSweep } from '../../sql/chores';
import { END_TRANSACTION, tryToRun } from '../../sql/statements';
import { borrow } from '../commit';
import { transactOnPool } from '../driver';
import { enclosingOf } from '../enclosing';
import type { Terms } from './terms';

/** The pools in whose queue a sweep waits. It is also for the calls that come meanwhile. */
const queued = new WeakSet<object>();

export async function sweepAfterLock(session: Session, { names, pool }: Terms): Promise<void> {
  const needsPool = pool && !enclosingOf(session) && !(await connectionOf(session).catch(() => undefined));
  if (!needsPool) return sweepSometimes(session, names.length);
  if (drawSweep(sessionOf(pool), names.length) && !queued.has(pool)) void sweepThrough(pool);
}

async function sweepThrough(pool: object): Promise<void> {
  const send = async (transaction: Session): Promise<void> => {
    queued.delete(pool);
    const sweep = takeSweep(sessionOf(pool));
    if (sweep) await tryToRun(transaction, END_TRANSACTION, sweep);
  };
  queued.add(pool);
  await borrow((body) => transactOnPool(pool, body), send).catch(() => queued.delete(pool));
}
