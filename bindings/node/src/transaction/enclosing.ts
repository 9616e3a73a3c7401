// SPDX-License-Identifier: MIT
/** What a `lockIn()` knows about the `transaction()` in whose work it runs. */
import { atExit } from '../disposal';
import type { Session } from '../drivers/session';
import type { Transactor } from './begin';
import type { Overlap } from './overlap';

export interface Enclosing {
  readonly transactor: Transactor;
  /** On MySQL, those that last until the end of the transaction, which clears @holdfast_passed. */
  readonly permissions: { giveUp(): Promise<unknown> }[];
  /** Steps that need `begin`, which may have only one connection, or would join the open transaction. None fails. */
  readonly afterEnd: (() => Promise<unknown>)[];
  readonly overlap: Overlap;
}

const running = new WeakMap<object, Enclosing>();

export function enclosingOf(session: Session): Enclosing | undefined {
  return running.get(session.identity);
}

export async function enclose<T>(session: Session, outer: Enclosing, work: () => Promise<T>): Promise<T> {
  running.set(session.identity, outer);
  using _end = atExit(() => running.delete(session.identity));
  return await work();
}
