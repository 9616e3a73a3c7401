// SPDX-License-Identifier: MIT
/** What Holdfast needs to know about the object of a database library. */
import type { Orm } from '../orm/orm';

/** The kind of server. MariaDB counts as `mysql`. */
export type Dialect = 'postgresql' | 'mysql';

/**
 * What an object stands for. A `pool` may send each statement on another connection. A `connection` may have an open
 * transaction or not. A `savepoint` is a transaction of the library inside another one.
 */
export type Role = 'pool' | 'connection' | 'transaction' | 'savepoint';

/** Runs `body` in a new transaction. It rolls back if `body` rejects. */
export type Transact = (body: (transaction: unknown) => Promise<unknown>) => unknown;

export interface Session {
  /** A `driver` is pg, mysql2 or mariadb. A `sender` comes from `adapt()`. Any other that we know is a `library`. */
  readonly kind: 'driver' | 'library' | 'sender';
  readonly dialect: Dialect;
  readonly role: Role;
  /** It is the same for all sessions of one connection or transaction. */
  readonly identity: object;
  /** It is the same for all sessions of one pool, and is missing if the library has no such object. */
  readonly origin?: object;
  /** Runs a new transaction on the library's pool, for a body that rejects. It is missing if the pool is hidden. */
  readonly transactAnew?: Transact;
  /** The library may roll back at a timeout, and its connection is out of reach then. */
  readonly timesOut?: boolean;
  /** The library's savepoints look like its transactions. Only the server can tell them apart. */
  readonly hidesSavepoints?: boolean;
  /** The library begins a transaction even on a connection that has one, which only the server can tell. */
  readonly beginsBlindly?: boolean;
  readonly usesPostgresJs?: boolean;
  /** Names the option, if one makes the library answer all queries from a cache. */
  readonly resultCache?: string;
  readonly orm?: Orm;
  /** Sends SQL without parameters, and returns a promise of the library's own form of the response. */
  send(sql: string): unknown;
  /** Whether no transaction is open, as far as the client knows. It is missing or undefined if the client does not. */
  isIdle?(): boolean | undefined;
  /** The driver's connection under a transaction, or a promise of it. It is missing if the library hides that. */
  client?(): unknown;
}

export function hasLibraryEnded(session: Session): boolean {
  return session.kind === 'library' && session.isIdle?.() === true;
}

export function isObject(value: unknown): value is Record<PropertyKey, unknown> {
  return (typeof value === 'object' && value !== null) || typeof value === 'function';
}

export function hasMethod(value: unknown, name: string): boolean {
  return isObject(value) && typeof value[name] === 'function';
}
