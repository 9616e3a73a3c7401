// SPDX-License-Identifier: MIT
/** Chooses the connection through which a call on MySQL looks for a silent holder, after a wait in vain. */
import type { Session } from '../../drivers/session';
import { hasCode, HoldfastError } from '../../error';
import { monotonicNow } from '../../instant';
import { codeOf, hasSqlState } from '../../sql/refusals';
import { beforeRelease, transactOnPool } from '../driver';
import { enclosingOf } from '../enclosing';
import { look, lookThrough } from './look';
import { listAll, type Terms } from './terms';

export async function withTakeOver<T>(session: Session, terms: Terms, lock: () => Promise<T>): Promise<T> {
  const end = monotonicNow() + terms.limit.inDatabase;
  try {
    return await lock();
  } catch (error) {
    // Under innodb_rollback_on_timeout, the error does not tell whether take-over covers transaction locks.
    const mayBeTimeout = codeOf(error) === 'LK008' && monotonicNow() >= end - 1;
    if (!hasCode(error, 'HF_BUSY', 'HF_RETRY') || !(hasSqlState(error, '45205') || mayBeTimeout)) throw error;
    const { pool } = terms;
    const finding = pool && (await lookThrough(pool, (body) => transactOnPool(pool, body), terms));
    if (finding?.hasEnded && error.code === 'HF_BUSY') {
      terms.limit.allowForTakeOver();
      return lock();
    }
    const willLook = finding !== undefined || lookLater(session, terms);
    if (!willLook) throw withAdvice(error, 'for take-over, give lockIn() the option takeOverThrough');
    if (error.code !== 'HF_BUSY') throw error;
    throw withAdvice(error, `lockIn() makes that call itself, so try again${finding ? ` (${finding.report})` : ''}`);
  }
}

/**
 * Returns whether a look will come. A library's own connection will not do, because a task of the work could still send
 * a statement through it, which would commit.
 */
function lookLater(session: Session, terms: Terms): boolean {
  const outer = enclosingOf(session);
  const { origin, transactAnew } = session;
  if (outer?.transactor.isOwn) {
    beforeRelease(session, listAll(terms), () => look(session, terms));
  } else if (terms.pool) {
    return true; // its request is still queued
  } else if (origin && transactAnew) {
    void lookThrough(origin, transactAnew, terms);
  } else if (outer) {
    const { transact } = outer.transactor;
    outer.afterEnd.push(() => lookThrough(origin ?? transact, transact, terms));
  } else {
    return false;
  }
  return true;
}

function withAdvice({ code, message, cause }: HoldfastError, advice: string): HoldfastError {
  return new HoldfastError(code, `${message}; ${advice}`, { cause });
}
