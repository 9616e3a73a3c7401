// SPDX-License-Identifier: MIT
/** Takes the changes of failed work out of MikroORM's earlier entities. A rollback leaves them there. */
import { HoldfastError } from '../../error';
import { hasMethod, isObject, type Checkpoint } from '../session';
import { borrow } from './borrow';
import * as entities from './entities';
import type { Collection, Data, EntityManager, Property } from './types';

type Undo = () => void;

/** The entities whose relations a rollback could not restore. */
const lacking = new WeakSet<Data>();

export async function checkpoint(em: EntityManager): Promise<Checkpoint> {
  const release = await borrow(em);
  const unit = em.getUnitOfWork();
  const managed = [...unit.getIdentityMap()];
  const seen = new Set<unknown>(managed);
  const undos = managed.flatMap((entity) => (entities.isLoaded(em, entity) ? undosOf(em, entity, seen) : []));
  const undo = () => {
    unit.clear(); // of the work's new entities and pending deletions
    for (const entity of managed) unit.merge(entity, new Set([entity]));
    for (const each of undos) each();
  };
  return { undo, release };
}

export function refuseLostChanges(earlier: Data[]): void {
  const [entity] = earlier.filter((each) => lacking.delete(each));
  if (!entity) return;
  throw new HoldfastError(
    'HF_ETRANSACTION',
    `an entity ${entity.constructor.name} has a relation that a rollback could not restore; load the entity and ` +
      'change its relations inside the work',
  );
}

/** A flush replaces the snapshot, and a setter may change it, so that comes last. */
function undosOf(em: EntityManager, entity: Data, seen: Set<unknown>): Undo[] {
  const unit = em.getUnitOfWork();
  const snapshot = { ...unit.getOriginalEntityData(entity) };
  const own = entities.metaOf(em, entity).props.filter((each) => !each.embedded && (each.setter || !each.getter));
  const undos = own.map((property) =>
    entities.isToMany(property) ? ofCollection(em, entity, property) : ofValue(em, entity, property, seen),
  );
  return [...undos, () => entities.replace(unit.getOriginalEntityData(entity) ?? {}, snapshot)];
}

function ofValue(em: EntityManager, entity: Data, property: Property, seen: Set<unknown>): Undo {
  const value = entity[property.name];
  const target = entities.isToOne(property) ? entities.targetOf(value) : undefined;
  const isUnsaved = target && !entities.isStored(em, target);
  const undos = target ? [] : ofContent(value, seen);
  return () => {
    if (isUnsaved) lacking.add(entity);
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

/** An element that the work has deleted counts as new by now, so it cannot return. */
function ofCollection(em: EntityManager, entity: Data, { name }: Property): Undo {
  const isDirty = () => (entity[name] as Collection | undefined)?.isDirty();
  const [isUnsaved, items] = [isDirty(), entities.loadedCollection(entity, name)?.getItems()];
  return () => {
    const present = entities.loadedCollection(entity, name)?.getItems();
    const isSame = present?.length === items?.length && (items ?? []).every((item, i) => item === present?.[i]);
    const stored = items?.filter((item) => entities.isStored(em, item));
    if (isUnsaved || stored?.length !== items?.length) lacking.add(entity);
    if (isSame && !isDirty()) return;
    entity[name] = undefined;
    entities.hydrate(em, entity, { [name]: stored });
  };
}
