// SPDX-License-Identifier: MIT
/** What a `lockIn()` on MySQL knows about the `transaction()` in whose work it runs. */
import type { Session, Transact } from '../sql/session';

export interface Enclosing {
  /** The driver's pool, if that was passed as `begin`. */
  readonly pool?: object;
  /** The end of the transaction clears @holdfast_passed. */
  readonly endsPermissions: boolean;
  /** Those that last until then. */
  readonly permissions: { end(): Promise<void> }[];
  /** Steps that need `begin`, which may have only one connection, or would join the open transaction. None fails. */
  readonly afterEnd: ((begin: Transact) => Promise<void>)[];
}

const running = new WeakMap<object, Enclosing>();

export function enclosingOf(session: Session): Enclosing | undefined {
  return running.get(session.identity);
}

export async function enclose<T>(session: Session, outer: Enclosing, work: () => Promise<T>): Promise<T> {
  running.set(session.identity, outer);
  try {
    return await work();
  } finally {
    running.delete(session.identity);
  }
}
