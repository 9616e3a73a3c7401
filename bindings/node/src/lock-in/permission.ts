// SPDX-License-Identifier: MIT
/**
 * The permission of one `lockIn()` to write protected rows on MySQL. It is an entry in @holdfast_passed, which neither
 * a commit nor a rollback resets. holdfast_lock adds no digest that it finds there. So each call can remove exactly its
 * own entry, in any order, and even if the connection already serves another caller.
 */
import { findSession } from '../sql/recognise';
import type { Session } from '../sql/session';
import { findAnswer, newNonce, run, tryToRun } from '../sql/statements';
import { enclosingOf } from '../transaction/enclosing';

const ABANDONED_MAX = 1000;

/** The latest entries that could not be removed, because a library had taken their connection back. */
let abandoned: string[] = [];

const guardedStamps = new WeakMap<object, Map<string, string>>();

/**
 * Lets a `lockIn()` in this transaction show the stamps to holdfast_lock, which would otherwise make them stale. A
 * connection does not tell when its next transaction begins, so its stamps cannot be kept.
 */
export function noteGuard({ dialect, role, identity }: Session, stamps: string[]): void {
  if (dialect !== 'mysql' || role === 'connection') return;
  const byDigest = guardedStamps.get(identity) ?? new Map<string, string>();
  for (const stamp of stamps) byDigest.set(stamp.split('-')[1], stamp);
  guardedStamps.set(identity, byDigest);
}

export class Permission {
  readonly #session: Session;
  readonly #entry: string;
  /** The driver's connection, which still takes statements after the library has ended its transaction. */
  #connection?: Session;

  constructor(session: Session, digests: string[]) {
    const stamps = guardedStamps.get(session.identity);
    this.#session = session;
    this.#entry = `[${newNonce()},${digests.map((digest) => stamps?.get(digest) ?? digest).join()}]`;
  }

  async give(): Promise<void> {
    this.#connection = findSession(await this.#session.client?.());
    if (abandoned.length > 0) await removeAbandoned(this.#session);
    await run(this.#session, assignment(`CONCAT_WS(_binary'', @holdfast_passed, _binary'${this.#entry}')`));
  }

  /** It never fails. */
  async end(): Promise<void> {
    const session = this.#session;
    const hasLibraryEnded = session.kind === 'library' && session.isIdle?.();
    if (!hasLibraryEnded && (await tryToRun(session, removal(this.#entry)))) return;
    // The statement may queue behind a slow one of the connection's next user, so it is not awaited.
    if (this.#connection) void tryToRun(this.#connection, removal(this.#entry));
    else if (session.kind !== 'driver') abandoned = [...abandoned, this.#entry].slice(-ABANDONED_MAX);
  }

  /** Ends the permission now, unless `transaction()` will. A library's savepoint could free the lock unseen. */
  async endWithTransaction(): Promise<void> {
    const outer = enclosingOf(this.#session);
    if (outer?.endsPermissions && this.#session.role !== 'savepoint') outer.permissions.push(this);
    else await this.end();
  }
}

/** Returns a function that ends the permissions which have been left to `transaction()` since this call. */
export function watchPermissions(session: Session): () => Promise<void> {
  const permissions = enclosingOf(session)?.permissions ?? [];
  const earlier = permissions.length;
  return async () => {
    for (const permission of permissions.splice(earlier)) await permission.end();
  };
}

async function removeAbandoned(session: Session): Promise<void> {
  const nonce = newNonce();
  const passed = findAnswer(await run(session, `SELECT CONCAT('hf1:${nonce}:', @holdfast_passed) AS v`), nonce);
  for (const entry of abandoned.filter((each) => passed?.includes(each))) {
    await run(session, removal(entry));
    abandoned = abandoned.filter((each) => each !== entry);
  }
}

function removal(entry: string): string {
  return assignment(`NULLIF(REPLACE(@holdfast_passed, _binary'${entry}', _binary''), _binary'')`);
}

function assignment(value: string): string {
  return `SELECT ${value} INTO @holdfast_passed`;
}
