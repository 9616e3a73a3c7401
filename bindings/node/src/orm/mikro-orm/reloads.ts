// SPDX-License-Identifier: MIT
/** Remembers when an entity was last found equal to its row, so that a batch of locks need not read it again. */
import type { Horizon } from '../orm';
import * as entities from './entities';
import type { Data, EntityManager } from './types';

/** It is far below the age at which a holder's row is pruned. */
const AGE_MAX = 3_600_000;

interface LastReload {
  horizon: Horizon;
  /** By the wall clock, which also counts a suspend. */
  at: number;
  state: unknown[];
}

const reloads = new WeakMap<Data, LastReload>();

/** Precedes the flush. The returned function must follow once the entities' collections have been compared too. */
export function prepareNote(em: EntityManager, unchanged: Data[], horizon: Horizon): () => void {
  const [at, states] = [Date.now(), unchanged.map((entity) => stateOf(em, entity))];
  return () => unchanged.forEach((entity, index) => reloads.set(entity, { horizon, at, state: states[index] }));
}

export function forgetReload(entity: Data): void {
  reloads.delete(entity);
}

/** It leaves out an entity that has been flushed since, because a rollback may have undone that unseen. */
export function horizonsOf(em: EntityManager, all: Data[]): Map<Data, Horizon> {
  const [horizons, oldest] = [new Map<Data, Horizon>(), Date.now() - AGE_MAX];
  for (const entity of all) {
    const last = reloads.get(entity);
    if (last && last.at > oldest && isEqual(last.state, stateOf(em, entity))) horizons.set(entity, last.horizon);
  }
  return horizons;
}

function isEqual(one: unknown[], other: unknown[]): boolean {
  return one.length === other.length && one.every((value, index) => value === other[index]);
}

function stateOf(em: EntityManager, entity: Data): unknown[] {
  return Object.values(entities.snapshotOf(em, entity) ?? {}).concat(entities.relativesOf(em, entity));
}
