// SPDX-License-Identifier: MIT
/** The routines holdfast_open and holdfast_close, between which the server enforces a guard and a mark. */
import { hasLibraryEnded, type Session } from '../drivers/session';
import { HoldfastError } from '../error';
import type { Limit } from '../limit';
import { hexOf, KEEP_MAX, resultIn, type Mark } from './mark';
import { runWithResult } from './packet';
import { findAnswer, newNonce, run, unknownAnswer } from './statements';

/** What a routine has answered, or nothing if the library's response has no answer. */
export type Answer = string | undefined;

export interface Terms {
  stamps: readonly string[];
  mark?: Mark;
  limit: Limit;
}

/** The statements are literals in ASCII, so no charset, SQL mode or syntax for parameters can change them. */
export class Scope {
  protected readonly nonce = newNonce();
  readonly #key: string;

  constructor(
    protected readonly session: Session,
    protected readonly terms: Terms,
  ) {
    this.#key = terms.mark ? hexOf(terms.mark.key) : '-';
  }

  /** Returns the stored result if the work is done. If it returns nothing, the work and `close()` must follow. */
  async open(): Promise<Buffer | undefined> {
    return resultIn(await this.sendOpen(this.#literals()), this.terms.mark?.key);
  }

  /** Proves that the transaction is still the one that was opened, and completes the mark. */
  async close(stored?: Buffer): Promise<void> {
    if (hasLibraryEnded(this.session)) {
      throw new HoldfastError(
        'HF_ETRANSACTION',
        'the transaction ended during the work; the work must not commit, roll back, or ignore a deadlock',
      );
    }
    const answer = await this.sendClose(stored?.length ? stored.toString('hex') : '-');
    if (answer !== 'closed') throw unknownAnswer('holdfast_close', answer);
  }

  /** On MySQL, rolls back all that followed `open()`. It fails if more than that is lost. */
  async undo(): Promise<void> {
    await run(this.session, `CALL holdfast_undo('${this.nonce}', '${this.#key}')`);
  }

  protected sendOpen(literals: string): Promise<Answer> {
    return this.call(`holdfast_open(${literals})`, this.terms.mark ? undefined : 'run');
  }

  protected sendClose(result: string): Promise<Answer> {
    return this.call(this.closing(result), 'closed');
  }

  protected closing(result: string): string {
    return `holdfast_close('${this.nonce}', '${this.#key}', '${result}')`;
  }

  /**
   * On MySQL, the answer costs a round trip. That is saved if a call without an error can only give the `usual` answer,
   * unless the library is an unknown one, which might drop the error.
   */
  protected async call(routine: string, usual: Answer, session = this.session): Promise<Answer> {
    if (session.dialect === 'postgresql') return this.select(routine, session);
    await runWithResult(session, `CALL ${routine}`);
    return usual && session.kind !== 'sender' ? usual : this.select('@holdfast_answer', session);
  }

  protected async select(expression: string, session = this.session): Promise<Answer> {
    return findAnswer(await run(session, `SELECT ${expression} AS v`), this.nonce);
  }

  #literals(): string {
    const { stamps, mark, limit } = this.terms;
    const texts = [this.nonce, stamps.toSorted().join(','), this.#key, mark?.digest];
    return [...texts.map((text) => `'${text || '-'}'`), mark?.keep ?? KEEP_MAX, limit.inDatabase].join(', ');
  }
}

export function nested(finding: string): HoldfastError {
  return new HoldfastError(
    'HF_ETRANSACTION',
    `${finding}; transaction() must be the outermost one, so call it outside, or use lockIn() and onceIn() here`,
  );
}
