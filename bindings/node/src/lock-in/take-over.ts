// SPDX-License-Identifier: MIT
/** Ends the silent holders of transaction locks on MySQL, which shows them only outside a transaction. */
import { hasCode, HoldfastError } from '../error';
import { noteTakeOver } from '../metrics/take-overs';
import { sessionOf } from '../sql/recognise';
import { messageOf } from '../sql/refusals';
import type { Session, Transact } from '../sql/session';
import { findAnswer, newNonce, run, unknownAnswer } from '../sql/statements';
import { startTimer, stopTimer, within } from '../timers';
import { Rollback } from '../transaction/commit';
import { transactOnPool } from '../transaction/driver';
import { enclosingOf } from '../transaction/enclosing';
import { SHORTEST_SILENCE } from '../transaction/ended';
import { warnOnce } from '../warning';
import type { Terms } from './terms';

/** The pool may be full until the caller gives its connection back, so the last look is awaited only briefly. */
const LAST_LOOK = 1000;
/** A timeout while take-over is on, or under innodb_rollback_on_timeout, where it does not tell. */
const WAITED_IN_VAIN = /CALL holdfast_end_silent_holders|back while it waited/;

/** Watches the holders during the wait, if it has a pool, and once more after a wait in vain. */
export async function withTakeOver(session: Session, terms: Terms, wait: () => Promise<void>): Promise<void> {
  const outer = enclosingOf(session);
  const pool = terms.pool ?? outer?.pool;
  const beside: Transact | undefined = pool ? (body) => transactOnPool(pool, body) : session.transactAnew;
  const watch = new HolderWatch(terms);
  if (beside) watch.keepLooking(beside);
  try {
    await wait().finally(() => watch.stop());
  } catch (error) {
    if (!hasCode(error, 'HF_BUSY', 'HF_RETRY') || !WAITED_IN_VAIN.test(error.message)) throw error;
    if (beside) await within(LAST_LOOK, watch.look(beside));
    else if (outer) outer.afterEnd.push((begin) => watch.look(begin));
    else throw withAdvice(error, 'for take-over, give lockIn() the option takeOverThrough');
    if (error.code !== 'HF_BUSY') throw error;
    throw withAdvice(error, `lockIn() makes that call itself, so try again${watch.report && ` (${watch.report})`}`);
  }
}

function withAdvice({ code, message, cause }: HoldfastError, advice: string): HoldfastError {
  return new HoldfastError(code, `${message}; ${advice}`, { cause });
}

class HolderWatch {
  /** Whom the last look has ended, or why nobody. It is empty if take-over is off. */
  report = '';
  readonly #terms: Terms;
  /** The holder that the routine last saw at work, and when. The next look may use another connection. */
  #worker = '0,0';
  #timer?: NodeJS.Timeout;
  #isWaiting = true;

  constructor(terms: Terms) {
    this.#terms = terms;
  }

  keepLooking(transact: Transact): void {
    this.#timer = startTimer(SHORTEST_SILENCE, async () => {
      await this.look(transact, () => this.#isWaiting);
      if (this.#isWaiting && this.report) this.keepLooking(transact);
    });
  }

  stop(): void {
    this.#isWaiting = false;
    stopTimer(this.#timer);
  }

  /** It never fails. A library lends a connection only for a transaction, so the look begins one and ends it. */
  async look(transact: Transact, isNeeded = (): boolean => true): Promise<void> {
    let hasLooked = false;
    try {
      await transact(async (transaction) => {
        if (isNeeded()) await this.#endSilent(sessionOf(transaction));
        hasLooked = true;
        throw new Rollback();
      });
    } catch (error) {
      if (hasLooked || !isNeeded()) return;
      this.report = `take-over has failed: ${messageOf(error)}`;
      warnOnce('failed take-over', this.report);
    }
  }

  async #endSilent(session: Session): Promise<void> {
    const nonce = newNonce();
    await run(session, `SELECT ${this.#worker} INTO @holdfast_worker, @holdfast_worked_s`);
    await run(session, 'ROLLBACK AND NO CHAIN NO RELEASE');
    await run(session, `CALL holdfast_end_silent_holders(${this.#terms.literal})`);
    const parts = "@holdfast_worker, ',', @holdfast_worked_s, ';', COALESCE(@holdfast_ended, @holdfast_obstacle, '')";
    const answer = findAnswer(await run(session, `SELECT CONCAT('hf1:${nonce}:', ${parts}) AS v`), nonce);
    const match = answer?.match(/^(\d+,\d+);(.*)$/);
    if (!match) throw unknownAnswer('holdfast_end_silent_holders', answer);
    [, this.#worker, this.report] = match;
    noteTakeOver(this.#terms, this.report);
  }
}
