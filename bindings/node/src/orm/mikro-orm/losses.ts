// SPDX-License-Identifier: MIT
/**
 * MikroORM does not tell which elements the program has added to a collection or removed from it, so a rollback can
 * lose those changes. The flush that would have written them reports that.
 */
import { HoldfastError } from '../../error';
import { ownerOf } from './borrow';
import * as entities from './entities';
import type { Data, EntityManager, Property, Subscriber } from './types';

/** The name of a collection whose changes each entity has lost. */
const losses = new WeakMap<Data, string>();

const REPORTER: Subscriber = {
  beforeFlush({ uow }) {
    const names = [...uow.getIdentityMap()].flatMap((entity) => {
      const name = losses.get(entity);
      return losses.delete(entity) ? [`${entity.constructor.name}.${name}`] : [];
    });
    if (names.length === 0) return;
    throw new HoldfastError(
      'HF_ETRANSACTION',
      `a rollback has lost the unsaved changes of ${[...new Set(names)].join(' and ')}; flush before the ` +
        'transaction, or make those changes under the lock',
    );
  },
};

/** Returns the function to call after a rollback. */
export async function foreseeLosses(em: EntityManager): Promise<() => void> {
  const atRisk = new Map<Data, string>();
  for (const entity of [...em.getUnitOfWork().getIdentityMap()].filter((each) => entities.isStored(em, each))) {
    for (const property of entities.dirtyCollectionsOf(em, entity)) {
      if (await hasUnknownChanges(em, entity, property)) atRisk.set(entity, property.name);
    }
  }
  return () => {
    for (const [entity, name] of atRisk) {
      losses.set(entity, name);
      (ownerOf(entity) ?? em).getEventManager().registerSubscriber(REPORTER);
    }
  };
}

/** The elements of a one-to-many collection have the change themselves, unless set() has removed them unseen. */
async function hasUnknownChanges(em: EntityManager, entity: Data, { name, kind, mappedBy }: Property) {
  const [elements, isLoaded] = [entities.elementsOf(entity, name), entities.loadedCollection(entity, name)];
  if (kind === 'm:n') return isLoaded !== undefined || elements.some((each) => entities.isStored(em, each));
  if (!isLoaded) return false;
  const how = { populate: [name], schema: entities.schemaOf(entity), cache: false };
  const copy = await em.fork({ keepTransactionContext: true }).findOne(entity.constructor.name, entity, how);
  const known = new Set([...elements, ...em.getUnitOfWork().getOrphanRemoveStack()]);
  const isKnown = (twin?: Data) => twin && (known.has(twin) || entities.unsavedOf(em, twin).includes(mappedBy ?? ''));
  return copy !== null && !entities.elementsOf(copy, name).every((each) => isKnown(entities.twinIn(em, each)));
}
