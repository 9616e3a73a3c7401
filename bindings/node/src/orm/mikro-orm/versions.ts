// SPDX-License-Identifier: MIT
/** A lock gives an entity its row's new version, which would let a decision from before the lock pass unchecked. */
import type { HoldfastError } from '../../error';
import type { Owners } from './borrow';
import { conflict } from './conflict';
import * as entities from './entities';
import type { Data, EntityManager, Meta, Subscriber } from './types';

/** The entities whose new version the program has not accepted. */
const outdated = new WeakSet<Data>();

const REFUSER: Subscriber = {
  onFlush({ em, uow }) {
    const owners = uow.getCollectionUpdates().map(({ owner }) => owner);
    const written = [...uow.getChangeSets().map(({ entity }) => entity), ...owners].find((each) => outdated.has(each));
    if (written) throw newVersion(entities.metaOf(em, written));
  },
};

export function newVersion(meta: Meta): HoldfastError {
  return conflict(meta, 'its row has a new version', 'to write it, name it in refresh');
}

/** The owners may write the entities after the transaction. */
export function refuseWrites(em: EntityManager, owners: Owners): void {
  for (const entity of owners.keys()) outdated.add(entity);
  if (owners.size > 0) entities.subscribe(em, REFUSER);
  for (const owner of new Set(owners.values())) owner.getEventManager().registerSubscriber(REFUSER);
}

export function acceptVersion(entity: Data): void {
  outdated.delete(entity);
}
