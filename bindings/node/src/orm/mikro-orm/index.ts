// SPDX-License-Identifier: MIT
/** MikroORM, which keeps an identity map on top of Knex, or since version 7 on top of Kysely. */
import { librarySession } from '../../drivers/libraries';
import { hasMethod, isObject, type Session } from '../../drivers/session';
import { checkpoint } from './checkpoint';
import { EntityRenewal } from './renew';
import { flush, leaveToCaller } from './rollback';
import type { EntityManager } from './types';

export function isEntityManager(object: object): object is EntityManager {
  return hasMethod(object, 'getTransactionContext') && hasMethod(object, 'getUnitOfWork');
}

/** On MySQL, version 7 has no query builder until it has connected. */
export async function connectMikroOrm(em: unknown): Promise<void> {
  if (isObject(em) && isEntityManager(em)) await em.getConnection('write').ensureConnection();
}

export function mikroOrmSession(em: object): Session | undefined {
  if (!isEntityManager(em)) return undefined;
  const connection = em.getConnection('write');
  const transaction = em.getTransactionContext();
  const builder = transaction ?? connection.getKnex?.() ?? connection.getClient?.();
  const session = builder && librarySession(builder);
  if (!session || !transaction) return session;
  const role = 'savepointName' in transaction ? 'savepoint' : session.role;
  return {
    ...session,
    role,
    resultCache: em.config.get('resultCache').global ? "MikroORM's resultCache.global" : undefined,
    transactAnew: (body) => connection.transactional(body),
    orm: {
      renewal: (options) => new EntityRenewal(em, { ...session, role }, options),
      checkpoint() {
        leaveToCaller(em);
        return checkpoint(em);
      },
      flush: () => flush(em),
    },
  };
}
