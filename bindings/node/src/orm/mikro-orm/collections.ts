// SPDX-License-Identifier: MIT
/** Compares loaded collections with their rows. */
import { conflict } from './conflict';
import * as entities from './entities';
import { UNCACHED, type Group } from './groups';
import type { ReadLatest } from './latest';
import { readRows } from './rows';
import type { Data, EntityManager, Property } from './types';

export interface Findings {
  /** The entities whose rows have changed or are gone. */
  changed: Set<Data>;
  isNamed(entity: Data): boolean;
  readLatest?: ReadLatest;
}

/** How a collection differs from its rows. */
interface Difference {
  lacksRow: boolean;
  hasLostRow: boolean;
  /** It has an element that the default filters hide. */
  hasHidden: boolean;
}

/**
 * Returns the members whose collection must be loaded again.
 *
 * MikroORM forgets the filter of a collection, and often that it had one. So a row that the collection lacks may be
 * new, or may not have passed a filter. And an element that the default filters hide may have been loaded without them.
 */
export async function findOutdated(
  em: EntityManager,
  group: Group,
  property: Property,
  { changed, isNamed, readLatest }: Findings,
): Promise<Data[]> {
  const [{ meta }, { name }] = [group, property];
  const members = group.members.filter((member) => {
    const collection = entities.loadedCollection(member, name);
    if (!collection?.isPartial?.()) return collection;
    if (![member, ...entities.elementsOf(member, name)].some((each) => changed.has(each))) return false;
    throw conflict(meta, `its filtered collection ${name} may be out of date`, 'load that under the lock');
  });
  const differences = await compareAll(em, { ...group, members }, property);
  if (readLatest && differences.size > 0) {
    const doubtful = { ...group, members: [...differences.keys()] };
    for (const owner of await readLatest(doubtful, (each) => findEqual(em, each, property))) differences.delete(owner);
  }
  for (const [owner, { lacksRow, hasLostRow, hasHidden }] of differences) {
    if (isNamed(owner) || !(lacksRow || (hasLostRow && hasHidden))) continue;
    const remedy = 'load it under the lock, or name the entity in refresh if the collection has no filter';
    throw conflict(meta, `its collection ${name} ${lacksRow ? 'lacks' : 'has lost'} a row`, remedy);
  }
  return [...differences.keys()];
}

async function findEqual(em: EntityManager, group: Group, property: Property): Promise<Data[]> {
  await readRows(em, group);
  const members = group.members.filter((owner) => entities.twinIn(group.fork, owner));
  const differences = await compareAll(em, { ...group, members }, property);
  return members.filter((owner) => !differences.has(owner));
}

/** The group's fork must have the copies of its members. */
async function compareAll(em: EntityManager, group: Group, { name, orderBy }: Property) {
  const { members: owners, schema, fork } = group;
  const itemsOf = (owner: Data) => entities.elementsOf(owner, name);
  const how = { ...UNCACHED, schema, refresh: true };
  const visible = await readElements(em, fork, owners, name, how);
  const missingOf = (owner: Data) => new Set(itemsOf(owner)).difference(new Set(visible.get(owner)));
  const doubtful = owners.filter((owner) => missingOf(owner).size > 0);
  const unfiltered = await readElements(em, fork, doubtful, name, { ...how, filters: false });
  const differences = new Map<Data, Difference>();
  for (const owner of owners) {
    const [items, present, missing] = [itemsOf(owner), visible.get(owner) ?? [], missingOf(owner)];
    const hidden = missing.intersection(new Set(unfiltered.get(owner)));
    const [lacksRow, hasLostRow] = [!new Set(present).isSubsetOf(new Set(items)), hidden.size < missing.size];
    const hasHidden = hidden.size > 0;
    const hasNewOrder = orderBy && !hasHidden && present.some((item, i) => item !== items[i]);
    if (lacksRow || hasLostRow || hasNewOrder) differences.set(owner, { lacksRow, hasLostRow, hasHidden });
  }
  return differences;
}

export async function loadAgain(em: EntityManager, owners: Data[], { name }: Property): Promise<void> {
  await em.populate(owners, [name], { ...UNCACHED, schema: entities.schemaToLoad(em, owners[0]), refresh: true });
}

/** Returns the present elements of each owner's collection. An element that `em` does not know is undefined. */
async function readElements(em: EntityManager, fork: EntityManager, owners: Data[], name: string, how: object) {
  const copies = owners.map((owner) => entities.twinIn(fork, owner) as Data);
  if (copies.length > 0) await fork.populate(copies, [name], { ...how, lookup: false });
  const elementsOf = (copy: Data) => entities.elementsOf(copy, name).map((each) => entities.twinIn(em, each));
  return new Map(owners.map((owner, index) => [owner, elementsOf(copies[index] as Data)]));
}
