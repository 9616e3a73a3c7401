// SPDX-License-Identifier: MIT
/** The same steps as single statements, for a database that lacks holdfast_enter, as with the schema of 0.8. */
import { hasCode } from '../error';
import { seal } from '../sql/part';
import { codeOf, isOutOfReach, translateRefusal } from '../sql/refusals';
import type { Session } from '../sql/session';
import { hasMysqlTransaction, mayAutocommit, newNonce, run, selectText } from '../sql/statements';
import { enclosingOf } from '../transaction/enclosing';
import { removeEntry, stampsOf, type Steps } from './steps';
import type { Terms } from './terms';

const LOST = 'the work has lost the lock, as by a deadlock that it caught';

export class OldSteps implements Steps {
  readonly #session: Session;
  readonly #terms: Terms;
  readonly #entry: string;
  readonly #firstRow: string;
  /** An expression that is 1 unless the lock's write is undone. It is missing if no proof is needed, or possible. */
  #proof?: string;

  constructor(session: Session, terms: Terms) {
    this.#session = session;
    this.#terms = terms;
    this.#entry = `_binary'[${newNonce()},${stampsOf(session, terms)},${terms.digests}]'`;
    this.#firstRow = `FROM holdfast_guards WHERE name = _binary'${terms.digests[0]}'`;
  }

  /** holdfast_lock adds no digest that it finds in the variable, so the entry is all that must be removed. */
  async enter(): Promise<void> {
    await run(this.#session, `SELECT CONCAT_WS(_binary'', @holdfast_passed, ${this.#entry}) INTO @holdfast_passed`);
    await this.#lock();
    try {
      if (this.#terms.hasWork) this.#proof = await this.#prepareProof();
    } catch (error) {
      if (codeOf(error) !== '1142') throw error;
    }
  }

  leave(session: Session): Promise<void> {
    return removeEntry(session, this.#entry);
  }

  async leaveAndProve(): Promise<void> {
    const mayHaveEnded =
      this.#session.role === 'connection' && (await selectText(this.#session, 'ROW_COUNT()')) === '0';
    await this.leave(this.#session);
    // An enclosing call must find ROW_COUNT() at 0 too.
    if (mayHaveEnded) await run(this.#session, 'DO 0');
    else if (this.#proof) await this.#prove(this.#proof);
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

  async #prepareProof(): Promise<string> {
    const answer = await selectText(this.#session, `(SELECT CONCAT(uses, ' ', CRC32(DATABASE())) ${this.#firstRow})`);
    const [uses, databaseCrc] = answer.split(' ').map(BigInt);
    const isOwn = `(uses ^ ${uses}) >> 26 & 4294967295 = 0 AND (uses - ${uses}) & 25165824 = 0`;
    return `(SELECT COUNT(*) OR CRC32(DATABASE()) <> ${databaseCrc} ${this.#firstRow} AND ${isOwn})`;
  }

  /** With autocommit on, the lost transaction has no successor. An open one may be that of the pool's next user. */
  async #prove(proof: string): Promise<void> {
    try {
      if ((await selectText(this.#session, proof)) === '1') return;
    } catch (error) {
      if (isOutOfReach(error)) return;
      throw error;
    }
    if (await mayAutocommit(this.#session)) throw lost('its later writes may have committed by themselves');
    await seal(this.#session);
    throw lost('all that it has not committed is rolled back');
  }
}

function lost(outcome: string): unknown {
  const refusal = new Error(`holdfast LK010: ${LOST}; ${outcome}`);
  return translateRefusal(Object.assign(refusal, { errno: 31010, sqlState: '45000' }));
}
