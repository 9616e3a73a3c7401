// SPDX-License-Identifier: MIT
/**
 * The scope of a whole transaction on MySQL. From holdfast_begin to holdfast_end, the connection may write to protected
 * tables.
 */
import { beforeEnd } from '../drivers/before-end';
import { connectionOf } from '../drivers/connection';
import { hasLibraryEnded, type Session } from '../drivers/session';
import { drawSweep, rowsOf, sweepSometimes, takeSweep } from '../sql/chores';
import { codeOf } from '../sql/refusals';
import { Scope, type Answer, type Terms } from '../sql/scope';
import { END_TRANSACTION, tryToRun, unknownAnswer } from '../sql/statements';
import type { Transactor } from './begin';
import type { Ending, OuterScope } from './commit';

/** The flags of holdfast_begin's last argument. */
const [RAISES, CLOSES_AT_ROLLBACK, HAS_NOT_READ] = [1, 2, 4];

export class MysqlScope extends Scope implements OuterScope {
  readonly #needsWitness: boolean;
  #stopWatching?: () => void;

  constructor(session: Session, terms: Terms, { isOwn }: Transactor) {
    super(session, terms);
    this.#needsWitness = !isOwn;
  }

  /** MySQL cannot refuse a commit, so the work is undone here, in case `begin` swallows the error and commits. */
  async abandon(hasWorkToUndo: boolean): Promise<void> {
    // Without the chain, a statement that the work still sends would commit by itself.
    if (hasWorkToUndo && !hasLibraryEnded(this.session)) await tryToRun(this.session, 'ROLLBACK AND CHAIN NO RELEASE');
    if (!(await tryToRun(this.session, this.#endingPermission))) return;
    this.#stopWatching?.();
    // With no permission left, this keeps the library's rollback from closing the connection.
    if (this.session.timesOut) await tryToRun(this.session, "CALL holdfast_end_work('-', 0)");
  }

  leave(reported: Ending): Ending | undefined {
    this.#stopWatching?.();
    return this.#needsWitness ? undefined : reported;
  }

  async ask(session: Session): Promise<Ending> {
    try {
      const answer = await this.call(`holdfast_confirm('${this.nonce}')`, 'committed', session);
      if (answer !== 'committed') throw unknownAnswer('holdfast_confirm', answer);
      const sweep = takeSweep(this.session);
      if (sweep) await tryToRun(session, END_TRANSACTION, sweep);
      return answer;
    } catch (error) {
      if (codeOf(error) === 'LK013') return 'rolled back';
      throw error;
    }
  }

  /** Only the answer `run` comes with a permission. */
  override async open(): Promise<Buffer | undefined> {
    const stored = await super.open();
    if (stored) this.#stopWatching?.();
    return stored;
  }

  /** A driver learns of a done key by an error, which saves a round trip. A library would log that error. */
  protected override async sendOpen(literals: string): Promise<Answer> {
    const raises = this.session.kind === 'driver';
    const known = this.#needsWitness ? 0 : HAS_NOT_READ; // a library may have sent a query after its BEGIN
    const flags = (raises ? RAISES : 0) | (this.session.timesOut ? CLOSES_AT_ROLLBACK : 0) | known;
    const connection = this.#needsWitness ? await connectionOf(this.session) : undefined;
    this.#stopWatching = connection && beforeEnd(connection, () => void tryToRun(connection, this.#endingPermission));
    try {
      return await this.call(`holdfast_begin(${literals}, ${flags})`, raises || !this.terms.mark ? 'run' : undefined);
    } catch (error) {
      if (codeOf(error) === 'LK006') return this.select('@holdfast_answer');
      throw error;
    }
  }

  protected override async sendClose(result: string): Promise<Answer> {
    const answer = await this.call(`holdfast_end('${this.nonce}', '${result}', ${this.#needsWitness})`, 'closed');
    this.#stopWatching?.();
    const rows = Math.max(this.terms.stamps.length, 1) + rowsOf(result.length / 2);
    if (this.#needsWitness) drawSweep(this.session, rows);
    else await sweepSometimes(this.session, rows);
    return answer;
  }

  /** The connection may already serve another call, whose permission must stay. */
  get #endingPermission(): string {
    return `SELECT IF(LEFT(@holdfast_passed, 32) = '${this.nonce}', NULL, @holdfast_passed) INTO @holdfast_passed`;
  }
}
