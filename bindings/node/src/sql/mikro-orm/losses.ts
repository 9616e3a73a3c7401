// SPDX-License-Identifier: MIT
/** Reports the unsaved changes that a rollback has lost, at the flush that would have written them. */
import { HoldfastError } from '../../error';
import type { Data, EntityManager, Subscriber } from './types';

/** The name of the collection whose changes each entity has lost. */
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
      `a rollback has lost the unsaved changes of ${[...new Set(names)].join(' and ')}; call em.clear(), and change ` +
        'a many-to-many collection inside the work, or flush before the call',
    );
  },
};

export function reportLoss(owner: EntityManager, entity: Data, collection: string): void {
  losses.set(entity, collection);
  owner.getEventManager().registerSubscriber(REPORTER);
}
