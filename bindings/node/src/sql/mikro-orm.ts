// SPDX-License-Identifier: MIT
/** MikroORM, which keeps an identity map on top of Knex, or since version 7 on top of Kysely. */
import { librarySession } from './libraries';
import { detachAll } from './mikro-orm-detached';
import { followForks, subscribe } from './mikro-orm-events';
import type { EntityManager } from './mikro-orm-types';
import { hasMethod, type Session } from './session';

export function isEntityManager(object: object): object is EntityManager {
  return hasMethod(object, 'getTransactionContext') && hasMethod(object, 'getUnitOfWork');
}

export function mikroOrmSession(em: object): Session | undefined {
  if (!isEntityManager(em)) return undefined;
  followForks(em);
  const connection = em.getConnection('write');
  const transaction = em.getTransactionContext();
  const builder = transaction ?? connection.getKnex?.() ?? connection.getClient?.();
  const session = builder && librarySession(builder);
  if (!session || !transaction) return session;
  return {
    ...session,
    role: 'savepointName' in transaction ? 'savepoint' : session.role,
    resultCache: em.config.get('resultCache').global ? "MikroORM's resultCache.global" : undefined,
    transactAnew: (body) => connection.transactional(body),
    clear: () => clear(em, transaction),
    flush: () => em.flush(),
  };
}

function clear(em: EntityManager, transaction: object): void {
  subscribe(em);
  detachAll(em, transaction);
}
