// SPDX-License-Identifier: MIT
/** The public members of MikroORM that Holdfast uses. */
import type { Transact } from './session';

export interface EntityManager {
  name: string;
  config: {
    get(key: 'resultCache'): { global?: unknown };
    get(key: 'context'): (name: string) => EntityManager | undefined;
  };
  getTransactionContext(): object | undefined;
  getConnection(type: 'write'): { transactional: Transact; getKnex?(): object; getClient?(): object };
  getEventManager(): { registerSubscriber(subscriber: object): void };
  getUnitOfWork(useContext?: boolean): UnitOfWork;
  fork(options?: { clear?: boolean; useContext?: boolean }): EntityManager;
  transactional(body: (em: EntityManager) => unknown, options?: { clear?: boolean }): Promise<unknown>;
  persist(entities: object[]): unknown;
  clear(): void;
  flush(): Promise<void>;
}

export interface UnitOfWork {
  computeChangeSets(): void;
  getChangeSets(): Change[];
  getCollectionUpdates(): { owner: object; property: { owner?: boolean } }[];
  getIdentityMap(): Iterable<object> & { store(entity: object): void; delete(entity: object): void };
  getOriginalEntityData(entity: object): object | undefined;
  getPersistStack(): Set<object>;
  getRemoveStack(): Set<object>;
  tryGetById(type: unknown, entity: object): object | null | undefined;
  merge(entity: object, visited: Set<object>): void;
  clear(): void;
}

export interface Change {
  entity: object;
  type: string;
  payload: object;
}
