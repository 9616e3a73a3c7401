// SPDX-License-Identifier: MIT
/** The routines holdfast_open and holdfast_close, between which the server enforces a guard and a mark. */
import { HoldfastError } from '../error';
import { DEFAULT_KEEP, hexOf, resultIn, type Mark } from './mark';
import type { Session } from './session';
import { findAnswer, newNonce, run, tryToRun, unknownAnswer } from './statements';

/** A transaction holds a lock on its own id, and one more for each savepoint under which it has written. */
const OWN_IDS = "SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'transactionid'";

export interface Terms {
  stamps: readonly string[];
  mark?: Mark;
  /** The longest wait for another transaction, in whole milliseconds. */
  wait: number;
}

/** The statements are literals in ASCII, so no charset, SQL mode or syntax for parameters can change them. */
export class Scope {
  readonly #session: Session;
  readonly #terms: Terms;
  readonly #nonce = newNonce();
  readonly #key: string;

  constructor(session: Session, terms: Terms) {
    this.#session = session;
    this.#terms = terms;
    this.#key = terms.mark ? hexOf(terms.mark.key) : '-';
  }

  /** Returns the stored result if the work is done. If it returns nothing, the work and `close()` must follow. */
  async open(): Promise<Buffer | undefined> {
    const isAnswerNeeded = this.#terms.mark !== undefined;
    return this.#resultIn(await this.#call(this.#opening(), isAnswerNeeded, 'run'));
  }

  /** Like `open()`, but where only the server can see a savepoint, it refuses one in the same statement. */
  async openOutermost(): Promise<Buffer | undefined> {
    if (!this.#session.usesPostgresJs) return this.open();
    const sql = `SELECT CASE WHEN (${OWN_IDS}) > 1 THEN 'hf1:${this.#nonce}:nested' ELSE v END AS v`;
    const answer = findAnswer(await run(this.#session, `${sql} FROM ${this.#opening()} AS v`), this.#nonce);
    if (answer === 'nested') throw nested('begin has set a savepoint in a transaction that is already open');
    return this.#resultIn(answer);
  }

  /** Proves that the transaction is still the one that was opened, and completes the mark. */
  async close(stored?: Buffer): Promise<void> {
    if (this.#session.kind === 'library' && this.#session.isIdle?.()) {
      throw new HoldfastError(
        'HF_ETRANSACTION',
        'the transaction ended during the work; the work must not commit, roll back, or ignore a deadlock',
      );
    }
    const result = stored?.length ? stored.toString('hex') : '-';
    const answer = await this.#call(`holdfast_close('${this.#nonce}', '${this.#key}', '${result}')`, false, 'closed');
    if (answer !== 'closed') throw unknownAnswer('holdfast_close', answer);
  }

  /** On MySQL, rolls back all that followed `open()`. Returns false if the transaction has ended in the meantime. */
  undo(): Promise<boolean> {
    return tryToRun(this.#session, `CALL holdfast_undo('${this.#nonce}', '${this.#key}')`);
  }

  #opening(): string {
    const { stamps, mark, wait } = this.#terms;
    const texts = [this.#nonce, stamps.toSorted().join(','), this.#key, mark?.digest];
    const literals = texts.map((text) => `'${text || '-'}'`);
    return `holdfast_open(${literals.join(', ')}, ${mark?.keep ?? DEFAULT_KEEP}, ${wait})`;
  }

  #resultIn(answer: string | undefined): Buffer | undefined {
    return resultIn(answer, 'holdfast_open', this.#terms.mark?.key);
  }

  /**
   * On MySQL, the answer costs a round trip. That is saved if a call without an error can only give the `usual` answer,
   * unless the library is an unknown one, which might drop the error.
   */
  async #call(routine: string, isAnswerNeeded: boolean, usual: string): Promise<string | undefined> {
    const session = this.#session;
    if (session.dialect === 'postgresql') return findAnswer(await run(session, `SELECT ${routine} AS v`), this.#nonce);
    await run(session, `CALL ${routine}`);
    if (!isAnswerNeeded && session.kind !== 'sender') return usual;
    return findAnswer(await run(session, 'SELECT @holdfast_answer AS v'), this.#nonce);
  }
}

export function nested(finding: string): HoldfastError {
  return new HoldfastError(
    'HF_ETRANSACTION',
    `${finding}; transaction() must be the outermost one, so call it outside, or use guard() and onceIn() here`,
  );
}
