// SPDX-License-Identifier: MIT
/** Remembers the state of one entity: its values, its collections and its snapshot. */
import { hasMethod, isObject } from '../../drivers/session';
import * as entities from './entities';
import type { Collection, Data, EntityManager, Property, Undo } from './types';

/** A flush replaces the snapshot, and a setter may change it, so that comes last. */
export function undosOf(em: EntityManager, entity: Data, seen: Set<unknown>): Undo[] {
  const own = entities.metaOf(em, entity).props.filter((each) => !each.embedded && (each.setter || !each.getter));
  const collections = own.filter(entities.isToMany).map((property) => ofCollection(em, entity, property));
  const others = own.filter((property) => !entities.isToMany(property));
  const values = new Map(others.map((property) => [property.name, ofValue(entity, property, seen)]));
  if (!entities.isInitialized(entity)) return [ofReference(em, entity, values), ...collections];
  return [...values.values(), ...collections, ofColumns(em, entity), ofSnapshot(em, entity)];
}

/** An edit inside a custom type's object, such as a Set, may show only in the value of its column. */
function ofColumns(em: EntityManager, entity: Data): Undo {
  const [comparator, meta] = [em.getComparator(), entities.metaOf(em, entity)];
  const columns = comparator.prepareEntity(entity);
  return () => {
    const edits = comparator.diffEntities(meta.className, comparator.prepareEntity(entity), columns);
    const isEdited = (key: string) => key in edits && meta.properties[key]?.kind === 'scalar';
    entities.revert(em, entity, Object.fromEntries(Object.entries(columns).filter(([key]) => isEdited(key))));
  };
}

/** MikroORM does not load a property twice, so one that has been loaded since must keep a value. */
function ofSnapshot(em: EntityManager, entity: Data): Undo {
  const [snapshot, hasRow] = [{ ...entities.snapshotOf(em, entity) }, entities.hasRow(em, entity)];
  return () => {
    const [meta, present] = [entities.metaOf(em, entity), entities.snapshotOf(em, entity) ?? {}];
    const isLater = (key: string) => hasRow && !(key in snapshot) && entity[entities.rootOf(meta, key)] === undefined;
    const later = Object.fromEntries(Object.entries(present).filter(([key]) => isLater(key)));
    entities.revert(em, entity, later);
    entities.replace(present, { ...snapshot, ...later });
  };
}

/** A reference that has been loaded or flushed stays loaded, so only its unsaved values are taken back. */
function ofReference(em: EntityManager, entity: Data, values: Map<string, Undo>): Undo {
  const snapshot = () => entities.snapshotOf(em, entity) ?? {};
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
