// SPDX-License-Identifier: MIT
/** The routines holdfast_open and holdfast_close, between which the server enforces a guard and a mark. */
import { hasCode, HoldfastError } from '../error';
import { monotonicNow } from '../lease';
import { DEFAULT_KEEP, hexOf, resultIn, type Mark } from './mark';
import { runWithResult } from './packet';
import type { Session } from './session';
import { findAnswer, newNonce, run, tryToRun, unknownAnswer } from './statements';

/** What a routine has answered, or nothing if the library's response has no answer. */
export type Answer = string | undefined;

export interface Terms {
  stamps: readonly string[];
  mark?: Mark;
  /** The longest wait for another transaction, in whole milliseconds. */
  wait: number;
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
    if (this.hasLibraryEnded) {
      throw new HoldfastError(
        'HF_ETRANSACTION',
        'the transaction ended during the work; the work must not commit, roll back, or ignore a deadlock',
      );
    }
    const answer = await this.sendClose(stored?.length ? stored.toString('hex') : '-');
    if (answer !== 'closed') throw unknownAnswer('holdfast_close', answer);
  }

  /** On MySQL, rolls back all that followed `open()`. Returns false if the transaction has ended in the meantime. */
  undo(): Promise<boolean> {
    return tryToRun(this.session, `CALL holdfast_undo('${this.nonce}', '${this.#key}')`);
  }

  protected get hasLibraryEnded(): boolean {
    return this.session.kind === 'library' && this.session.isIdle?.() === true;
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
    const { stamps, mark, wait } = this.terms;
    const texts = [this.nonce, stamps.toSorted().join(','), this.#key, mark?.digest];
    return [...texts.map((text) => `'${text || '-'}'`), mark?.keep ?? DEFAULT_KEEP, wait].join(', ');
  }
}

/** A guard's scope in the application's transaction. On MySQL, holdfast_open_v2 lets a later holder end it. */
export class GuardScope extends Scope {
  protected override sendOpen(literals: string): Promise<Answer> {
    return this.session.dialect === 'mysql' ? this.#openSigned(literals) : super.sendOpen(literals);
  }

  /** Only a timeout of holdfast_join_v2 says what take-over needs, so that routine has the last try. */
  async #openSigned(literals: string): Promise<Answer> {
    const open = (): Promise<Answer> => this.call(`holdfast_open_v2(${literals})`, 'run');
    const deadline = monotonicNow() + this.terms.wait;
    try {
      return await open();
    } catch (error) {
      if (!hasCode(error, 'HF_BUSY')) throw monotonicNow() < deadline ? error : explainRollback(error);
    }
    for (const stamp of this.terms.stamps.toSorted())
      await run(this.session, `CALL holdfast_join_v2('${stamp}', 0, false)`);
    return open();
  }
}

/** With innodb_rollback_on_timeout, a timeout ends the transaction, and has the code of any other conflict. */
function explainRollback(error: unknown): unknown {
  if (!hasCode(error, 'HF_RETRY')) return error;
  const advice = 'if take-over is on, first send CALL holdfast_end_silent(stamp) outside a transaction';
  return new HoldfastError('HF_RETRY', `${error.message}; ${advice}`, { cause: error.cause });
}

export function nested(finding: string): HoldfastError {
  return new HoldfastError(
    'HF_ETRANSACTION',
    `${finding}; transaction() must be the outermost one, so call it outside, or use lockIn() and onceIn() here`,
  );
}
