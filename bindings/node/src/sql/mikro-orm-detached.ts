// SPDX-License-Identifier: MIT
/**
 * The entities that a lock has detached from MikroORM's identity map. A flush would skip their changes.
 *
 * In the lock's transaction, such a change is refused, because it may rest on an old row. Afterwards it is written, as
 * without the lock. The entities never return to the map, because programs rely on a later find to read the row again.
 */
import { HoldfastError } from '../error';
import { warnOnce } from '../warning';
import type { Change, EntityManager, UnitOfWork } from './mikro-orm-types';

/** Each flush compares all entities of ended transactions, so a batch with one entity manager needs a limit. */
const LEFT_MAX = 100;

/** For each transaction, the forks that still have the entities which were detached. */
const watchers = new WeakMap<object, EntityManager[]>();
/** For each unit of work, the detached entities of its ended transactions. */
const left = new WeakMap<UnitOfWork, Set<object>>();
/** The entities that were deleted, or whose changes were rolled back or refused. */
const abandoned = new WeakSet<object>();

export function detachAll(em: EntityManager, transaction: object): void {
  const earlier = left.get(em.getUnitOfWork()) ?? new Set();
  if (earlier.size > LEFT_MAX) forget(earlier);
  for (const entity of em.getUnitOfWork().getIdentityMap()) abandoned.delete(entity);
  watch(transaction, em.fork({ clear: false }), [...earlier]);
  em.clear(); // it also drops the earlier entities, until this transaction has ended
}

function forget(entities: Set<object>): void {
  entities.clear();
  warnOnce(
    'detached entities',
    `earlier locks have detached more than ${LEFT_MAX} entities from one entity manager of MikroORM, and a flush ` +
      'will no longer write their changes; load an entity again before you change it, or fork for each transaction',
  );
}

export function watch(transaction: object, fork: EntityManager, entities: object[]): void {
  fork.persist(entities);
  watchers.set(transaction, [...(watchers.get(transaction) ?? []), fork]);
}

export function detachedIn(transaction: object): object[] {
  const units = (watchers.get(transaction) ?? []).map((fork) => fork.getUnitOfWork());
  const entities = new Set(units.flatMap((unit) => [...unit.getIdentityMap(), ...unit.getPersistStack()]));
  return [...entities].filter((entity) => !abandoned.has(entity));
}

function changesIn(fork: EntityManager): Change[] {
  const unit = fork.getUnitOfWork();
  unit.computeChangeSets();
  const owners = unit.getCollectionUpdates().filter((collection) => collection.property.owner);
  const changes = [...unit.getChangeSets(), ...owners.map(({ owner }) => ({ entity: owner, type: '', payload: {} }))];
  return changes.filter(({ entity }) => !abandoned.has(entity));
}

export function noteDeletions(unit: UnitOfWork): void {
  for (const { entity, type } of unit.getChangeSets()) if (type.startsWith('delete')) abandoned.add(entity);
}

// In the lock's transaction

export function refuseChanges(transaction: object): void {
  const [change] = (watchers.get(transaction) ?? []).flatMap(changesIn);
  if (!change) return;
  throw new HoldfastError(
    'HF_ETRANSACTION',
    `an entity ${change.entity.constructor.name} that was loaded before the work has changes, which this transaction ` +
      'would not write; load it again inside the work, or flush before the call',
  );
}

/** persist() makes a flush write a detached entity. That may be right, if the lock is for other rows. */
export function warnOfOldWrites(unit: UnitOfWork, transaction: object): void {
  const updated = unit.getChangeSets().filter(({ type }) => type.startsWith('update'));
  const entities = new Set(updated.length > 0 ? detachedIn(transaction) : []);
  const name = updated.find(({ entity }) => entities.has(entity))?.entity.constructor.name;
  if (name === undefined) return;
  warnOnce(
    `old ${name}`,
    `an entity ${name} that was loaded before a lock is written under it, so an update of the last holder can be ` +
      'lost; load it again inside the work',
  );
}

/** No later flush may write what the transaction has failed to. */
export function abandonChanges(transaction: object): void {
  try {
    for (const { entity } of (watchers.get(transaction) ?? []).flatMap(changesIn)) abandoned.add(entity);
  } catch {
    watchers.delete(transaction); // an entity has an invalid value, which must not hide the rollback's own error
  }
}

/**
 * If a row was loaded again, transactional() gives the new entity's snapshot to the caller's older one, but only the
 * values of the properties that it tracks. The next flush would take any other for a change, and write the old value.
 */
export function copyUntracked(unit: UnitOfWork, transaction: object): void {
  const bySnapshot = new Map([...unit.getIdentityMap()].map((entity) => [unit.getOriginalEntityData(entity), entity]));
  for (const older of detachedIn(transaction)) {
    const snapshot = unit.getOriginalEntityData(older);
    const newer = snapshot && bySnapshot.get(snapshot);
    if (!newer) continue;
    for (const [name, { writable }] of Object.entries(Object.getOwnPropertyDescriptors(older))) {
      if (writable && name in snapshot) Reflect.set(older, name, Reflect.get(newer, name));
    }
  }
}

// After the lock's transaction

export function missingFrom(unit: UnitOfWork, entities: object[]): object[] {
  const managed = new Set(unit.getIdentityMap());
  return entities.filter((entity) => !managed.has(entity));
}

/** Makes the flushes of this unit write the changes of these entities. */
export function leaveTo(unit: UnitOfWork, entities: object[]): void {
  for (const entity of missingFrom(unit, entities)) {
    leftOf(unit).add(entity);
    if (!unit.getOriginalEntityData(entity) || unit.tryGetById(entity.constructor, entity)) continue;
    unit.merge(entity, new Set([entity])); // its relations must not load through the ended transaction
    unit.getIdentityMap().delete(entity);
  }
}

/** The program's own clear() means that it wants no earlier entity written. */
function leftOf(unit: UnitOfWork, entities = new Set<object>()): Set<object> {
  if (left.has(unit)) return left.get(unit) as Set<object>;
  left.set(unit, entities);
  unit.clear = () => {
    left.delete(unit);
    Reflect.deleteProperty(unit, 'clear');
    unit.clear();
  };
  return entities;
}

export function inherit(unit: UnitOfWork, parent: UnitOfWork): void {
  if (left.has(parent)) leftOf(unit, left.get(parent));
}

/** Adds the changed entities to the flush that is beginning. It returns those that are outdated instead. */
export function persistChanges(em: EntityManager): object[] {
  const unit = em.getUnitOfWork();
  const entities = left.get(unit);
  if (!entities?.size) return [];
  const known = [...entities].filter((entity) => !abandoned.has(entity) && !unit.getRemoveStack().has(entity));
  const fork = em.fork();
  fork.persist(known);
  const changes = changesIn(fork).filter(({ entity, type }) => type === 'create' || known.includes(entity));
  const others = changes.length > 0 ? [...known, ...unit.getIdentityMap()] : [];
  const outdated = changes.filter((change) => isOutdated(em, change, others)).map(({ entity }) => entity);
  em.persist(changes.map(({ entity }) => entity).filter((entity) => !outdated.includes(entity)));
  return outdated;
}

/** Whether another entity has loaded the changed properties of the same row. */
function isOutdated(em: EntityManager, { entity, type, payload }: Change, others: object[]): boolean {
  if (type === 'create') return false;
  const probe = em.fork().getUnitOfWork();
  probe.getIdentityMap().store(entity);
  return others.some((other) => {
    const loaded = other !== entity && probe.getOriginalEntityData(other);
    if (!loaded || !Object.keys(payload).some((name) => name in loaded)) return false;
    return probe.tryGetById(other.constructor, other) === entity;
  });
}

/** The program may have persisted an outdated entity itself, which the flush then writes as it always has. */
export function refuseOutdated(unit: UnitOfWork, outdated: object[]): void {
  const written = new Set(unit.getChangeSets().map(({ entity }) => entity));
  const entity = outdated.find((each) => !written.has(each));
  if (!entity) return;
  abandoned.add(entity);
  throw new HoldfastError(
    'HF_ETRANSACTION',
    `an entity ${entity.constructor.name} that was loaded before a lock has changes, but its row was loaded again ` +
      'since, so they could overwrite newer values; change the entity that a new find returns',
  );
}
