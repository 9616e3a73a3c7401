// SPDX-License-Identifier: MIT
/**
 * Takes an entity whose row is gone out of the identity maps, so that no query finds it. The program may still hold
 * the object, so each use of its values fails.
 */
import type { HoldfastError } from '../../error';
import type { Owners } from './borrow';
import { conflict } from './conflict';
import * as entities from './entities';
import type { Data, EntityManager, Meta } from './types';

/** The former own properties of each such entity. */
const hidden = new WeakMap<object, Map<string, PropertyDescriptor | undefined>>();

export function rowIsGone(meta: Meta): HoldfastError {
  return conflict(meta, 'its row is gone, or a filter now hides it', 'find it again under the lock');
}

export function isGone(entity: object): boolean {
  return hidden.has(entity);
}

/** It refuses if another entity still refers to one of them, because each flush would read that one. */
export function dropAll(em: EntityManager, owners: Owners): void {
  if (owners.size === 0) return;
  const others = entities.withNewRelatives(em).filter((entity) => !owners.has(entity));
  const needed = others.flatMap((entity) => entities.relativesOf(em, entity)).find((each) => owners.has(each));
  if (needed) throw rowIsGone(entities.metaOf(em, needed));
  for (const entity of owners.keys()) hidden.set(entity, propertiesOf(entities.metaOf(em, entity), entity));
  for (const [entity, owner] of owners) {
    for (const unit of new Set([em.getUnitOfWork(), owner.getUnitOfWork(false)])) unit.unsetIdentity(entity);
  }
  for (const entity of owners.keys()) hide(entities.metaOf(em, entity), entity);
}

/** Follows a rollback, which may have brought the row back. */
export function revive(entity: Data): void {
  for (const [name, property] of hidden.get(entity) ?? []) {
    if (property) Object.defineProperty(entity, name, property);
    else delete entity[name];
  }
  hidden.delete(entity);
}

function propertiesOf({ props, primaryKeys }: Meta, entity: Data): Map<string, PropertyDescriptor | undefined> {
  const names = props.filter(({ name, embedded }) => !embedded && !primaryKeys.includes(name)).map(({ name }) => name);
  return new Map(names.map((name) => [name, Object.getOwnPropertyDescriptor(entity, name)]));
}

function hide(meta: Meta, entity: Data): void {
  const refuse = () => {
    throw rowIsGone(meta);
  };
  for (const name of hidden.get(entity)?.keys() ?? []) {
    Object.defineProperty(entity, name, { get: refuse, set: refuse, enumerable: true, configurable: true });
  }
}
