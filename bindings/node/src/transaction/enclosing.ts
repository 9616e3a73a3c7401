// SPDX-License-Identifier: MIT
/** What a `lockIn()` knows about the `transaction()` in whose work it runs, and what it may ask of the next one. */
import { HoldfastError } from '../error';
import type { Session } from '../sql/session';
import type { Transactor } from './begin';
import type { Overlap } from './overlap';

export interface Enclosing {
  readonly transactor: Transactor;
  /** On MySQL, those that last until the end of the transaction, which clears @holdfast_passed. */
  readonly permissions: { giveUp(): Promise<unknown> }[];
  /** Steps that need `begin`, which may have only one connection, or would join the open transaction. None fails. */
  readonly afterEnd: (() => Promise<void>)[];
  readonly overlap: Overlap;
}

/** Gets a transaction that has just begun. It returns whether it has ended that one, and never fails. */
type Borrower = (session: Session) => Promise<boolean>;

const running = new WeakMap<object, Enclosing>();
const borrowers = new WeakMap<object, Borrower>();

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

/** Asks for the next connection that a `transaction()` gets from this pool, ahead of the pool's queue. */
export function wantConnection(origin: object, borrower: Borrower): void {
  borrowers.set(origin, borrower);
}

/** It precedes the work, so its error makes `transaction()` begin again. */
export async function lendIfWanted(origin: object, session: Session): Promise<void> {
  const borrower = borrowers.get(origin);
  borrowers.delete(origin);
  if (!(await borrower?.(session))) return;
  throw new HoldfastError('HF_RETRY', 'take-over has used the connection of this transaction; begin again');
}
