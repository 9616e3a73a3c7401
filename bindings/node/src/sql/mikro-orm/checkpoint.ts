// SPDX-License-Identifier: MIT
/** Takes the changes of failed work out of MikroORM's earlier entities. A rollback leaves them there. */
import { hasMethod, isObject, type Checkpoint } from '../session';
import { borrow, ownerOf, ownersIn } from './borrow';
import * as entities from './entities';
import { foreseeLosses } from './losses';
import type { Collection, Data, EntityManager, Property } from './types';

export type Undo = () => void;

export async function checkpoint(em: EntityManager): Promise<Checkpoint> {
  const undo = await remember(em);
  return { undo, release: borrow(em, await ownersIn(em)) };
}

/** The entities must be borrowed when the undo runs. */
export async function remember(em: EntityManager): Promise<Undo> {
  const reportLosses = await foreseeLosses(em);
  const unit = em.getUnitOfWork();
  const known = [...unit.getIdentityMap(), ...unit.getPersistStack()];
  const persisted = known.filter((entity) => !entities.isStored(em, entity));
  const all = entities.withNewRelatives(em);
  const stored = all.filter((entity) => entities.isStored(em, entity));
  const unsaved = all.filter((entity) => !entities.isStored(em, entity));
  const [orphans, removed] = [[...unit.getOrphanRemoveStack()], [...unit.getRemoveStack()]];
  const seen = new Set<unknown>(all);
  const undos = all.flatMap((entity) => undosOf(em, entity, seen));
  return () => {
    reportLosses();
    // An entity that the work has deleted is no longer managed, and only a merge that cascades takes it back.
    for (const entity of stored) unit.merge(entity, entities.isManaged(entity) ? new Set([entity]) : undefined);
    for (const each of undos) each();
    unit.clear(); // of the work's new entities and pending deletions
    for (const entity of unsaved) unit.unsetIdentity(entity); // a flush has made it count as stored
    for (const entity of stored) unit.merge(entity, new Set([entity]));
    for (const entity of persisted) unit.persist(entity);
    for (const entity of removed) unit.getRemoveStack().add(entity);
    for (const orphan of orphans) (ownerOf(orphan)?.getUnitOfWork(false) ?? unit).scheduleOrphanRemoval(orphan);
  };
}

/** A flush replaces the snapshot, and a setter may change it, so that comes last. */
function undosOf(em: EntityManager, entity: Data, seen: Set<unknown>): Undo[] {
  const own = entities.metaOf(em, entity).props.filter((each) => !each.embedded && (each.setter || !each.getter));
  const collections = own.filter(entities.isToMany).map((property) => ofCollection(em, entity, property));
  const others = own.filter((property) => !entities.isToMany(property));
  const values = new Map(others.map((property) => [property.name, ofValue(entity, property, seen)]));
  if (!entities.isInitialized(entity)) return [ofReference(em, entity, values), ...collections];
  const unit = em.getUnitOfWork();
  const snapshot = { ...unit.getOriginalEntityData(entity) };
  const ofSnapshot = () => entities.replace(unit.getOriginalEntityData(entity) ?? {}, snapshot);
  return [...values.values(), ...collections, ofSnapshot];
}

/** A reference that has been loaded or flushed stays loaded, so only its unsaved values are taken back. */
function ofReference(em: EntityManager, entity: Data, values: Map<string, Undo>): Undo {
  const snapshot = () => em.getUnitOfWork().getOriginalEntityData(entity) ?? {};
  const key = em.getComparator().prepareEntity(entity);
  const earlier = entities.hasRow(em, entity) ? entities.unsavedOf(em, entity) : [];
  return () => {
    if (entities.isInitialized(entity)) entities.revert(em, entity, snapshot());
    else if (!entities.hasRow(em, entity)) entities.restoreReference(em, entity, key); // the work has deleted it
    const unsaved = [...earlier, ...entities.unsavedOf(em, entity)];
    for (const name of unsaved) values.get(entities.rootOf(entities.metaOf(em, entity), name))?.();
    for (const name of earlier) delete snapshot()[name];
  };
}

function ofValue(entity: Data, property: Property, seen: Set<unknown>): Undo {
  const value = entity[property.name];
  const undos = entities.isToOne(property) && entities.targetOf(value) ? [] : ofContent(value, seen);
  return () => {
    if (entity[property.name] !== value) entity[property.name] = value;
    for (const undo of undos) undo();
  };
}

/** Work can edit a date, a JSON value or an embedded value in place. This stops at other entities. */
function ofContent(value: unknown, seen: Set<unknown>): Undo[] {
  if (!isObject(value) || seen.has(value) || ArrayBuffer.isView(value) || hasMethod(value, 'unwrap')) return [];
  if (value instanceof Date) return [Date.prototype.setTime.bind(value, value.getTime())];
  const [content, { length }] = [{ ...value }, value];
  const inner = Object.values(content).flatMap((part) => ofContent(part, seen.add(value)));
  return [() => entities.replace(value, Array.isArray(value) ? { ...content, length } : content), ...inner];
}

/** An element is known to be an unsaved addition only if it or the collection's entity is new. */
function ofCollection(em: EntityManager, entity: Data, { name }: Property): Undo {
  const isNew = !entities.isStored(em, entity);
  const isDirty = () => (entity[name] as Collection | undefined)?.isDirty();
  const loadedItems = () => entities.loadedCollection(entity, name)?.getItems();
  const [wasDirty, items] = [isDirty(), loadedItems()];
  const added = entities.elementsOf(entity, name).filter((item) => isNew || !entities.isStored(em, item));
  const stored = isNew ? [] : items?.filter((item) => entities.isStored(em, item));
  return () => {
    const present = loadedItems();
    const isSame = present?.length === items?.length && (items ?? []).every((item, i) => item === present?.[i]);
    if (isSame && !isDirty() && !wasDirty && !isNew) return;
    entities.resetCollection(em, entity, name, stored);
    if (added.length > 0) (entity[name] as Collection).add(added);
  };
}
