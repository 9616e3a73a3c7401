// SPDX-License-Identifier: MIT
/** All that the calls know of an ORM that caches objects or delays its writes. */
import { isObject, type Session } from '../drivers/session';
import { HoldfastError } from '../error';

/** The options of the calls that lock or guard, for an ORM's objects from before the call. */
export interface RefreshOption {
  /**
   * With MikroORM, the entities, or their classes, that may have a new version. After a lock, each earlier entity has
   * the values of its row. If that row has a new version and is not named here, a write of the entity fails with
   * `HF_ETRANSACTION`.
   */
  refresh?: readonly object[];
  /**
   * Leaves an ORM's objects and caches alone, as an advisory lock would. The call reloads only the entities in
   * `refresh`, so read all else that the lock protects anew. `lockIn()` and `guard()` then do not flush, and do not
   * undo changes of entities after a rollback. A guard and the proof of a transaction lock stay.
   */
  lockOnly?: boolean;
}

export interface Orm {
  /** Precedes the lock, and sends nothing. */
  renewal(options: RefreshOption): Renewal;
  /** Sends all pending writes. */
  flush(): unknown;
  /** Precedes work that may be rolled back. */
  checkpoint?(): Promise<Checkpoint>;
  /** Follows the rollback of a part, if the ORM has no checkpoints. */
  clear?(): unknown;
}

/** On PostgreSQL, a reload with this horizon has seen all transactions with lower ids. */
export type Horizon = bigint;

/** What is known about the other holders of a lock's names. */
export interface Holders {
  /** They have had none since `reloadAhead()`, or since `lastHorizon()`. */
  noneSince?: 'ahead' | 'horizon';
  /** The horizon of a reload that begins now. */
  horizon?: Horizon;
  /** On MySQL, the transaction had no snapshot before the lock. */
  isFirst?: boolean;
}

/** Makes the ORM's earlier objects show what the last holder of one lock has written. */
export interface Renewal {
  /** It is false if there is nothing to reload. */
  canReloadAhead?(): boolean;
  /** Reloads before the lock, without a write, and tells whether it could. Each query must pass `countStatement()`. */
  reloadAhead?(): Promise<boolean>;
  /** Whether the objects are so many that a question about earlier holders costs less than their reload. */
  hasManyObjects?(): boolean;
  /** The oldest horizon of the objects whose last reload still counts. */
  lastHorizon?(): Horizon | undefined;
  /** Follows the lock. */
  finish(holders: Holders): Promise<void>;
}

/** The state of an ORM's objects before the work. */
export interface Checkpoint {
  /** Gives the objects that state back, after a rollback. */
  undo: () => void;
  /** It must be called at the end, whether or not the work has failed. */
  release: () => void;
}

export function checkRefreshOption({ refresh, lockOnly }: RefreshOption): void {
  if (lockOnly !== undefined && typeof lockOnly !== 'boolean') {
    throw new HoldfastError('HF_EINVALID', 'the option lockOnly must be true or false');
  }
  if (refresh === undefined || (Array.isArray(refresh) && refresh.every(isObject))) return;
  throw new HoldfastError('HF_EINVALID', 'refresh must be an array of entities or of their classes');
}

export function refuseRefresh({ refresh = [] }: RefreshOption): void {
  if (refresh.length > 0) throw new HoldfastError('HF_EINVALID', 'the option refresh needs MikroORM');
}

export function refuseResultCache({ resultCache }: Session, { lockOnly }: RefreshOption): void {
  if (!resultCache || lockOnly) return;
  throw new HoldfastError(
    'HF_ETRANSACTION',
    `${resultCache} can answer a read under a lock with an old row, so an update could be lost; turn it off and ` +
      'give single queries the option cache, or pass lockOnly if each read under this lock avoids the cache',
  );
}
