// SPDX-License-Identifier: MIT
/** The guard and once, in a transaction that the application has begun and will commit. */
import { createHash } from 'node:crypto';
import { HoldfastError } from './error';
import { decodeResult, EMPTY_RESULT, encodeResult, requestBytes } from './result';

/** A client of `pg` or a connection of `mysql2`, after BEGIN. */
export interface Connection {
  query(sql: string): unknown;
}

/** Times are in milliseconds. */
export interface OnceInOptions {
  /** How long the work is remembered as done; by default a day. */
  keep?: number;
  /** Binds the key to this value. A caller with another one gets `HF_MISMATCH`. */
  request?: string | Uint8Array;
  /** The longest wait for another caller's transaction; by default 10,000. */
  wait?: number;
}

type Row = [state: string | Buffer, result: Buffer];

interface Driver {
  query(options: object, values: unknown[]): Promise<{ rows: Row[] } & Row[][][]>;
  promise?(): Driver;
  connection?: object;
}

const WAIT = 10_000;
const DAY = 86_400_000;
const REFUSALS: [pattern: RegExp, code: string, remedy: string][] = [
  [/holdfast LK00[125]/, 'HF_STALE', ''],
  [/^(40001|40P01|1213|1020|31008) /, 'HF_RETRY', '; roll back and repeat the transaction'],
  [/^(55P03|1205) /, 'HF_BUSY', '; another transaction uses this name, and is slow or frozen'],
  [/LK004|no open mark|^25P0|SAVEPOINT holdfast_/, 'HF_ETRANSACTION', '; no transaction is open, or it has failed'],
  [/holdfast LK003/, 'HF_EINVALID', ''],
  [/^(42883|1305) /, 'HF_ETRANSACTION', "; apply the output of 'holdfast schema --guards' to this database"],
];

const inOnce = new WeakSet<object>();

class Database {
  readonly isMysql: boolean;
  readonly identity: object;
  readonly #driver: Driver;

  constructor(connection: Connection) {
    this.isMysql = 'beginTransaction' in connection;
    if (!this.isMysql && !('escapeLiteral' in connection)) {
      throw new HoldfastError('HF_ETRANSACTION', 'pass the pg or mysql2 connection of the transaction, and no pool');
    }
    const driver = connection as unknown as Driver;
    this.#driver = driver.promise?.() ?? driver;
    this.identity = this.#driver.connection ?? driver;
  }

  async run(sql: string, ...values: unknown[]) {
    try {
      const options = this.isMysql ? { sql, rowsAsArray: true, nestTables: false } : { text: sql, rowMode: 'array' };
      return await this.#driver.query(options, values);
    } catch (cause) {
      const { errno, code, message } = cause as NodeJS.ErrnoException;
      const refusal = REFUSALS.find(([pattern]) => pattern.test(`${errno ?? code} ${message}`));
      throw refusal ? new HoldfastError(refusal[1], message + refusal[2], { cause }) : cause;
    }
  }

  async tryOnce(...values: unknown[]): Promise<Row> {
    if (this.isMysql) return (await this.run('CALL holdfast_try_once(?, ?, ?, ?)', ...values))[0][0][0];
    return (await this.run('SELECT state, result FROM holdfast_try_once($1, $2, $3, $4)', ...values)).rows[0];
  }

  /** It fails only if the transaction has ended already. */
  async undo(savepoint: string): Promise<void> {
    await this.run(`ROLLBACK TO SAVEPOINT ${savepoint}`)
      .then(() => this.run(`RELEASE SAVEPOINT ${savepoint}`))
      .catch(() => {});
  }
}

/** Without the savepoint, PostgreSQL would answer a COMMIT after a refusal with a silent rollback. */
export async function guard(connection: Connection, stamps: string[]): Promise<void> {
  const database = new Database(connection);
  const calls = stamps.sort().map((stamp) => `holdfast_join('${stamp}', ${WAIT})`);
  if (calls.length === 0) {
    throw new HoldfastError('HF_EUNSUPPORTED', 'readers, semaphores and grants without a fence cannot be guarded');
  }
  if (database.isMysql) {
    for (const call of calls) await database.run(`CALL ${call}`);
    return;
  }
  try {
    await database.run(`SAVEPOINT holdfast_guard; SELECT ${calls.join('; SELECT ')}; RELEASE holdfast_guard`);
  } catch (error) {
    await database.undo('holdfast_guard');
    throw error;
  }
}

/**
 * Runs `work` in the transaction, unless an earlier run of this key has committed, and returns the result of that one
 * run: bytes or a JSON value. It needs no store, since a row commits with the work. The work is done only once the
 * caller commits. If it fails, its statements are rolled back.
 */
export async function onceIn<T>(
  connection: Connection, key: string, work: () => T | PromiseLike<T>, options: OnceInOptions = {},
): Promise<T> {
  const database = new Database(connection);
  const terms = termsOf(options);
  if (typeof key !== 'string') throw new TypeError('the key must be a string');
  if (inOnce.has(database.identity)) {
    throw new HoldfastError('HF_ETRANSACTION', 'a connection can run only one onceIn() at a time');
  }
  inOnce.add(database.identity);
  try {
    await database.run('SAVEPOINT holdfast_once');
    const result = await runOnce(database, key, terms, work);
    await database.run('RELEASE SAVEPOINT holdfast_once');
    return result as T;
  } catch (error) {
    await database.undo('holdfast_once');
    throw error;
  } finally {
    inOnce.delete(database.identity);
  }
}

function termsOf({ request, keep = DAY, wait = WAIT, ...others }: OnceInOptions): unknown[] {
  if (Object.keys(others).length > 0 || !Number.isFinite(keep + wait)) {
    throw new HoldfastError('HF_EINVALID', 'onceIn() has only the options request, and a finite keep and wait');
  }
  const digest = request === undefined ? '' : createHash('sha256').update(requestBytes(request)).digest('hex');
  return [digest, Math.ceil(keep), Math.ceil(wait)];
}

async function runOnce(database: Database, key: string, terms: unknown[], work: () => unknown): Promise<unknown> {
  const [state, earlier] = await database.tryOnce(key, ...terms);
  if (`${state}` === 'done' && earlier.length === 0) {
    throw new HoldfastError('HF_ETRANSACTION', `${key} has a mark but no result; its work may have committed halfway`);
  }
  if (`${state}` === 'done') return decodeResult(Buffer.from(earlier));
  if (`${state}` !== 'run') throw new HoldfastError('HF_MISMATCH', `${key} was done for another request`);
  const stored = encodeResult(await work());
  const complete = database.isMysql ? 'CALL holdfast_complete(?, ?)' : 'SELECT holdfast_complete($1, $2)';
  await database.run(complete, key, stored.length > 0 ? stored : EMPTY_RESULT);
  return decodeResult(stored);
}
