// SPDX-License-Identifier: MIT
/** Gives the entities from before a lock the values of their rows. It reads those into copies, in a fork. */
import { HoldfastError } from '../../error';
import * as entities from './entities';
import { flush } from './rollback';
import type { Data, EntityManager, Meta, Property } from './types';

/** The earlier entities of one class in one schema, for which one statement suffices. */
interface Group {
  meta: Meta;
  schema?: string;
  members: Data[];
}

interface Renewal {
  entity: Data;
  row: Data;
  copy: Data;
  /** The values of the copy, in the form of a snapshot. */
  present: Data;
  /** The properties that the row has changed. An embedded value counts as one. */
  changed: Set<string>;
}

type IsNamed = (entity: Data) => boolean;

const UNCACHED = { cache: false, connectionType: 'write' };

export async function renew(em: EntityManager, refresh: readonly object[]): Promise<void> {
  const earlier = [...em.getUnitOfWork().getIdentityMap()].filter((entity) => entities.isLoaded(em, entity));
  const isNamed = namedBy(em, refresh);
  const [fork, groups] = [em.fork({ keepTransactionContext: true }), groupsOf(em, earlier)];
  const renewals: Renewal[] = [];
  for (const group of groups) {
    const rows = await readRows(em, fork, group);
    const found = group.members.map((entity) => compare(em, fork, rows, entity, isNamed));
    await refuseHidden(fork, group, found);
    for (const renewal of found) renewals.push(renewal);
  }
  for (const renewal of renewals) await apply(em, renewal);
  await flush(em); // the unsaved changes of collections must be in the rows with which they are compared
  const changed = new Set(renewals.filter(({ changed }) => changed.size > 0).map(({ entity }) => entity));
  for (const group of groups) {
    for (const property of group.meta.props.filter(entities.isToMany)) {
      await renewCollections(em, fork, group, property, changed, isNamed);
    }
  }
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

/** Returns the rows by their copies. The driver applies no filter, so the program's own soft delete is no conflict. */
async function readRows(em: EntityManager, fork: EntityManager, group: Group): Promise<Map<Data, Data>> {
  const { meta, schema, members } = group;
  const values = members.map((entity) => em.getComparator().prepareEntity(entity));
  const [first, ...others] = meta.primaryKeys as [string, ...string[]];
  const keyOf = (value: Data) => Object.fromEntries(meta.primaryKeys.map((name) => [name, value[name]]));
  const where = others.length > 0 ? { $or: values.map(keyOf) } : { [first]: { $in: values.map((v) => v[first]) } };
  const lazy = meta.props.filter(({ name, lazy }) => lazy && members.some((entity) => entity[name] !== undefined));
  const options = { ctx: em.getTransactionContext(), em, schema, populate: lazy.map(({ name }) => ({ field: name })) };
  const rows = await em.getDriver().find(meta.className, where, options);
  const how = { merge: true, convertCustomTypes: true, schema };
  return new Map(rows.map((row) => [fork.getEntityFactory().create(meta.className, row, how), row]));
}

function compare(em: EntityManager, fork: EntityManager, rows: Map<Data, Data>, entity: Data, isNamed: IsNamed) {
  const [meta, copy] = [entities.metaOf(em, entity), entities.twinIn(fork, entity)];
  const row = copy && rows.get(copy);
  if (!row) throw conflict(meta, 'its row is gone; call em.clear() before the lock if the work does not need it');
  const snapshot = entities.snapshotOf(em, entity) as Data;
  const present = em.getComparator().prepareEntity(copy);
  // The program may have set a value that it has never loaded, as on a reference.
  const isRenewed = (key: string) => key in snapshot || (present[key] !== null && entity[key] === undefined);
  const keys = entities.differing(em, entity, present).filter((key) => key in row && isRenewed(key));
  const changed = new Set(keys.map((key) => entities.rootOf(meta, key)));
  const renewal = { entity, copy, row, present, changed };
  if (hasNewVersion(meta, entity, copy)) {
    if (!isNamed(entity)) throw conflict(meta, 'its row has a new version; to accept that, name it in refresh');
    changed.add(meta.versionProperty as string);
  }
  for (const property of meta.props.filter(({ kind, name }) => kind === '1:1' && name in row)) {
    const hasTwoSides = property.mappedBy ?? property.inversedBy;
    if (hasTwoSides && hasNewPartner(em, fork, renewal, property)) changed.add(property.name);
  }
  const unsaved = changed.size > 0 ? entities.unsavedOf(em, entity) : [];
  const lost = unsaved.map((key) => entities.rootOf(meta, key)).find((name) => changed.has(name));
  if (lost) throw conflict(meta, `both it and its row have a new ${lost}; make that change under the lock`);
  return renewal;
}

/** MikroORM would change or delete the former partner of a one-to-one relation, so only a first one is no conflict. */
function hasNewPartner(em: EntityManager, fork: EntityManager, renewal: Renewal, { name, mappedBy }: Property) {
  const { entity, copy, changed } = renewal;
  if (!mappedBy && !changed.has(name)) return false;
  const [known, inRow] = [entity, copy].map((each) => entities.targetOf(each[name]));
  if (known && inRow && entities.twinIn(fork, known) === inRow) return false;
  // The inverse side has no snapshot, so only the partners can show that the program has made the change.
  const isUnsaved = (partner?: Data) => partner && mappedBy && entities.unsavedOf(em, partner).includes(mappedBy);
  const isRivals = inRow !== undefined && !isUnsaved(entities.twinIn(em, inRow));
  if (!known) return isRivals;
  const isNew = !entities.isStored(em, known);
  if (isNew || (isUnsaved(known) && !isRivals)) return false;
  throw conflict(entities.metaOf(em, entity), `its row has another ${name}; load it under the lock`);
}

/** A find by key would still return an entity that a soft delete has hidden. */
async function refuseHidden(fork: EntityManager, { meta, schema }: Group, found: Renewal[]): Promise<void> {
  const copies = found.flatMap(({ copy, changed }) => (changed.size > 0 ? [copy] : []));
  if (copies.length === 0 || (await fork.count(meta.className, copies, { ...UNCACHED, schema })) === copies.length)
    return;
  throw conflict(meta, 'its row has changed, and a filter now hides it; load it under the lock');
}

/** A version is a number or a date. */
function hasNewVersion({ versionProperty: name }: Meta, entity: Data, copy: Data): boolean {
  return name !== undefined && entity[name] !== undefined && Number(entity[name]) !== Number(copy[name]);
}

function conflict({ className }: Meta, finding: string): HoldfastError {
  return new HoldfastError('HF_ETRANSACTION', `an entity ${className} was loaded before the lock, and ${finding}`);
}

/** A relation that was loaded stays loaded, if it points to another row now. */
async function apply(em: EntityManager, { entity, copy, row, present, changed }: Renewal): Promise<void> {
  const meta = entities.metaOf(em, entity);
  const isDue = (key: string) => changed.has(entities.rootOf(meta, key)) || meta.properties[key]?.formula;
  const dueOf = (data: Data) => Object.fromEntries(Object.entries(data).filter(([key]) => isDue(key)));
  const due = meta.props.filter(({ name }) => changed.has(name));
  const loaded = due.filter(entities.isToOne).filter(({ name }) => {
    const target = entities.targetOf(entity[name]);
    return !target || entities.isLoaded(em, target);
  });
  for (const { name, kind } of due) {
    if (kind !== 'embedded') continue; // a hydration would keep the members that its JSON has lost
    if (entity[name] && copy[name] && !Array.isArray(copy[name])) entities.replace(entity[name], copy[name]);
    else entity[name] = copy[name];
  }
  entities.hydrate(em, entity, dueOf(row));
  Object.assign(entities.snapshotOf(em, entity) as Data, dueOf(present));
  const targets = loaded.map(({ name }) => entities.targetOf(entity[name]));
  for (const target of targets) if (target) await entities.load(em, target);
}

/**
 * MikroORM forgets the filter of a collection, and often that it had one. So a row that the collection lacks may be
 * new, or may not have passed a filter. And an element that the default filters hide may have been loaded without them.
 */
async function renewCollections(
  em: EntityManager,
  fork: EntityManager,
  { meta, members, schema }: Group,
  { name, orderBy }: Property,
  changed: Set<Data>,
  isNamed: IsNamed,
): Promise<void> {
  const itemsOf = (owner: Data) => entities.elementsOf(owner, name);
  const owners = members.filter((member) => {
    const collection = entities.loadedCollection(member, name);
    if (!collection?.isPartial?.()) return collection;
    if (![member, ...itemsOf(member)].some((each) => changed.has(each))) return false;
    throw conflict(meta, `its filtered collection ${name} may be out of date; load that under the lock`);
  });
  const how = { ...UNCACHED, schema, refresh: true };
  const visible = await readElements(em, fork, owners, name, how);
  const missingOf = (owner: Data) => new Set(itemsOf(owner)).difference(new Set(visible.get(owner)));
  const doubtful = owners.filter((owner) => missingOf(owner).size > 0);
  const unfiltered = await readElements(em, fork, doubtful, name, { ...how, filters: false });
  const outdated = owners.filter((owner) => {
    const [items, present, missing] = [itemsOf(owner), visible.get(owner) ?? [], missingOf(owner)];
    const hidden = missing.intersection(new Set(unfiltered.get(owner)));
    const [lacksRow, hasLostRow] = [!new Set(present).isSubsetOf(new Set(items)), hidden.size < missing.size];
    if ((lacksRow || (hasLostRow && hidden.size > 0)) && !isNamed(owner)) {
      const remedy = 'load it under the lock, or name the entity in refresh if the collection has no filter';
      throw conflict(meta, `its collection ${name} ${lacksRow ? 'lacks' : 'has lost'} a row; ${remedy}`);
    }
    return lacksRow || hasLostRow || (orderBy && hidden.size === 0 && present.some((item, i) => item !== items[i]));
  });
  if (outdated.length > 0) await em.populate(outdated, [name], how);
}

/** Returns the present elements of each owner's collection. An element that `em` does not know is undefined. */
async function readElements(em: EntityManager, fork: EntityManager, owners: Data[], name: string, how: object) {
  const copies = owners.map((owner) => entities.twinIn(fork, owner) as Data);
  if (copies.length > 0) await fork.populate(copies, [name], { ...how, lookup: false });
  const elementsOf = (copy: Data) => entities.elementsOf(copy, name).map((each) => entities.twinIn(em, each));
  return new Map(owners.map((owner, index) => [owner, elementsOf(copies[index] as Data)]));
}
