// SPDX-License-Identifier: MIT
/** Checks the names and options of `lockIn()`, before anything is sent. */
import { findSession } from '../../drivers/recognise';
import { HoldfastError } from '../../error';
import { Limit } from '../../limit';
import type { Meter } from '../../metrics/meter';
import { checkNames } from '../../names';
import { checkRefreshOption, type RefreshOption } from '../../orm/orm';
import { digestOf } from '../../sql/mark';
import { meterAtHand } from '../context';
import { invalid } from '../options';

/** The options of `lockIn()`. */
export interface LockInOptions extends RefreshOption {
  /**
   * The longest wait in milliseconds, after which the call rejects with `HF_BUSY`. The default is 10,000, and
   * `Infinity` means the default.
   */
  wait?: number;
  /**
   * Further names, which the call locks shared. Such readers exclude only the exclusive holders of a name, and get no
   * permission to write to a protected table. A name that is given in both ways is exclusive. With this option, the
   * list of the exclusive names may be empty.
   */
  shared?: string | readonly string[];
  /**
   * A pool of mysql2 or mariadb for the transaction's database. On MySQL, take-over needs a connection outside a
   * transaction. After a wait in vain, the call ends a silent holder through this pool, and waits one more second. If
   * the pool gives no connection within a second, the call fails with `HF_BUSY`, and its request stays in the pool's
   * queue. A separate pool of one connection avoids that queue. If the transaction's library hides its connection,
   * some calls also prune through this pool.
   *
   * The option is not needed with TypeORM, Sequelize or MikroORM, or in a `transaction()`. There the call fails with
   * `HF_BUSY` and then ends the holder, so that a later call passes. For that, an adapted library needs the same
   * function as `begin` in each call.
   */
  takeOverThrough?: { getConnection: unknown };
}

export interface Terms extends RefreshOption {
  names: string[];
  meter: Meter;
  /** The keys of the names' rows, in the order in which every client locks them. */
  digests: string[];
  /** The same for the shared names, without those that are also exclusive. */
  shared: string[];
  limit: Limit;
  pool?: object;
  hasWork: boolean;
}

/** A lock that has been taken. */
export interface Held {
  /** Follows work that has succeeded, or a call without work. */
  end(): Promise<void>;
  /** Follows a failure. It never fails. */
  giveUp(): Promise<unknown>;
}

export function termsOf(given: unknown, hasWork: boolean, options: unknown = {}): Terms {
  const exclusive = checkNames(given);
  const checked = checkOptions(options);
  const names = [...exclusive, ...checked.shared];
  if (names.length === 0) throw invalid('lockIn() needs at least one name');
  const digests = digestsOf(exclusive);
  const shared = [...digestsOf(checked.shared).difference(digests)].sort();
  return { ...checked, names, meter: meterAtHand(), digests: [...digests].sort(), shared, hasWork };
}

function digestsOf(names: string[]): Set<string> {
  return new Set(names.map((name) => digestOf(name).slice(0, 32)));
}

/** The digests of both kinds, with commas between them. */
export function listAll({ digests, shared }: Terms): string {
  return [...digests, ...shared].join();
}

/** The arguments that name the locks, for the routine that ends in `_work`, or with shared names in `_shared`. */
export function listsOf({ digests, shared }: Terms): string {
  return shared.length === 0 ? `'${digests}'` : `'${digests.join() || '-'}', '${shared}'`;
}

/** In the result, `shared` has names, and not yet their digests. */
function checkOptions(options: unknown): Pick<Terms, 'limit' | 'shared' | 'pool' | keyof RefreshOption> {
  if (Object.prototype.toString.call(options) !== '[object Object]') {
    throw invalid('after the names, lockIn() takes a function and options; pass several names as an array');
  }
  const { wait, shared = [], refresh, lockOnly, takeOverThrough: pool, ...others } = options as LockInOptions;
  if (Object.keys(others).length > 0)
    throw invalid('lockIn() has only the options wait, shared, refresh, lockOnly and takeOverThrough');
  checkRefreshOption({ refresh, lockOnly });
  if (pool !== undefined && !isMysqlPool(pool)) throw invalid('takeOverThrough must be a pool of mysql2 or mariadb');
  return { limit: new Limit(wait), shared: checkNames(shared), pool, refresh, lockOnly };
}

function isMysqlPool(pool: unknown): boolean {
  const session = findSession(pool);
  return session?.kind === 'driver' && session.role === 'pool' && session.dialect === 'mysql';
}

export function endedByWork(): HoldfastError {
  return new HoldfastError(
    'HF_ETRANSACTION',
    'the transaction has ended during the work of lockIn(), so its writes may have committed or be lost; commit or ' +
      'roll back only after lockIn() has returned',
  );
}

export function noTransaction(): HoldfastError {
  return new HoldfastError('HF_ETRANSACTION', 'no transaction is open; pass one that has begun and not yet ended');
}
