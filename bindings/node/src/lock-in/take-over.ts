// SPDX-License-Identifier: MIT
/** Decides when and through which connection a call on MySQL looks for a silent holder of its names. */
import { hasCode, HoldfastError } from '../error';
import { monotonicNow } from '../lease';
import { codeOf, hasSqlState } from '../sql/refusals';
import type { Session } from '../sql/session';
import { tryToRun } from '../sql/statements';
import { within } from '../timers';
import { enclosingOf, wantConnection, type Enclosing } from '../transaction/enclosing';
import { SHORTEST_SILENCE } from '../transaction/ended';
import { atRelease, END_TRANSACTION, lendersOf, through } from './lenders';
import type { Terms } from './terms';
import { Wait, watcherOf, type Lenders } from './watcher';

/** The pool may be full until the caller gives its connection back, so the last look is awaited only briefly. */
const LAST_LOOK = 1000;

/** Watches the holders during the wait, if it has a pool, and once more after a wait in vain. */
export async function withTakeOver<T>(session: Session, terms: Terms, lock: () => Promise<T>): Promise<T> {
  const outer = enclosingOf(session);
  const pool = terms.pool ?? outer?.transactor.pool;
  const origin = pool ?? session.origin ?? outer?.transactor.transact ?? session.identity;
  const lenders = pool ? lendersOf(pool) : lendersOfLibrary(session);
  const [watcher, wait] = [watcherOf(origin), new Wait(terms)];
  if (lenders) watcher.watch(wait, lenders);
  try {
    return await lock().finally(() => watcher.stop(wait));
  } catch (error) {
    if (!hasCode(error, 'HF_BUSY', 'HF_RETRY') || !wasInVain(error, wait)) throw error;
    if (lenders) await lookNow(origin, wait, lenders, session);
    else if (outer) lookLater(origin, wait, outer);
    else throw withAdvice(error, 'for take-over, give lockIn() the option takeOverThrough');
    if (error.code !== 'HF_BUSY') throw error;
    throw withAdvice(error, `lockIn() makes that call itself, so try again${wait.report && ` (${wait.report})`}`);
  }
}

function lendersOfLibrary({ transactAnew, lendOutside }: Session): Lenders | undefined {
  return transactAnew && { pool: through(transactAnew), outside: lendOutside };
}

/** A timeout while take-over is on, or under innodb_rollback_on_timeout, where it does not tell. */
function wasInVain(error: unknown, { began, terms }: Wait): boolean {
  return hasSqlState(error, '45205') || (codeOf(error) === 'LK008' && monotonicNow() - began >= terms.wait);
}

async function lookNow(origin: object, wait: Wait, lenders: Lenders, own: Session): Promise<void> {
  const watcher = watcherOf(origin);
  watcher.markDue(wait);
  await within(LAST_LOOK, watcher.look(wait, lenders));
  if (watcher.isDue(wait)) atRelease(origin, own, () => void watcher.lookOn(own));
}

/**
 * Asks `begin` after the transaction, and takes the connection of another `transaction()` if that gets one first. The
 * waiter's own connection will not do, because a task of its work could still send a statement, which would commit.
 */
function lookLater(origin: object, wait: Wait, { afterEnd, transactor }: Enclosing): void {
  const watcher = watcherOf(origin);
  watcher.markDue(wait);
  afterEnd.push(() => watcher.look(wait, { pool: through(transactor.transact) }));
  wantConnection(origin, async (connection) => {
    if (!watcher.isDue(wait) || monotonicNow() - watcher.borrowedAt < SHORTEST_SILENCE) return false;
    watcher.borrowedAt = monotonicNow();
    if (await tryToRun(connection, END_TRANSACTION)) await watcher.lookOn(connection);
    return true;
  });
}

function withAdvice({ code, message, cause }: HoldfastError, advice: string): HoldfastError {
  return new HoldfastError(code, `${message}; ${advice}`, { cause });
}
