// SPDX-License-Identifier: MIT
/**
 * On MySQL, a locking read passes the transaction's snapshot, so its entities may be newer than a reload. MikroORM
 * keeps no trace of such a read, and one of Holdfast's own could deadlock the program. So another connection tells
 * which is newer. It reads uncommitted rows, which include the transaction's own writes, and it locks nothing.
 */
import { hasMethod } from '../../drivers/session';
import { HoldfastError } from '../../error';
import { DEFAULT_WAIT } from '../../limit';
import { within } from '../../timers';
import type { Group } from './groups';
import type { Connection, EntityManager } from './types';

const SERVER = "SELECT CONCAT_WS(':', @@hostname, @@port, @@server_id, DATABASE()) AS server";

/** Calls `read` with a group whose fork sees the latest rows. */
export type ReadLatest = <T>(group: Group, read: (latest: Group) => Promise<T>) => Promise<T>;

export function latestReader(em: EntityManager): ReadLatest {
  return async (group, read) => {
    const server = await serverOf(em, em.getTransactionContext());
    const reading = readUncommitted(em, async (transaction) => {
      if ((await serverOf(em, transaction)) !== server) throw new Error('it has reached another server or database');
      const fork = em.fork({});
      fork.schema = undefined;
      fork.setTransactionContext(transaction);
      return { value: await read({ ...group, fork }) };
    });
    const answer = await within(DEFAULT_WAIT, reading).catch((cause) => Promise.reject(doubt(group, cause)));
    if (!answer) throw doubt(group);
    return answer.value;
  };
}

async function serverOf(em: EntityManager, transaction?: object): Promise<string> {
  const [row] = await em.getConnection('write').execute(SERVER, [], 'all', transaction);
  return String(row.server);
}

function doubt({ meta }: Group, cause?: unknown): HoldfastError {
  return new HoldfastError(
    'HF_ETRANSACTION',
    `an entity ${meta.className} differs from the transaction's snapshot, and a second connection could not tell ` +
      "which is newer; take the lock before the transaction's first query, or pass lockOnly",
    { cause },
  );
}

async function readUncommitted<T>(em: EntityManager, read: (transaction: object) => Promise<T>): Promise<T> {
  const pooled = em.getConnection('write');
  const connection = newConnection(em, pooled) ?? pooled;
  try {
    return await connection.transactional(read, { isolationLevel: 'read uncommitted' });
  } finally {
    if (connection !== pooled) await connection.close();
  }
}

/**
 * The lock's waiters may have filled the pool. But if the program has supplied that pool, a new connection of MikroORM
 * would share it, and close it. A connection of the type `read` skips `ensureDatabase`.
 */
function newConnection({ config }: EntityManager, pooled: Connection): Connection | undefined {
  const options = config.get('driverOptions');
  const isSupplied = typeof options === 'function' || ['createDriver', 'destroy'].some((m) => hasMethod(options, m));
  return isSupplied ? undefined : Reflect.construct(pooled.constructor, [config, undefined, 'read']);
}
