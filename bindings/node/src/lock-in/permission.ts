// SPDX-License-Identifier: MIT
/** Ends the permission of one `lockIn()` to write protected rows on MySQL, which no commit or rollback would end. */
import { hasCode } from '../error';
import { close } from '../sql/connection';
import { seal } from '../sql/part';
import { codeOf } from '../sql/refusals';
import type { Session } from '../sql/session';
import { enclosingOf } from '../transaction/enclosing';
import { warnOnce } from '../warning';
import type { Steps } from './steps';
import { hasWorkEnded, isIdleDriver, type Held } from './terms';

/** After these refusals, the permission is gone. */
const FAILED_PROOF = /^LK0(08|10|16)$/;
const ENDED_BY_WORK =
  'the work of a lockIn() seems to have ended its transaction; if it has caught a deadlock instead, its writes are ' +
  'lost. Commit or roll back after lockIn() has returned';

/** Whether `transaction()` will end a permission. A library's savepoint could free the lock unseen. */
export function lastsUntilEnd(session: Session): boolean {
  return enclosingOf(session) !== undefined && session.role !== 'savepoint';
}

/** Returns a function that ends the permissions which have been left to `transaction()` since this call. */
export function watchPermissions(session: Session): () => Promise<void> {
  const permissions = enclosingOf(session)?.permissions ?? [];
  const earlier = permissions.length;
  return async () => {
    for (const permission of permissions.splice(earlier)) await permission.giveUp();
  };
}

export class Permission implements Held {
  constructor(
    private readonly session: Session,
    /** The driver's connection, which still takes statements after the library has ended its transaction. */
    private readonly connection: Session | undefined,
    private readonly steps: Steps,
    private readonly hasWork: boolean,
  ) {}

  async end(): Promise<void> {
    if (hasWorkEnded(this.session)) return this.#leaveOrClose();
    if (!this.hasWork && lastsUntilEnd(this.session)) return void enclosingOf(this.session)?.permissions.push(this);
    const wasIdle = isIdleDriver(this.session);
    try {
      await (this.hasWork ? this.steps.leaveAndProve() : this.steps.leave(this.session));
    } catch (error) {
      const code = codeOf(error) ?? '';
      const isBare = this.session.role === 'connection' && !enclosingOf(this.session);
      if (code === 'LK016' && isBare) return warnOnce('ended by work', ENDED_BY_WORK);
      const isClosed = !FAILED_PROOF.test(code) && !(await this.#leaveAgain(error));
      if (isClosed && isBare && wasIdle) return warnOnce('ended by work', ENDED_BY_WORK);
      throw error;
    }
  }

  /** Returns the error of its statement, if that has failed. */
  async giveUp(): Promise<unknown> {
    if (hasWorkEnded(this.session)) return this.#leaveOrClose();
    try {
      await this.steps.leave(this.session);
      return undefined;
    } catch (error) {
      await this.#leaveAgain(error);
      return error;
    }
  }

  /**
   * A cancelled statement may not have run, and Galera reports a rollback in place of running the next one. Returns
   * whether the connection has taken the statement.
   */
  async #leaveAgain(error: unknown): Promise<boolean> {
    if (hasCode(error, 'HF_RETRY')) await seal(this.session);
    try {
      await this.steps.leave(this.session);
      return true;
    } catch {
      if (this.session.kind === 'driver') close(this.session);
      else this.#leaveOrClose();
      return false;
    }
  }

  /** The statement may queue behind a slow one of the connection's next user, so it is not awaited. */
  #leaveOrClose(): void {
    const { connection, steps } = this;
    if (connection) steps.leave(connection).catch(() => close(connection));
  }
}
