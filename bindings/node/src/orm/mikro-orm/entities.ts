// SPDX-License-Identifier: MIT
/** Reads and sets the parts of MikroORM's entities. */
import { hasMethod } from '../../drivers/session';
import { conflict } from './conflict';
import type { Collection, Data, EntityManager, Meta, Property, Subscriber, UnitOfWork, Wrapper } from './types';

/** What MikroORM's wrap() returns. This package cannot import that function. */
function wrap(entity: Data): Wrapper {
  return entity.__helper as Wrapper;
}

const fromDefaultSchema = new WeakSet<Data>();

export function schemaOf(entity: Data): string | undefined {
  return fromDefaultSchema.has(entity) ? undefined : wrap(entity).getSchema();
}

/** A flush gives a loaded entity without a schema that of its entity manager, although its row is elsewhere. */
export function pinSchema(entity: Data): string | undefined {
  if (schemaOf(entity) === undefined) fromDefaultSchema.add(entity);
  return schemaOf(entity);
}

/** A query without a schema takes that of its entity manager, which the program may have chosen since the load. */
export function schemaToLoad(em: EntityManager, entity: Data): string | undefined {
  if (schemaOf(entity) !== undefined || em.schema === undefined) return schemaOf(entity);
  throw conflict(metaOf(em, entity), `it is not from the entity manager's schema ${em.schema}`);
}

export function metaOf(em: EntityManager, entity: Data): Meta {
  return em.getMetadata().get(entity.constructor.name);
}

/** A reference has only its key. */
export function isInitialized(entity: Data): boolean {
  return wrap(entity).isInitialized();
}

export function isManaged(entity: Data): boolean {
  return wrap(entity).isManaged();
}

export function reload(entity: Data, options: object): Promise<unknown> {
  return wrap(entity).init(options);
}

export function transactionOf(em: EntityManager): object {
  return em.getTransactionContext() ?? {};
}

/** The global entity manager has another event manager than the transaction, which a fork shares. */
export function subscribe(em: EntityManager, subscriber: Subscriber): void {
  em.fork({}).getEventManager().registerSubscriber(subscriber);
}

/** Version 6 does not merge an entity whose deletion has been undone. */
export function manage(unit: UnitOfWork, entity: Data): void {
  unit.merge(entity, new Set([entity]));
  if (!isManaged(entity) && unit.getOriginalEntityData(entity)) unit.persist(entity, new Set([entity]));
}

export function snapshotOf(em: EntityManager, entity: Data): Data | undefined {
  return em.getUnitOfWork().getOriginalEntityData(entity);
}

/** A new entity has no row yet. */
export function hasRow(em: EntityManager, entity: Data): boolean {
  return snapshotOf(em, entity) !== undefined;
}

/** It is loaded, or is a reference. */
export function isStored(em: EntityManager, entity: Data): boolean {
  return hasRow(em, entity) || !isInitialized(entity);
}

export function isLoaded(em: EntityManager, entity: Data): boolean {
  return isInitialized(entity) && hasRow(em, entity);
}

export async function load(em: EntityManager, entity: Data): Promise<void> {
  if (isLoaded(em, entity)) return;
  const how = { schema: schemaToLoad(em, entity), flushMode: 'commit', cache: false };
  await em.findOne(entity.constructor.name, entity, how);
}

/** The keys in which the entity differs from its snapshot. A comparison misses a relative that has no key yet. */
export function unsavedOf(em: EntityManager, entity: Data): string[] {
  const isNew = (target?: Data) => target && !isStored(em, target);
  const relations = metaOf(em, entity).props.filter((each) => isToOne(each) && isNew(targetOf(entity[each.name])));
  return [...differing(em, entity, em.getComparator().prepareEntity(entity)), ...relations.map(({ name }) => name)];
}

/** Whether the next flush would write something of this entity. */
export function isUnsaved(em: EntityManager, entity: Data): boolean {
  const unit = em.getUnitOfWork();
  if (!isStored(em, entity) || unit.getRemoveStack().has(entity) || unit.getOrphanRemoveStack().has(entity))
    return true;
  return (hasRow(em, entity) && unsavedOf(em, entity).length > 0) || dirtyCollectionsOf(em, entity).length > 0;
}

export function hasUnsavedChanges(em: EntityManager): boolean {
  return withNewRelatives(em).some((entity) => isUnsaved(em, entity));
}

export function differing(em: EntityManager, entity: Data, values: Data): string[] {
  const snapshot = snapshotOf(em, entity) ?? {};
  return Object.keys(em.getComparator().diffEntities(metaOf(em, entity).className, snapshot, values));
}

/** The property that has this key of a snapshot. An embedded value has several. */
export function rootOf(meta: Meta, key: string): string {
  const parent = meta.properties[key]?.embedded?.[0];
  return parent ? rootOf(meta, parent) : key;
}

/** The entity that this entity manager has for the same row. */
export function twinIn(em: EntityManager, entity: Data): Data | undefined {
  return em.getUnitOfWork().tryGetById(entity.constructor.name, entity, schemaOf(entity)) ?? undefined;
}

export function isToOne({ kind }: Property): boolean {
  return kind === 'm:1' || kind === '1:1';
}

export function isToMany({ kind }: Property): boolean {
  return kind === '1:m' || kind === 'm:n';
}

/** The entity behind a relation. It is undefined if the relation is empty, or is mapped to its key. */
export function targetOf(relation: unknown): Data | undefined {
  const target = hasMethod(relation, 'unwrap') ? (relation as { unwrap(): Data }).unwrap() : (relation as Data);
  return target?.__helper ? target : undefined;
}

export function loadedCollection(entity: Data, name: string): Collection | undefined {
  const collection = entity[name] as Collection | undefined;
  return collection?.isInitialized() ? collection : undefined;
}

/** A collection that is not loaded has the elements that the program has added. */
export function elementsOf(entity: Data, name: string): Data[] {
  return (entity[name] as Collection | undefined)?.getItems(false) ?? [];
}

export function dirtyCollectionsOf(em: EntityManager, entity: Data): Property[] {
  const isDirty = ({ name }: Property) => (entity[name] as Collection | undefined)?.isDirty();
  return metaOf(em, entity).relations.filter(isToMany).filter(isDirty);
}

export function relativesOf(em: EntityManager, entity: Data): Data[] {
  const relatives: Data[] = [];
  for (const property of metaOf(em, entity).relations) {
    const found = isToMany(property) ? elementsOf(entity, property.name) : [targetOf(entity[property.name])];
    for (const relative of found) if (relative) relatives.push(relative);
  }
  return relatives;
}

/** All that the entity manager knows. A flush also inserts the new entities to which it cascades. */
export function withNewRelatives(em: EntityManager): Data[] {
  const unit = em.getUnitOfWork();
  const all = new Set(unit.getIdentityMap());
  for (const entity of unit.getPersistStack()) all.add(entity);
  for (const entity of all) {
    for (const relative of relativesOf(em, entity)) if (!isStored(em, relative)) all.add(relative);
  }
  return [...all];
}

/** Gives the entity these parts of its row, as a query does. */
export function hydrate(em: EntityManager, entity: Data, parts: Data): void {
  const [isNew, convertsTypes] = [false, true];
  const how = [em.getEntityFactory(), 'full', isNew, convertsTypes, schemaOf(entity)];
  em.config.getHydrator(em.getMetadata()).hydrate(entity, metaOf(em, entity), parts, ...how);
}

/** Gives the entity the values of a snapshot. It has JSON as text, and must share no date with the entity. */
export function revert(em: EntityManager, entity: Data, snapshot: Data): void {
  const isJson = (key: string) => /^jsonb?$/.test(metaOf(em, entity).properties[key]?.columnTypes?.[0] ?? '');
  const copy = (key: string, value: unknown): unknown => {
    if (value instanceof Date) return new Date(value);
    return typeof value === 'string' && isJson(key) ? JSON.parse(value) : value;
  };
  hydrate(em, entity, Object.fromEntries(Object.entries(snapshot).map(([key, value]) => [key, copy(key, value)])));
}

/** Without `stored`, the collection is not loaded. */
export function resetCollection(em: EntityManager, entity: Data, name: string, stored?: Data[]): void {
  entity[name] = undefined;
  hydrate(em, entity, { [name]: stored });
}

/** Without a snapshot, a flush would insert the reference. */
export function restoreReference(em: EntityManager, entity: Data, key: Data): void {
  const how = { initialized: false, merge: true, convertCustomTypes: true, schema: schemaOf(entity) };
  em.getEntityFactory().create(entity.constructor.name, key, how);
}

/** A frozen value refuses each change, and has had none. */
export function replace(target: object, content: object): void {
  for (const key of Object.keys(target)) if (!(key in content)) Reflect.deleteProperty(target, key);
  for (const [key, value] of Object.entries(content)) Reflect.set(target, key, value);
}
