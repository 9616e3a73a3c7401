// SPDX-License-Identifier: MIT
/** Takes the changes of failed work out of MikroORM's earlier entities. A rollback leaves them there. */
import { HoldfastError } from '../../error';
import { hasMethod, isObject } from '../session';
import * as entities from './entities';
import type { Data, EntityManager, Property } from './types';

type Undo = () => void;

/** The entities whose unsaved relations have gone with a rollback. */
const lacking = new WeakSet<Data>();

export function checkpoint(em: EntityManager): Undo {
  const unit = em.getUnitOfWork();
  const managed = [...unit.getIdentityMap()];
  const seen = new Set<unknown>(managed);
  const undos = managed.flatMap((entity) => (entities.isLoaded(em, entity) ? undosOf(em, entity, seen) : []));
  return () => {
    unit.clear(); // of the work's new entities and pending deletions
    for (const entity of managed) unit.merge(entity, new Set([entity]));
    for (const undo of undos) undo();
  };
}

export function refuseLostChanges(earlier: Data[]): void {
  const [entity] = earlier.filter((each) => lacking.delete(each));
  if (!entity) return;
  throw new HoldfastError(
    'HF_ETRANSACTION',
    `an entity ${entity.constructor.name} had an unsaved change of a relation, which a rollback has dropped; make ` +
      'that change inside the work, or flush before the call',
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
  return [...undos, () => replace(unit.getOriginalEntityData(entity) as Data, snapshot)];
}

function ofValue(em: EntityManager, entity: Data, property: Property, seen: Set<unknown>): Undo {
  const value = entity[property.name];
  const target = entities.isToOne(property) ? entities.targetOf(value) : undefined;
  const isUnsaved = target && !em.getUnitOfWork().getOriginalEntityData(target) && entities.isInitialized(target);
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
  return [() => replace(value, Array.isArray(value) ? { ...content, length } : content), ...inner];
}

/** Its new elements may count as stored by now, so a collection that has changed must be loaded again. */
function ofCollection(em: EntityManager, entity: Data, { name }: Property): Undo {
  const collection = entity[name] as { isDirty(): boolean } | undefined;
  const isUnsaved = collection?.isDirty();
  const items = entities.loadedCollection(entity, name)?.getItems();
  return () => {
    const present = entities.loadedCollection(entity, name)?.getItems();
    const isSame = present?.length === items?.length && (items ?? []).every((item, i) => item === present?.[i]);
    if (isUnsaved) lacking.add(entity);
    if (!isSame || (entity[name] as typeof collection)?.isDirty()) entities.unload(em, entity, name);
  };
}

/** A frozen value refuses each change, and has had none. */
function replace(target: object, content: object): void {
  for (const key of Object.keys(target)) if (!(key in content)) Reflect.deleteProperty(target, key);
  for (const [key, value] of Object.entries(content)) Reflect.set(target, key, value);
}
