// SPDX-License-Identifier: MIT
/** MikroORM, which keeps an identity map on top of Knex, or since version 7 on top of Kysely. */
import { HoldfastError } from '../error';
import { librarySession } from './libraries';
import { hasMethod, type Session, type Transact } from './session';

interface EntityManager {
  getTransactionContext(): object | undefined;
  getConnection(type: 'write'): { transactional: Transact; getKnex?(): object; getClient?(): object };
  getEventManager(): { registerSubscriber(subscriber: object): void };
  getUnitOfWork(): {
    computeChangeSets(): void;
    getChangeSets(): { entity: object }[];
    getCollectionUpdates(): { owner: object; property: { owner?: boolean } }[];
  };
  fork(options: { clear: boolean }): EntityManager;
  clear(): void;
  flush(): Promise<void>;
}

/** For each transaction, the forks that still have the entities which were cleared. */
const detached = new WeakMap<object, EntityManager[]>();

/** A flush skips the entities that were cleared, so a change to one of them would be lost without an error. */
const SUBSCRIBER = {
  afterFlush({ em }: { em: EntityManager }): void {
    const transaction = em.getTransactionContext();
    if (transaction) detached.get(transaction)?.forEach(checkUnchanged);
  },
};

export function isEntityManager(object: object): object is EntityManager {
  return hasMethod(object, 'getTransactionContext') && hasMethod(object, 'getUnitOfWork');
}

export function mikroOrmSession(em: object): Session | undefined {
  if (!isEntityManager(em)) return undefined;
  const connection = em.getConnection('write');
  const transaction = em.getTransactionContext();
  const builder = transaction ?? connection.getKnex?.() ?? connection.getClient?.();
  const session = builder && librarySession(builder);
  if (!session || !transaction) return session;
  return {
    ...session,
    role: 'savepointName' in transaction ? 'savepoint' : session.role,
    transactAnew: (body) => connection.transactional(body),
    clear: () => clear(em, transaction),
    flush: () => em.flush(),
  };
}

function clear(em: EntityManager, transaction: object): void {
  detached.set(transaction, [...(detached.get(transaction) ?? []), em.fork({ clear: false })]);
  em.getEventManager().registerSubscriber(SUBSCRIBER);
  em.clear();
}

function checkUnchanged(fork: EntityManager): void {
  const unit = fork.getUnitOfWork();
  unit.computeChangeSets();
  const changed =
    unit.getChangeSets()[0]?.entity ?? unit.getCollectionUpdates().find((each) => each.property.owner)?.owner;
  if (!changed) return;
  throw new HoldfastError(
    'HF_ETRANSACTION',
    `an entity ${changed.constructor.name} that was loaded before the work has changes, which this transaction would ` +
      'not write; load it again inside the work, or flush before the call',
  );
}
