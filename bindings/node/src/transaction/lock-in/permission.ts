// SPDX-License-Identifier: MIT
/** Ends the permission of one `lockIn()` to write protected rows on MySQL, which no commit or rollback would end. */
import { beforeEnd } from '../../drivers/before-end';
import { close, inTime } from '../../drivers/connection';
import { hasLibraryEnded, type Session } from '../../drivers/session';
import { hasCode, HoldfastError } from '../../error';
import { seal } from '../../sql/part';
import { codeOf, isOutOfReach, messageOf } from '../../sql/refusals';
import { run, tryToRun } from '../../sql/statements';
import { enclosingOf } from '../enclosing';
import { endedByWork, type Held } from './terms';

const PROVES = { nothing: 0, lockWasKept: 2 };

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
  readonly #stopWatching?: () => void;
  #hasTransactionEnded = false;

  constructor(
    private readonly session: Session,
    /** The driver's connection, which still takes statements after the library has ended its transaction. */
    private readonly connection: Session | undefined,
    private readonly tag: string,
    private readonly hasWork: boolean,
  ) {
    if (!connection || enclosingOf(session)) return;
    this.#stopWatching = beforeEnd(connection, () => {
      this.#hasTransactionEnded = true;
      this.#endBehindLibrary();
    });
  }

  async end(): Promise<void> {
    if (!this.hasWork && lastsUntilEnd(this.session)) return void enclosingOf(this.session)?.permissions.push(this);
    await this.#endWork(this.hasWork ? PROVES.lockWasKept : PROVES.nothing);
  }

  /** Returns the error of its statement, if that has failed. */
  giveUp(): Promise<unknown> {
    return this.#endWork(PROVES.nothing).catch((error) => error);
  }

  async #endWork(proves: number): Promise<void> {
    try {
      if (this.#hasTransactionEnded) throw endedByWork();
      await this.#sendEnd(proves);
    } finally {
      this.#stopWatching?.();
    }
  }

  async #sendEnd(proves: number): Promise<void> {
    if (hasLibraryEnded(this.session)) {
      this.#endBehindLibrary();
      throw endedByWork();
    }
    try {
      await inTime(this.session, run(this.session, this.#statement(proves)));
    } catch (cause) {
      if (codeOf(cause) === 'LK010' || hasCode(cause, 'HF_EUNREACHABLE')) throw cause;
      await this.#endAfter(cause);
      throw isOutOfReach(cause) ? withoutRoutine(cause) : cause;
    }
  }

  /** A cancelled statement may not have run, and Galera reports a rollback in place of running the next one. */
  async #endAfter(error: unknown): Promise<void> {
    if (hasCode(error, 'HF_RETRY')) await seal(this.session);
    for (const sql of [this.#statement(PROVES.nothing), 'SELECT NULL INTO @holdfast_passed']) {
      if (await tryToRun(this.session, sql)) return;
    }
    if (this.session.kind === 'driver') close(this.session);
    else this.#endBehindLibrary();
  }

  /** The connection may have its next user, whose permission must stay, and whose statement may be slow. */
  #endBehindLibrary(): void {
    const { connection } = this;
    if (connection) run(connection, this.#statement(PROVES.nothing)).catch(() => close(connection));
  }

  #statement(proves: number): string {
    return `CALL holdfast_end_work('${this.tag}', ${proves})`;
  }
}

function withoutRoutine(error: unknown): HoldfastError {
  const advice = 'if the work has chosen another database with USE, it must switch back before it returns';
  return new HoldfastError('HF_ETRANSACTION', `${messageOf(error)}; ${advice}`, { cause: error });
}
