// SPDX-License-Identifier: MIT
/** The transaction function that pg, mysql2 and mariadb lack. */
import { asMember } from '../disposal';
import { close } from '../drivers/connection';
import { isRollback } from '../drivers/drivers';
import { sessionOf } from '../drivers/recognise';
import { hasMethod, type Session } from '../drivers/session';
import { hasCode, HoldfastError } from '../error';
import { nested } from '../sql/scope';
import { isInTransaction, run, selectText, tryToRun } from '../sql/statements';
import { rolledBack } from './commit';
import { Pipeline } from './pipeline';

/** On MySQL, it lasts exactly as long as the transaction. */
const SAVEPOINT = 'SAVEPOINT holdfast_commit';

/** If it gets a pipeline, it must begin the transaction through that, and may commit through it. */
type Body = (connection: object, pipeline?: Pipeline) => Promise<unknown>;

interface Pool {
  connect(): Promise<PoolConnection>;
  getConnection(done?: (error: unknown, connection: PoolConnection) => void): Promise<PoolConnection>;
}

interface Connection {
  on(event: 'error', listener: (error: unknown) => void): unknown;
  off(event: 'error', listener: (error: unknown) => void): unknown;
}

interface PoolConnection extends Connection {
  release(isBroken?: boolean): unknown;
  destroy(): unknown;
}

/** The connections that callers have passed themselves, while they have a transaction of ours. */
const busy = new WeakSet<object>();

/** The connections whose autocommit is to be turned on again after their transaction. */
const suspended = new WeakSet<object>();

const lastSteps = new WeakMap<object, Map<string, () => Promise<unknown>>>();

/** Runs one step for each key after the transaction, on its connection. It needs a `DriverTransaction`. None fails. */
export function beforeRelease({ identity }: Session, key: string, step: () => Promise<unknown>): void {
  lastSteps.set(identity, (lastSteps.get(identity) ?? new Map()).set(key, step));
}

/** Keeps the statements after a deadlock on MySQL from committing by themselves. It needs a `DriverTransaction`. */
export async function suspendAutocommit(session: Session): Promise<void> {
  if (suspended.has(session.identity) || (await selectText(session, '@@autocommit + 0')) === '0') return;
  suspended.add(session.identity);
  await run(session, 'SET autocommit = 0');
}

/** A BEGIN would commit the caller's open transaction on MySQL, and our COMMIT would on PostgreSQL. */
export async function checkNoTransaction(session: Session): Promise<void> {
  if (await isInTransaction(session)) throw nested('this connection has an open transaction');
}

export function isBusy(session: Session): boolean {
  return busy.has(session.identity);
}

export async function transactOnConnection(connection: object, body: Body): Promise<unknown> {
  const session = sessionOf(connection);
  if (isBusy(session)) {
    throw new HoldfastError('HF_ETRANSACTION', 'a connection can run only one transaction at a time; pass a pool');
  }
  using _running = asMember(busy, session.identity);
  await checkNoTransaction(session);
  return await new DriverTransaction(connection as Connection).run(body);
}

export async function transactOnPool(pool: object, body: Body): Promise<unknown> {
  const isPg = sessionOf(pool).dialect === 'postgresql';
  const connection = await (isPg ? (pool as Pool).connect() : checkOutOfMysql(pool as Pool));
  const transaction = new DriverTransaction(connection);
  try {
    return await transaction.run(body);
  } finally {
    if (!transaction.isBroken) connection.release();
    else if (isPg) connection.release(true);
    else connection.destroy();
  }
}

/** The work gets a connection of the pool's own flavour. */
function checkOutOfMysql(pool: Pool): Promise<PoolConnection> {
  const takesCallback = hasMethod(pool, 'promise') || pool.getConnection.length > 0;
  if (!takesCallback) return pool.getConnection();
  return new Promise((resolve, reject) => {
    pool.getConnection((error, connection) => (error ? reject(error) : resolve(connection)));
  });
}

class DriverTransaction {
  /** The connection has ended, or may still have the transaction. */
  isBroken = false;
  readonly #connection: Connection;
  readonly #session: Session;
  #whyEnded: unknown;

  /** A driver emits an error if the server ends an idle session, and without a listener that would end the process. */
  readonly #onError = (error: unknown) => {
    this.isBroken = true;
    this.#whyEnded ??= error;
  };

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#session = sessionOf(connection);
  }

  async run(body: Body): Promise<unknown> {
    this.#connection.on('error', this.#onError);
    try {
      const pipeline = this.#session.dialect === 'postgresql' ? Pipeline.on(this.#connection) : undefined;
      if (!pipeline) await this.#begin();
      const receipt = await body(this.#connection, pipeline);
      if (!pipeline?.hasCommitted) await this.#commit();
      return receipt;
    } catch (error) {
      const reason = this.#whyEnded ?? error;
      if (!(await tryToRun(this.#session, 'ROLLBACK'))) this.isBroken = true;
      throw reason;
    } finally {
      if (suspended.delete(this.#session.identity)) await this.#resumeAutocommit();
      for (const step of lastSteps.get(this.#session.identity)?.values() ?? []) if (!this.isBroken) await step();
      lastSteps.delete(this.#session.identity);
      if (!this.isBroken) this.#connection.off('error', this.#onError); // a broken one may emit another error
    }
  }

  /** That statement would commit a transaction whose rollback has failed. */
  async #resumeAutocommit(): Promise<void> {
    this.isBroken ||= !(await tryToRun(this.#session, 'SET autocommit = 1'));
    if (this.isBroken) close(this.#session);
  }

  async #begin(): Promise<void> {
    await run(this.#session, 'START TRANSACTION');
    if (this.#session.dialect === 'mysql') await run(this.#session, SAVEPOINT);
  }

  async #commit(): Promise<void> {
    if (this.#session.dialect === 'mysql') return this.#commitOnMysql();
    if (isRollback(await this.#session.send('COMMIT'))) throw rolledBack();
  }

  /** Both statements enter the driver's queue at once, so no other can come between them. */
  async #commitOnMysql(): Promise<void> {
    try {
      await Promise.all([run(this.#session, `RELEASE ${SAVEPOINT}`), this.#session.send('COMMIT')]);
    } catch (cause) {
      throw hasCode(cause, 'HF_ETRANSACTION') ? rolledBack({ cause }) : cause;
    }
  }
}
