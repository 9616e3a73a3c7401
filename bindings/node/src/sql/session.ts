// SPDX-License-Identifier: MIT
/** What Holdfast needs to know about the object of a database library. */
import { HoldfastError } from '../error';

/** The kind of server. MariaDB counts as `mysql`. */
export type Dialect = 'postgresql' | 'mysql';

/**
 * What an object stands for. A `pool` may send each statement on another connection. A `connection` may have an open
 * transaction or not. A `savepoint` is a transaction of the library inside another one.
 */
export type Role = 'pool' | 'connection' | 'transaction' | 'savepoint';

/** What Holdfast needs of an ORM that caches objects or delays its writes. Each may return a promise. */
export interface Hooks {
  /** Forgets all cached objects. Holdfast calls it after the guard, so that the work reads current rows. */
  clear?(): unknown;
  /** Sends all pending writes. Holdfast calls it after the work, before it stores the result. */
  flush?(): unknown;
}

/** The option of the calls that lock or guard. */
export interface RefreshOption {
  /**
   * With MikroORM, the entities, or their classes, that may have a new version. After a lock, each earlier entity has
   * the values of its row. A new version of a row that is not named here fails the call with `HF_ETRANSACTION`.
   */
  refresh?: readonly object[];
}

/** Runs `body` in a new transaction. It rolls back if `body` rejects. */
export type Transact = (body: (transaction: unknown) => Promise<unknown>) => unknown;

/** The state of an ORM's objects before the work. */
export interface Checkpoint {
  /** Gives the objects that state back, after a rollback. */
  undo: () => void;
  /** It must be called at the end, whether or not the work has failed. */
  release: () => void;
}

export interface Session extends Hooks {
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
  /** In place of `clear`: gives the ORM's objects the values of their rows, and sends its pending writes. */
  renew?(refresh: readonly object[]): Promise<void>;
  checkpoint?(): Promise<Checkpoint>;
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

export function checkRefresh(refresh: unknown): void {
  if (refresh === undefined || (Array.isArray(refresh) && refresh.every(isObject))) return;
  throw new HoldfastError('HF_EINVALID', 'refresh must be an array of entities or of their classes');
}

/** Makes an ORM read what the last holder has written. */
export async function renewObjects(session: Session, refresh: readonly object[] = []): Promise<void> {
  if (session.renew) return session.renew(refresh);
  if (refresh.length > 0) throw new HoldfastError('HF_EINVALID', 'the option refresh needs MikroORM');
  await session.flush?.(); // the clear would drop pending writes
  await session.clear?.();
}

export function refuseResultCache({ resultCache }: Session): void {
  if (!resultCache) return;
  throw new HoldfastError(
    'HF_ETRANSACTION',
    `${resultCache} can answer a read under a lock with an old row, so an update could be lost; turn it off and ` +
      'give single queries the option cache, or lock through a second instance of the library without it',
  );
}

export function isObject(value: unknown): value is Record<PropertyKey, unknown> {
  return (typeof value === 'object' && value !== null) || typeof value === 'function';
}

export function hasMethod(value: unknown, name: string): boolean {
  return isObject(value) && typeof value[name] === 'function';
}
