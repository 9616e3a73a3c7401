// SPDX-License-Identifier: MIT
/**
 * The scope of a whole transaction on MySQL. From holdfast_begin to holdfast_end, the connection may write to protected
 * tables.
 */
import { connectionOf } from '../sql/connection';
import { codeOf } from '../sql/refusals';
import { Scope, type Answer, type Terms } from '../sql/scope';
import { hasLibraryEnded, type Session } from '../sql/session';
import { tryToRun, unknownAnswer } from '../sql/statements';
import type { Transactor } from './begin';
import type { Ending, OuterScope } from './commit';

/** The flags of holdfast_begin's last argument. */
const [RAISES, CLOSES_AT_ROLLBACK] = [1, 2];

export class MysqlScope extends Scope implements OuterScope {
  readonly #needsWitness: boolean;
  /** The driver's connection, which still takes statements after the library has ended its transaction. */
  #connection?: Session;

  constructor(session: Session, terms: Terms, { isOwn }: Transactor) {
    super(session, terms);
    this.#needsWitness = !isOwn;
  }

  /** MySQL cannot refuse a commit, so the work is undone here, in case `begin` swallows the error and commits. */
  async abandon(hasWorkToUndo: boolean): Promise<void> {
    // Without the chain, a statement that the work still sends would commit by itself.
    if (hasWorkToUndo && !hasLibraryEnded(this.session)) await tryToRun(this.session, 'ROLLBACK AND CHAIN NO RELEASE');
    await this.#endPermission();
  }

  leave(reported: Ending): Ending | undefined {
    return this.#needsWitness ? undefined : reported;
  }

  async ask(session: Session): Promise<Ending> {
    try {
      const answer = await this.call(`holdfast_confirm('${this.nonce}')`, 'committed', session);
      if (answer !== 'committed') throw unknownAnswer('holdfast_confirm', answer);
      return answer;
    } catch (error) {
      if (codeOf(error) === 'LK013') return 'rolled back';
      throw error;
    }
  }

  /** A driver learns of a done key by an error, which saves a round trip. A library would log that error. */
  protected override async sendOpen(literals: string): Promise<Answer> {
    const raises = this.session.kind === 'driver';
    const flags = (raises ? RAISES : 0) | (this.session.timesOut ? CLOSES_AT_ROLLBACK : 0);
    this.#connection = await connectionOf(this.session);
    try {
      return await this.call(`holdfast_begin(${literals}, ${flags})`, raises || !this.terms.mark ? 'run' : undefined);
    } catch (error) {
      if (codeOf(error) === 'LK006') return this.select('@holdfast_answer');
      throw error;
    }
  }

  protected override sendClose(result: string): Promise<Answer> {
    return this.call(`holdfast_end('${this.nonce}', '${result}', ${this.#needsWitness})`, 'closed');
  }

  /** The connection may already serve another call, whose permission must stay. */
  async #endPermission(): Promise<void> {
    const sql = `SELECT IF(LEFT(@holdfast_passed, 32) = '${this.nonce}', NULL, @holdfast_passed) INTO @holdfast_passed`;
    const isSent = await tryToRun(this.session, sql);
    // The statement may queue behind a slow one of that other call, so it is not awaited.
    if (!isSent && this.#connection) void tryToRun(this.#connection, sql);
    // With no permission left, this keeps the library's rollback from closing the connection.
    if (isSent && this.session.timesOut) await tryToRun(this.session, "CALL holdfast_end_work('-', 0)");
  }
}
