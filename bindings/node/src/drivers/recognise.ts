// SPDX-License-Identifier: MIT
/** Finds out which library an object belongs to. */
import { HoldfastError } from '../error';
import { hookedOrm, type Hooks } from '../orm/hooks';
import { connectMikroOrm, isEntityManager, mikroOrmSession } from '../orm/mikro-orm';
import { driverSession } from './drivers';
import { librarySession } from './libraries';
import { isObject, type Dialect, type Session } from './session';

const adapted = new WeakMap<object, Session>();

/**
 * Makes the transaction of any other library usable wherever Holdfast takes one. For `installGuards()` and
 * `pruneGuards()`, adapt one of the library's connections in the same way, outside a transaction. On MySQL, an adapted
 * transaction takes up to three more round trips, because an unknown library might drop an error, and Holdfast
 * therefore reads each routine's answer.
 *
 * ```js
 * const begin = (fn) => db.tx((t) => fn(adapt(t, 'postgresql', (sql) => t.any(sql))));
 * ```
 *
 * @param transaction the library's object, which is not changed
 * @param dialect `postgresql`, or `mysql` for MySQL and MariaDB
 * @param send sends one statement without parameters, unchanged and in that transaction. It must return a promise,
 *   which gives the rows in any form, or rejects with the server's error
 * @param hooks `clear` and `flush`, for an ORM that caches objects or delays its writes
 * @returns `transaction`
 * @throws HoldfastError `HF_EINVALID` for a bad argument
 */
export function adapt<T extends object>(
  transaction: T,
  dialect: Dialect,
  send: (sql: string) => PromiseLike<unknown>,
  hooks: Hooks = {},
): T {
  const isDialect = dialect === 'postgresql' || dialect === 'mysql';
  if (!isObject(transaction) || !isDialect || typeof send !== 'function') {
    throw new HoldfastError(
      'HF_EINVALID',
      "adapt() takes a transaction, 'postgresql' or 'mysql', and a function that sends SQL",
    );
  }
  const orm = hookedOrm(hooks);
  if (isEntityManager(transaction) && !hooks.clear) {
    const remedy = 'pass its entity manager without adapt()';
    throw new HoldfastError('HF_EINVALID', `MikroORM's identity map could lose updates; ${remedy}`);
  }
  const traits = { kind: 'sender', role: 'connection', timesOut: true } as const;
  adapted.set(transaction, { ...traits, dialect, identity: transaction, send, orm });
  return transaction;
}

export function findSession(value: unknown): Session | undefined {
  if (!isObject(value)) return undefined;
  return adapted.get(value) ?? mikroOrmSession(value) ?? librarySession(value) ?? driverSession(value);
}

export function sessionOf(value: unknown): Session {
  const session = findSession(value);
  if (session) return session;
  throw new HoldfastError(
    'HF_ETRANSACTION',
    'Holdfast does not know this database object; pass the transaction of a library that it knows, and no pool, or ' +
      'pass adapt(transaction, dialect, send)',
  );
}

/** The same for a library that may not have connected yet. */
export async function connectedSessionOf(value: unknown): Promise<Session> {
  await connectMikroOrm(value);
  return sessionOf(value);
}

/** The session of something that sends all statements on one connection. */
export function transactionOf(value: unknown): Session {
  const session = sessionOf(value);
  if (session.role !== 'pool') return session;
  throw new HoldfastError(
    'HF_ETRANSACTION',
    'this database object is not a transaction; pass the open transaction or its connection, and no pool',
  );
}
