// SPDX-License-Identifier: MIT
/** The ways in which take-over on MySQL gets a connection without a transaction, also from a pool that is full. */
import type { EventEmitter } from 'node:events';
import { sessionOf } from '../sql/recognise';
import { hasMethod, type Lend, type Session, type Transact } from '../sql/session';
import { run } from '../sql/statements';
import { startTimer } from '../timers';
import { Rollback } from '../transaction/commit';
import { checkOutOfMysql, transactOnPool, type Pool } from '../transaction/driver';
import type { Lenders } from './watcher';

export const END_TRANSACTION = 'ROLLBACK AND NO CHAIN NO RELEASE';
const RELEASE_PATIENCE = 60_000;

/** A pool of mysql2. Its promise flavour has the other one as `pool`. */
interface Mysql2Pool extends Pool {
  pool?: Mysql2Pool;
  config?: { connectionLimit: number };
}

/** What is to happen at the release of a connection, by the connection's id. */
const releaseSteps = new WeakMap<object, Map<unknown, () => void>>();

/** A library lends a connection only for a transaction, so this begins one and ends it. */
export function through(transact: Transact): Lend {
  return async (use) => {
    let hasLent = false;
    try {
      await transact(async (transaction) => {
        const connection = sessionOf(transaction);
        await run(connection, END_TRANSACTION);
        hasLent = true;
        await use(connection);
        throw new Rollback();
      });
    } catch (error) {
      if (!hasLent) throw error;
    }
  };
}

export function lendersOf(pool: object): Lenders {
  return { pool: through((body) => transactOnPool(pool, body)), outside: beyondLimit(pool as Mysql2Pool) };
}

/** Without a limit, mysql2 opens a connection at once. No other caller runs while the limit is lifted. */
function beyondLimit(given: Mysql2Pool): Lend | undefined {
  const pool = given.pool ?? given;
  const { config } = pool;
  if (!config?.connectionLimit) return undefined;
  return async (use) => {
    const limit = config.connectionLimit;
    config.connectionLimit = 0;
    const opening = checkOutOfMysql(pool);
    config.connectionLimit = limit;
    const connection = await opening;
    connection.on('error', () => {});
    await use(sessionOf(connection)).finally(() => connection.destroy());
  };
}

/**
 * A pool of mariadb tells of a release before it serves its queue, so the statements that `step` sends at once precede
 * those of the next user. It does nothing if the connection is of another pool.
 */
export function atRelease(pool: object, { identity }: Session, step: () => void): void {
  if (!hasMethod(pool, 'taskQueueSize') || !('threadId' in identity)) return;
  const steps = releaseSteps.get(pool) ?? listenForReleases(pool as EventEmitter);
  const id = identity.threadId;
  steps.set(id, step);
  startTimer(RELEASE_PATIENCE, () => steps.get(id) === step && steps.delete(id)).unref();
}

function listenForReleases(pool: EventEmitter): Map<unknown, () => void> {
  const steps = new Map<unknown, () => void>();
  releaseSteps.set(pool, steps);
  pool.on('release', (connection?: { threadId?: number }) => {
    steps.get(connection?.threadId)?.();
    steps.delete(connection?.threadId);
  });
  return steps;
}
