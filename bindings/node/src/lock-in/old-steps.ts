// SPDX-License-Identifier: MIT
/** The same steps as single statements, for a database that lacks holdfast_enter, as with the schema of 0.8. */
import { hasCode } from '../error';
import { seal } from '../sql/part';
import { codeOf, translateRefusal } from '../sql/refusals';
import type { Session } from '../sql/session';
import { hasMysqlTransaction, mayAutocommit, newNonce, run, selectText } from '../sql/statements';
import { enclosingOf } from '../transaction/enclosing';
import { stampsOf, type Steps } from './steps';
import type { Terms } from './terms';

const LOST = 'the work has lost the lock, as by a deadlock that it caught';

export class OldSteps implements Steps {
  readonly leaving: string;
  readonly #session: Session;
  readonly #terms: Terms;
  readonly #entry: string;
  readonly #firstRow: string;
  /** What the lock has written into its first row. It is missing if no proof is needed, or possible. */
  #uses?: string;

  constructor(session: Session, terms: Terms) {
    this.#session = session;
    this.#terms = terms;
    this.#entry = `_binary'[${newNonce()},${stampsOf(session, terms)},${terms.digests}]'`;
    this.#firstRow = `FROM holdfast_guards WHERE name = _binary'${terms.digests[0]}'`;
    this.leaving = assignment(`NULLIF(REPLACE(@holdfast_passed, ${this.#entry}, _binary''), _binary'')`);
  }

  /** holdfast_lock adds no digest that it finds in the variable, so the entry is all that must be removed. */
  async enter(): Promise<void> {
    await run(this.#session, assignment(`CONCAT_WS(_binary'', @holdfast_passed, ${this.#entry})`));
    await this.#lock();
    try {
      if (this.#terms.hasWork) this.#uses = await selectText(this.#session, `(SELECT uses ${this.#firstRow})`);
    } catch (error) {
      if (codeOf(error) !== '1142') throw error;
    }
  }

  async leaveAndProve(): Promise<void> {
    const mayHaveEnded =
      this.#session.role === 'connection' && (await selectText(this.#session, 'ROW_COUNT()')) === '0';
    await run(this.#session, this.leaving);
    // An enclosing call must find ROW_COUNT() at 0 too.
    if (mayHaveEnded) await run(this.#session, 'DO 0');
    else if (this.#uses) await this.#prove(BigInt(this.#uses));
  }

  /** Each conflict ends the transaction, except that most servers keep one whose snapshot is too old. */
  async #lock(): Promise<void> {
    try {
      await run(this.#session, `CALL holdfast_lock(${this.#terms.literal}, ${this.#terms.wait})`);
    } catch (error) {
      if (!hasCode(error, 'HF_RETRY')) throw error;
      if (codeOf(error) === 'LK008' && (await hasMysqlTransaction(this.#session))) throw error;
      enclosingOf(this.#session)?.overlap.noteRollback();
      await seal(this.#session);
      throw error;
    }
  }

  /** With autocommit on, the lost transaction has no successor. An open one may be that of the pool's next user. */
  async #prove(uses: bigint): Promise<void> {
    const isOwn = `(uses ^ ${uses}) >> 26 & 4294967295 = 0 AND (uses - ${uses}) & 25165824 = 0`;
    if ((await selectText(this.#session, `(SELECT COUNT(*) ${this.#firstRow} AND ${isOwn})`)) === '1') return;
    if (await mayAutocommit(this.#session)) throw lost('its later writes may have committed by themselves');
    await seal(this.#session);
    throw lost('all that it has not committed is rolled back');
  }
}

function assignment(value: string): string {
  return `SELECT ${value} INTO @holdfast_passed`;
}

function lost(outcome: string): unknown {
  const refusal = new Error(`holdfast LK010: ${LOST}; ${outcome}`);
  return translateRefusal(Object.assign(refusal, { errno: 31010, sqlState: '45000' }));
}
