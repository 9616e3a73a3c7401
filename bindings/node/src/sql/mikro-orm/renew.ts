// SPDX-License-Identifier: MIT
/** Gives the entities from before a lock the values of their rows. It reads those into copies, in a fork. */
import { HoldfastError } from '../../error';
import { refuseLostChanges } from './checkpoint';
import * as entities from './entities';
import type { Data, EntityManager, Meta } from './types';

/** The earlier entities of one class in one schema, for which one statement suffices. */
interface Group {
  meta: Meta;
  schema?: string;
  members: Data[];
}

interface Renewal {
  entity: Data;
  row: Data;
  /** The row in the form of a snapshot. */
  present: Data;
  /** The properties that the row has changed. An embedded value counts as one. */
  changed: Set<string>;
}

type IsNamed = (entity: Data) => boolean;

/** The deleted elements that have left their collections. The caller of transactional() still has them. */
const departed = new WeakSet<Data>();

const UNCACHED = { cache: false, connectionType: 'write' };

export async function renew(em: EntityManager, refresh: readonly object[]): Promise<void> {
  const earlier = [...em.getUnitOfWork().getIdentityMap()].filter((entity) => entities.isLoaded(em, entity));
  const isNamed = namedBy(em, refresh);
  refuseLostChanges(earlier);
  const fork = em.fork({ keepTransactionContext: true });
  const rows = new Map<Data | undefined, Data>();
  for (const group of groupsOf(em, earlier)) await readRows(em, fork, group, rows);
  const rowOf = (entity: Data) => rows.get(entities.twinIn(fork, entity));
  const [alive, gone] = [earlier.filter(rowOf), earlier.filter((entity) => !rowOf(entity))];
  if (gone.length > 0) refuseDeleted(em, alive, gone, isNamed);
  const renewals = alive.map((entity) => compare(em, fork, rowOf(entity) as Data, entity, isNamed));
  for (const renewal of renewals) await apply(em, renewal);
  await em.flush(); // the unsaved changes of collections must be in the rows with which they are compared
  const changed = new Set([...gone, ...renewals.flatMap(({ entity, changed }) => (changed.size > 0 ? [entity] : []))]);
  for (const group of groupsOf(em, alive)) {
    for (const { name } of group.meta.props.filter(entities.isToMany)) {
      await renewCollections(em, fork, { ...group, name }, changed, isNamed);
    }
  }
  for (const entity of gone) em.getUnitOfWork().getIdentityMap().delete(entity);
}

function namedBy(em: EntityManager, refresh: readonly object[]): IsNamed {
  const managed = new Set<object>(refresh.length > 0 ? em.getUnitOfWork().getIdentityMap() : []);
  const classOf = (named: { meta?: Meta }) => (named.meta ? em.getMetadata().get(named.meta.className).class : named);
  const classes = refresh.filter((named) => !managed.has(named)).map(classOf);
  if (classes.every((each) => typeof each === 'function')) {
    const named = new Set(refresh);
    return (entity) => named.has(entity) || classes.some((each) => entity instanceof each);
  }
  throw new HoldfastError('HF_EINVALID', "refresh takes classes of entities, and this entity manager's entities");
}

function groupsOf(em: EntityManager, earlier: Data[]): Group[] {
  const groups = new Map<string, Group>();
  for (const entity of earlier) {
    const [meta, schema] = [entities.metaOf(em, entity), entities.schemaOf(entity)];
    const key = `${meta.className} ${schema}`;
    const group = groups.get(key) ?? { meta, schema, members: [] };
    groups.set(key, group);
    group.members.push(entity);
  }
  return [...groups.values()];
}

/** Adds the rows by their copies. The driver applies no filter, so a soft delete is a change like any other. */
async function readRows(em: EntityManager, fork: EntityManager, group: Group, rows: Map<unknown, Data>): Promise<void> {
  const { meta, schema, members } = group;
  const values = members.map((entity) => em.getComparator().prepareEntity(entity));
  const [first, ...others] = meta.primaryKeys as [string, ...string[]];
  const keyOf = (value: Data) => Object.fromEntries(meta.primaryKeys.map((name) => [name, value[name]]));
  const where = others.length > 0 ? { $or: values.map(keyOf) } : { [first]: { $in: values.map((v) => v[first]) } };
  const lazy = meta.props.filter(({ name, lazy }) => lazy && members.some((entity) => entity[name] !== undefined));
  const options = { ctx: em.getTransactionContext(), em, schema, populate: lazy.map(({ name }) => ({ field: name })) };
  const how = { merge: true, convertCustomTypes: true, schema };
  for (const row of await em.getDriver().find(meta.className, where, options)) {
    rows.set(fork.getEntityFactory().create(meta.className, row, how), row);
  }
}

/** A deleted element only leaves its collection, unless the work is known to depend on it. */
function refuseDeleted(em: EntityManager, alive: Data[], gone: Data[], isNamed: IsNamed): void {
  const elementsOf = (owner: Data) =>
    entities
      .metaOf(em, owner)
      .props.filter(entities.isToMany)
      .flatMap(({ name }) => entities.loadedCollection(owner, name)?.getItems() ?? []);
  const elements = new Set(alive.flatMap(elementsOf));
  for (const entity of gone) {
    if (elements.has(entity)) departed.add(entity);
    const meta = entities.metaOf(em, entity);
    if (departed.has(entity) && !meta.versionProperty && !isNamed(entity) && unsavedIn(em, entity).length === 0)
      continue;
    throw conflict(meta, 'its row is gone; call em.clear() before the lock if the work does not need it');
  }
}

function unsavedIn(em: EntityManager, entity: Data): string[] {
  const [meta, comparator] = [entities.metaOf(em, entity), em.getComparator()];
  const snapshot = em.getUnitOfWork().getOriginalEntityData(entity) as Data;
  const changes = comparator.diffEntities(meta.className, snapshot, comparator.prepareEntity(entity));
  return Object.keys(changes).map((key) => rootOf(meta, key));
}

function compare(em: EntityManager, fork: EntityManager, row: Data, entity: Data, isNamed: IsNamed): Renewal {
  const [meta, comparator] = [entities.metaOf(em, entity), em.getComparator()];
  const copy = entities.twinIn(fork, entity) as Data;
  const snapshot = em.getUnitOfWork().getOriginalEntityData(entity) as Data;
  const present = comparator.prepareEntity(copy);
  const differing = Object.keys(comparator.diffEntities(meta.className, snapshot, present));
  const keys = differing.filter((key) => key in row && (key in snapshot || present[key] !== null));
  const changed = new Set(keys.map((key) => rootOf(meta, key)));
  if (hasNewVersion(meta, entity, copy)) {
    if (!isNamed(entity)) throw conflict(meta, 'its row has a new version; to accept that, name it in refresh');
    changed.add(meta.versionProperty as string);
  }
  const lost = changed.size > 0 && unsavedIn(em, entity).find((name) => changed.has(name));
  if (lost) throw conflict(meta, `both it and its row have a new ${lost}; make that change under the lock`);
  return { entity, row, present, changed };
}

/** A version is a number or a date. */
function hasNewVersion({ versionProperty: name }: Meta, entity: Data, copy: Data): boolean {
  return name !== undefined && entity[name] !== undefined && Number(entity[name]) !== Number(copy[name]);
}

function rootOf(meta: Meta, key: string): string {
  const parent = meta.properties[key]?.embedded?.[0];
  return parent ? rootOf(meta, parent) : key;
}

function conflict({ className }: Meta, finding: string): HoldfastError {
  return new HoldfastError('HF_ETRANSACTION', `an entity ${className} was loaded before the lock, and ${finding}`);
}

/** A relation that was loaded stays loaded, if it points to another row now. */
async function apply(em: EntityManager, { entity, row, present, changed }: Renewal): Promise<void> {
  const meta = entities.metaOf(em, entity);
  const isDue = (key: string) => changed.has(rootOf(meta, key)) || meta.properties[key]?.formula;
  const dueOf = (data: Data) => Object.fromEntries(Object.entries(data).filter(([key]) => isDue(key)));
  const relations = meta.props.filter((property) => entities.isToOne(property) && changed.has(property.name));
  const loaded = relations.filter(({ name }) => {
    const target = entities.targetOf(entity[name]);
    return !target || entities.isLoaded(em, target);
  });
  entities.hydrate(em, entity, dueOf(row));
  Object.assign(em.getUnitOfWork().getOriginalEntityData(entity) as Data, dueOf(present));
  const targets = loaded.map(({ name }) => entities.targetOf(entity[name]));
  for (const target of targets) if (target) await entities.load(em, target);
}

/**
 * MikroORM forgets the filter of a collection. So a row that the collection lacks may be new, or may not have passed
 * that filter, and only the program can load the collection again.
 */
async function renewCollections(
  em: EntityManager,
  fork: EntityManager,
  { members, schema, name }: Group & { name: string },
  changed: Set<Data>,
  isNamed: IsNamed,
): Promise<void> {
  const owners = members.filter((entity) => entities.loadedCollection(entity, name));
  const copies = owners.map((owner) => entities.twinIn(fork, owner) as Data);
  if (owners.length === 0) return;
  await fork.populate(copies, [name], { ...UNCACHED, schema, refresh: true, lookup: false });
  const reloaded = owners.filter((owner, index) => {
    const collection = entities.loadedCollection(owner, name);
    const items = new Set(collection?.getItems());
    const present = entities.loadedCollection(copies[index] as Data, name)?.getItems() ?? [];
    const kept = present.filter((copy) => items.has(entities.twinIn(em, copy) as Data)).length;
    if (collection?.isPartial?.() && ![...items].some((item) => changed.has(item))) return false;
    if (!collection?.isPartial?.() && kept === present.length && kept === items.size) return false;
    entities.unload(em, owner, name);
    return !collection?.isPartial?.() && (kept === present.length || isNamed(owner));
  });
  if (reloaded.length > 0) await em.populate(reloaded, [name], { ...UNCACHED, schema });
}
