// SPDX-License-Identifier: MIT
/**
 * Watches the program's own transaction from Holdfast's first flush in it, and undoes its changes of entities at a
 * rollback. Otherwise MikroORM would count the flushed ones as saved, and the next lock would flush the others.
 */
import { borrow, ownersIn, type Owners } from './borrow';
import { remember, type Undo } from './checkpoint';
import * as entities from './entities';
import type { Data, EntityManager, Subscriber } from './types';

interface Watch {
  owners: Owners;
  undo: Undo;
  /** It leaves the earlier changes as saved. That is their state without Holdfast, if the program flushes too. */
  undoAfterFlush: Undo;
  cancelOrphans: Undo;
  /** The value is undefined unless the transaction has loaded the entity. The program may clear it, so it is weak. */
  seen: WeakMap<Data, Loaded | undefined>;
}

interface Loaded {
  snapshot: Data;
  changedCollections: Set<string>;
}

/** The value is undefined if a call's own checkpoint covers the transaction. */
const watches = new WeakMap<object, Watch | undefined>();

const WATCHER: Subscriber = {
  beforeFlush({ em }) {
    const watch = watches.get(transactionOf(em));
    if (watch) noteLoaded(em, watch);
  },
  afterFlush({ em }) {
    const watch = watches.get(transactionOf(em));
    if (watch) watch.undo = watch.undoAfterFlush;
  },
  afterTransactionRollback({ em, transaction }) {
    const watch = watches.get(transaction);
    if (watch) undoAll(em, watch);
  },
};

export async function flush(em: EntityManager): Promise<void> {
  const isFirst = !watches.has(transactionOf(em));
  const watch = isFirst ? await startWatch(em) : watches.get(transactionOf(em));
  if (!watch) return em.flush();
  const { undo } = watch;
  await em.flush();
  watch.undo = undo;
  if (isFirst) watch.undoAfterFlush = await remember(em);
}

export function leaveToCaller(em: EntityManager): void {
  if (!watches.has(transactionOf(em))) watches.set(transactionOf(em), undefined);
}

function transactionOf(em: EntityManager): object {
  return em.getTransactionContext() ?? {};
}

async function startWatch(em: EntityManager): Promise<Watch> {
  const [undo, owners] = [await remember(em), await ownersIn(em)];
  const seen = new WeakMap([...em.getUnitOfWork().getIdentityMap()].map((entity) => [entity, undefined]));
  const watch = { owners, undo, undoAfterFlush: undo, cancelOrphans: rememberOrphans(owners), seen };
  watches.set(transactionOf(em), watch);
  // The global entity manager has another event manager than the transaction, which a fork shares.
  em.fork({}).getEventManager().registerSubscriber(WATCHER);
  return watch;
}

/** The entities are borrowed only for the undo, so they report the transaction's orphans to their owners. */
function rememberOrphans(owners: Owners): Undo {
  const stacks = [...new Set(owners.values())].map((owner) => owner.getUnitOfWork(false).getOrphanRemoveStack());
  const earlier = new Set(stacks.flatMap((stack) => [...stack]));
  return () => {
    for (const stack of stacks) for (const orphan of stack.difference(earlier)) stack.delete(orphan);
  };
}

/** It runs before each flush, which would replace the snapshots. */
function noteLoaded(em: EntityManager, { seen }: Watch): void {
  for (const entity of entities.withNewRelatives(em).filter(entities.isInitialized)) {
    if (!seen.has(entity)) {
      const snapshot = em.getUnitOfWork().getOriginalEntityData(entity);
      seen.set(entity, snapshot && { snapshot: { ...snapshot }, changedCollections: new Set() });
    }
    for (const { name } of entities.dirtyCollectionsOf(em, entity)) seen.get(entity)?.changedCollections.add(name);
  }
}

/** After `em.begin()`, the program goes on with the entities that the transaction has loaded, so those stay. */
function undoAll(em: EntityManager, watch: Watch): void {
  const unit = em.getUnitOfWork();
  noteLoaded(em, watch);
  const kept = [...unit.getIdentityMap()].filter((entity) => watch.seen.get(entity) ?? !entities.isInitialized(entity));
  const release = borrow(em, watch.owners);
  for (const entity of kept) undoLoaded(em, entity, watch.seen.get(entity));
  watch.cancelOrphans();
  watch.undo();
  for (const entity of kept) unit.merge(entity, new Set([entity]));
  release();
}

function undoLoaded(em: EntityManager, entity: Data, loaded?: Loaded): void {
  if (!loaded) return;
  entities.revert(em, entity, loaded.snapshot);
  entities.replace(em.getUnitOfWork().getOriginalEntityData(entity) ?? {}, loaded.snapshot);
  for (const name of loaded.changedCollections) entities.resetCollection(em, entity, name);
}
