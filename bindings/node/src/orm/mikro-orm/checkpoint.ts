// SPDX-License-Identifier: MIT
/** Takes the changes of failed work out of MikroORM's entities. A rollback leaves them there. */
import type { Checkpoint } from '../orm';
import { borrow, ownerOf, ownersIn } from './borrow';
import * as entities from './entities';
import { revive } from './gone';
import { Journal } from './journal';
import { foreseeLosses } from './losses';
import { undosOf } from './state';
import type { EntityManager, Undo } from './types';

export async function checkpoint(em: EntityManager): Promise<Checkpoint> {
  const undo = await remember(em);
  const giveBack = borrow(em, await ownersIn(em));
  const journal = new Journal(em);
  const release = () => {
    journal.close();
    giveBack();
  };
  return { undo: () => journal.undo(em, undo), release };
}

/** Remembers what the entity manager has now. The entities must be borrowed when the undo runs. */
export async function remember(em: EntityManager): Promise<Undo> {
  const reportLosses = await foreseeLosses(em);
  const unit = em.getUnitOfWork();
  const all = entities.withNewRelatives(em);
  const stored = all.filter((entity) => entities.isStored(em, entity));
  const unsaved = all.filter((entity) => !entities.isStored(em, entity));
  const known = new Set(unsaved.length > 0 ? [...unit.getIdentityMap(), ...unit.getPersistStack()] : []);
  const persisted = unsaved.filter((entity) => known.has(entity));
  const [orphans, removed] = [[...unit.getOrphanRemoveStack()], [...unit.getRemoveStack()]];
  const seen = new Set<unknown>(all);
  const undos = all.map((entity) => undosOf(em, entity, seen));
  return () => {
    reportLosses();
    for (const entity of stored) revive(entity);
    const present = new Set([...unit.getIdentityMap(), ...unit.getPersistStack()]); // unless the program has cleared
    // An entity that the work has deleted is no longer managed, and only a merge that cascades takes it back.
    const deleted = stored.filter((entity) => !entities.isManaged(entity));
    for (const entity of deleted) unit.merge(entity);
    for (const each of undos.flat()) each();
    unit.clear(); // of the work's new entities and pending deletions
    for (const entity of unsaved) unit.unsetIdentity(entity); // a flush has made it count as stored
    for (const entity of [...stored.filter((each) => present.has(each)), ...deleted]) entities.manage(unit, entity);
    for (const entity of persisted) if (present.has(entity)) unit.persist(entity);
    for (const entity of removed) unit.getRemoveStack().add(entity);
    for (const orphan of orphans) (ownerOf(orphan)?.getUnitOfWork(false) ?? unit).scheduleOrphanRemoval(orphan);
  };
}
