// SPDX-License-Identifier: MIT
/** Notes before each flush what a transaction has loaded or made since a checkpoint, because a flush hides that. */
import * as entities from './entities';
import { forgetReload } from './reloads';
import { undosOf } from './state';
import type { Data, EntityManager, Subscriber, Undo } from './types';

interface Loaded {
  /** The first known value of each key. It is undefined if the program has set a key that it had not loaded. */
  snapshot: Data;
  changedCollections: Set<string>;
}

/** The open journals of each transaction. */
const journals = new WeakMap<object, Set<Journal>>();

const WRITER: Subscriber = {
  beforeFlush({ em }) {
    for (const journal of journals.get(entities.transactionOf(em)) ?? []) journal.note(em);
  },
};

/** Its maps are weak, because a long transaction may clear its entity manager to save memory. */
export class Journal {
  readonly #loaded = new WeakMap<Data, Loaded>();
  readonly #made = new WeakMap<Data, Undo[]>();
  readonly #earlier: Set<Data>;
  /** The earlier entities that have all their values, so that the checkpoint alone can restore them. */
  readonly #complete: Set<Data>;
  readonly #open: Set<Journal>;

  constructor(em: EntityManager) {
    const earlier = entities.withNewRelatives(em);
    this.#earlier = new Set(earlier);
    this.#complete = new Set(earlier.filter((entity) => isComplete(em, entity)));
    this.#open = (journals.get(entities.transactionOf(em)) ?? new Set()).add(this);
    journals.set(entities.transactionOf(em), this.#open);
    entities.subscribe(em, WRITER);
  }

  close(): void {
    this.#open.delete(this);
  }

  note(em: EntityManager): void {
    const all = entities.withNewRelatives(em);
    let seen: Set<unknown> | undefined;
    for (const entity of all.filter((each) => !this.#complete.has(each) && !this.#made.has(each))) {
      if (entities.isStored(em, entity)) this.#noteStored(em, entity);
      else this.#made.set(entity, this.#earlier.has(entity) ? [] : undosOf(em, entity, (seen ??= new Set(all))));
    }
  }

  #noteStored(em: EntityManager, entity: Data): void {
    const loaded = this.#loaded.get(entity) ?? { snapshot: {}, changedCollections: new Set<string>() };
    const snapshot = entities.snapshotOf(em, entity);
    for (const key in snapshot) if (!(key in loaded.snapshot)) loaded.snapshot[key] = snapshot[key];
    for (const { name } of this.#earlier.has(entity) ? entities.metaOf(em, entity).props : []) {
      if (!(name in loaded.snapshot) && entity[name] !== undefined) loaded.snapshot[name] = undefined;
    }
    for (const { name } of entities.dirtyCollectionsOf(em, entity)) loaded.changedCollections.add(name);
    this.#loaded.set(entity, loaded);
  }

  /** The loaded entities stay, because the program may go on with them. It may also persist a made one again. */
  undo(em: EntityManager, undoEarlier: Undo): void {
    const unit = em.getUnitOfWork();
    this.note(em);
    const all = [...unit.getIdentityMap()];
    const later = all.filter((entity) => !this.#earlier.has(entity));
    all.forEach(forgetReload);
    for (const entity of all) this.#restore(em, entity);
    undoEarlier();
    for (const entity of later) if (this.#made.has(entity)) unit.unsetIdentity(entity);
    for (const entity of later) if (!this.#made.has(entity)) entities.manage(unit, entity);
  }

  #restore(em: EntityManager, entity: Data): void {
    for (const undo of this.#made.get(entity) ?? []) undo();
    const loaded = this.#loaded.get(entity);
    if (!loaded) return;
    if (!this.#earlier.has(entity)) {
      entities.revert(em, entity, loaded.snapshot);
      for (const name of loaded.changedCollections) entities.resetCollection(em, entity, name);
    }
    const known = Object.entries(loaded.snapshot).filter(([, value]) => value !== undefined);
    entities.replace(entities.snapshotOf(em, entity) ?? {}, Object.fromEntries(known));
  }
}

function isComplete(em: EntityManager, entity: Data): boolean {
  const { props } = entities.metaOf(em, entity);
  return entities.isLoaded(em, entity) && props.every(({ name, embedded }) => embedded || entity[name] !== undefined);
}
