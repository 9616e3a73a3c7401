// SPDX-License-Identifier: MIT
/** Compares entities with their rows, which it reads into copies, and gives them the new values. */
import { conflict } from './conflict';
import * as entities from './entities';
import { UNCACHED, type Group } from './groups';
import type { ReadLatest } from './latest';
import type { Data, EntityManager, Meta, Property } from './types';

export interface Change {
  entity: Data;
  row: Data;
  copy: Data;
  /** The values of the copy, in the form of a snapshot. */
  present: Data;
  /** The properties that the row has changed. An embedded value counts as one. */
  changed: Set<string>;
  hasNewVersion: boolean;
  /** The one-to-one relations among those whose former partner MikroORM would change or delete. */
  replaced: string[];
  /** The entity has a newer value than this row. */
  isOlder?: boolean;
}

export interface Comparison {
  /** They lack each member whose row is gone, or whose row has changed so that a filter hides it. */
  changes: Change[];
  /** The members that have a newer value than the transaction's snapshot, or whose row is newer than that. */
  newer: Data[];
}

/** Without `readLatest`, the transaction's snapshot must be newer than all members. */
export async function findChanges(em: EntityManager, group: Group, readLatest?: ReadLatest): Promise<Comparison> {
  const found = await compareAll(em, group);
  const newer = readLatest ? await spareNewer(em, group, found, readLatest) : [];
  const changes = [...found.values()];
  const changed = changes.filter(({ changed }) => changed.size > 0);
  for (const change of changed) refuseConflicts(em, group.meta, change);
  const copies = changed.map(({ copy }) => copy);
  const hidden = await findHidden(group, copies);
  return { changes: changes.filter(({ copy }) => !hidden.has(copy)), newer };
}

async function compareAll(em: EntityManager, group: Group): Promise<Map<Data, Change>> {
  const rows = await readRows(em, group);
  const found = group.members.flatMap((entity) => compare(em, group, rows, entity) ?? []);
  return new Map(found.map((change) => [change.entity, change]));
}

/** Takes each value out of the changes that the latest row confirms, and returns the entities that have one. */
async function spareNewer(em: EntityManager, group: Group, found: Map<Data, Change>, readLatest: ReadLatest) {
  const members = group.members.filter((entity) => found.get(entity)?.changed.size !== 0);
  if (members.length === 0) return [];
  const latest = await readLatest({ ...group, members }, (each) => compareAll(em, each));
  return members.filter((entity) => {
    const [old, now] = [found.get(entity), latest.get(entity)];
    if (!old || !now) return now?.changed.size === 0;
    const confirmed = old.changed.difference(now.changed);
    old.changed = old.changed.difference(confirmed);
    old.hasNewVersion &&= now.hasNewVersion;
    old.isOlder = confirmed.size > 0;
    return old.isOlder;
  });
}

/** Returns the rows by their copies. The driver applies no filter, so the program's own soft delete is no conflict. */
export async function readRows(em: EntityManager, { meta, schema, members, fork }: Group): Promise<Map<Data, Data>> {
  const values = members.map((entity) => em.getComparator().prepareEntity(entity));
  const [first, ...others] = meta.primaryKeys as [string, ...string[]];
  const keyOf = (value: Data) => Object.fromEntries(meta.primaryKeys.map((name) => [name, value[name]]));
  const where = others.length > 0 ? { $or: values.map(keyOf) } : { [first]: { $in: values.map((v) => v[first]) } };
  const lazy = meta.props.filter(({ name, lazy }) => lazy && members.some((entity) => entity[name] !== undefined));
  const populate = lazy.map(({ name }) => ({ field: name }));
  const options = { ctx: fork.getTransactionContext(), em: fork, schema, populate };
  const rows = await em.getDriver().find(meta.className, where, options);
  const how = { merge: true, convertCustomTypes: true, schema };
  return new Map(rows.map((row) => [fork.getEntityFactory().create(meta.className, row, how), row]));
}

function compare(em: EntityManager, { meta, fork }: Group, rows: Map<Data, Data>, entity: Data): Change | undefined {
  const copy = entities.twinIn(fork, entity);
  const row = copy && rows.get(copy);
  if (!row) return undefined;
  const snapshot = entities.snapshotOf(em, entity) as Data;
  const present = em.getComparator().prepareEntity(copy);
  // An insert leaves an empty value out of the snapshot. The program may also have set one that it has never loaded.
  const isFilled = (key: string) => present[key] !== null && entity[key] === undefined && !isPartial(em, entity);
  const keys = entities
    .differing(em, entity, present)
    .filter((key) => key in row && (key in snapshot || isFilled(key)));
  const changed = new Set(keys.map((key) => entities.rootOf(meta, key)));
  const isNew = hasNewVersion(meta, entity, copy);
  const change: Change = { entity, copy, row, present, changed, hasNewVersion: isNew, replaced: [] };
  if (isNew) changed.add(meta.versionProperty as string);
  for (const property of meta.props.filter(({ kind, name }) => kind === '1:1' && name in row)) {
    const hasTwoSides = property.mappedBy ?? property.inversedBy;
    const partner = hasTwoSides && newPartner(em, fork, change, property);
    if (partner) changed.add(property.name);
    if (partner === 'another') change.replaced.push(property.name);
  }
  return change;
}

function refuseConflicts(em: EntityManager, meta: Meta, { entity, changed, replaced }: Change): void {
  const relation = replaced.find((name) => changed.has(name));
  if (relation) throw conflict(meta, `its row has another ${relation}`);
  const unsaved = entities.unsavedOf(em, entity);
  const lost = unsaved.map((key) => entities.rootOf(meta, key)).find((name) => changed.has(name));
  if (lost) throw conflict(meta, `both it and its row have a new ${lost}`, 'make that change under the lock');
}

/** An entity that lacks a value which each insert needs comes from a query that has chosen its fields. */
function isPartial(em: EntityManager, entity: Data): boolean {
  const snapshot = entities.snapshotOf(em, entity) as Data;
  const isMissing = ({ name }: Property) => entity[name] === undefined && !(name in snapshot);
  return em.config.get('validateRequired') && entities.metaOf(em, entity).props.filter(isMissing).some(isRequired);
}

function isRequired(property: Property): boolean {
  const { kind, embedded, lazy, formula, nullable, defaultRaw, generated, persist, hydrate, userDefined } = property;
  const isLoadedColumn = kind === 'scalar' && !(embedded || lazy || formula) && persist !== false && hydrate !== false;
  return isLoadedColumn && userDefined !== false && !(nullable || generated) && defaultRaw === undefined;
}

/** MikroORM would change or delete the former partner of a one-to-one relation, so only a first one is no conflict. */
function newPartner(em: EntityManager, fork: EntityManager, change: Change, { name, mappedBy }: Property) {
  const { entity, copy, changed } = change;
  if (!mappedBy && !changed.has(name)) return false;
  const [known, inRow] = [entity, copy].map((each) => entities.targetOf(each[name]));
  if (known && inRow && entities.twinIn(fork, known) === inRow) return false;
  // The inverse side has no snapshot, so only the partners can show that the program has made the change.
  const isUnsaved = (partner?: Data) => partner && mappedBy && entities.unsavedOf(em, partner).includes(mappedBy);
  const isRivals = inRow !== undefined && !isUnsaved(entities.twinIn(em, inRow));
  if (!known) return isRivals && 'first';
  const isNew = !entities.isStored(em, known);
  return isNew || (isUnsaved(known) && !isRivals) ? false : 'another';
}

/** A find by key would still return an entity that a soft delete has hidden. */
async function findHidden({ meta, schema, fork }: Group, copies: Data[]): Promise<Set<Data>> {
  const how = { ...UNCACHED, schema };
  if (copies.length === 0 || (await fork.count(meta.className, copies, how)) === copies.length) return new Set();
  return new Set(copies).difference(new Set(await fork.find(meta.className, copies, { ...how, populate: false })));
}

/** A version is a number or a date. */
function hasNewVersion({ versionProperty: name }: Meta, entity: Data, copy: Data): boolean {
  return name !== undefined && entity[name] !== undefined && Number(entity[name]) !== Number(copy[name]);
}

/** A relation that was loaded stays loaded, if it points to another row now. */
export async function apply(em: EntityManager, change: Change): Promise<void> {
  const { entity, copy, row, present, changed, isOlder } = change;
  const meta = entities.metaOf(em, entity);
  const hasFormula = (key: string) =>
    meta.properties[key]?.formula && (entity[key] !== undefined || !isPartial(em, entity));
  const isDue = (key: string) => changed.has(entities.rootOf(meta, key)) || (!isOlder && hasFormula(key));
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
