// SPDX-License-Identifier: MIT
/** Turns the argument `begin` into a function that runs a transaction. */
import { findSession } from '../drivers/recognise';
import type { Session, Transact } from '../drivers/session';
import { HoldfastError } from '../error';
import { nested } from '../sql/scope';
import { checkNoTransaction, isBusy, transactOnConnection, transactOnPool } from './driver';

export interface Transactor {
  transact: Transact;
  /** Holdfast itself begins and commits, on a driver's connection. */
  isOwn: boolean;
  /** The driver's connection, if `begin` is one. */
  connection?: Session;
}

/**
 * It refuses an open transaction before any lock is awaited, since its owner may hold that lock. The objects of Knex
 * and postgres.js are functions too, so it first looks for a library.
 */
export async function transactorOf(begin: unknown): Promise<Transactor> {
  const session = findSession(begin);
  if (!session && typeof begin === 'function') return { transact: begin as Transact, isOwn: false };
  if (session?.role === 'transaction' || session?.role === 'savepoint') throw nested('begin is an open transaction');
  if (session?.kind !== 'driver') {
    throw new HoldfastError(
      'HF_ETRANSACTION',
      'begin must be a function such as (fn) => db.transaction(fn), or a pool or connection of pg, mysql2 or mariadb',
    );
  }
  if (session.role === 'pool') return { transact: (body) => transactOnPool(begin as object, body), isOwn: true };
  if (!isBusy(session)) await checkNoTransaction(session);
  return { transact: (body) => transactOnConnection(begin as object, body), isOwn: true, connection: session };
}
