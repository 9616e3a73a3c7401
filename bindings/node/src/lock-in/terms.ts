// SPDX-License-Identifier: MIT
/** Checks the names and options of `lockIn()`, before anything is sent. */
import { HoldfastError } from '../error';
import type { Meter } from '../metrics/meter';
import { checkText, DEFAULT_WAIT, digestOf, wholeWait } from '../sql/mark';
import { findSession } from '../sql/recognise';
import { meterAtHand } from '../transaction/context';
import { invalid } from '../transaction/options';

const NAME_MAX = 1024;

/** The options of `lockIn()`. */
export interface LockInOptions {
  /** The longest wait in milliseconds, after which the call rejects with `HF_BUSY`. The default is 10,000. */
  wait?: number;
  /**
   * A pool of mysql2 or mariadb for the transaction's database. On MySQL, take-over needs a connection outside a
   * transaction. After a wait in vain, the call ends a silent holder through this pool, and then waits once more. If
   * the pool gives no connection within a second, the call fails with `HF_BUSY`, and its request stays in the pool's
   * queue. A separate pool of one connection avoids that queue.
   *
   * The option is not needed with TypeORM, Sequelize or MikroORM, or in a `transaction()`. There the call fails with
   * `HF_BUSY` and then ends the holder, so that a later call passes. For that, an adapted library needs the same
   * function as `begin` in each call.
   */
  takeOverThrough?: { getConnection: unknown };
}

export interface Terms {
  names: string[];
  meter: Meter;
  /** The keys of the names' rows, in the order in which every client locks them. */
  digests: string[];
  /** The names as the routines take them, in a form that no charset can change. */
  literal: string;
  wait: number;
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
  const names = (Array.isArray(given) ? Array.from(given) : [given]).map(checkName);
  if (names.length === 0) throw invalid('lockIn() needs at least one name');
  const digests = [...new Set(names.map((name) => digestOf(name).slice(0, 32)))].sort();
  return {
    names,
    meter: meterAtHand(),
    digests,
    literal: `'#holdfast-digests:${digests.join()}'`,
    hasWork,
    ...checkOptions(options),
  };
}

function checkName(name: unknown): string {
  if (typeof name !== 'string') throw invalid('the names must be a string or an array of strings');
  checkText('name', name);
  if (name !== '' && Buffer.byteLength(name) <= NAME_MAX && !name.includes('\0')) return name;
  throw invalid(`${JSON.stringify(name.slice(0, 100))} is no name; pass 1 to ${NAME_MAX} bytes of UTF-8 without NUL`);
}

function checkOptions(options: unknown): Pick<Terms, 'wait' | 'pool'> {
  if (Object.prototype.toString.call(options) !== '[object Object]') {
    throw invalid('after the names, lockIn() takes a function and options; pass several names as an array');
  }
  const { wait = DEFAULT_WAIT, takeOverThrough: pool, ...others } = options as LockInOptions;
  if (Object.keys(others).length > 0) throw invalid('lockIn() has only the options wait and takeOverThrough');
  if (typeof wait !== 'number' || !(wait >= 0)) throw invalid('wait must be a number of milliseconds, from 0');
  if (pool !== undefined && !isMysqlPool(pool)) throw invalid('takeOverThrough must be a pool of mysql2 or mariadb');
  return { wait: wholeWait(wait), pool };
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
