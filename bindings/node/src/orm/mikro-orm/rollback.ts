// SPDX-License-Identifier: MIT
/**
 * Watches the program's own transaction from Holdfast's first flush in it, and undoes its changes of entities at a
 * rollback. Otherwise MikroORM would count the flushed ones as saved, and the next lock would flush the others.
 */
import { borrow, ownersIn, type Owners } from './borrow';
import { remember } from './checkpoint';
import { subscribe, transactionOf } from './entities';
import { Journal } from './journal';
import type { EntityManager, Subscriber, Undo } from './types';

interface Watch {
  owners: Owners;
  journal: Journal;
  undo: Undo;
  /** It leaves the earlier changes as saved. That is their state without Holdfast, if the program flushes too. */
  undoAfterFlush: Undo;
  cancelOrphans: Undo;
  hasWritten?: boolean;
}

/** The value is undefined if a call's own checkpoint covers the transaction. */
const watches = new WeakMap<object, Watch | undefined>();

const WATCHER: Subscriber = {
  afterFlush({ em, uow }) {
    const watch = watches.get(transactionOf(em));
    if (!watch) return;
    watch.undo = watch.undoAfterFlush;
    watch.hasWritten ||= uow.getChangeSets().length + uow.getCollectionUpdates().length > 0;
  },
  afterTransactionRollback({ em, transaction }) {
    const watch = watches.get(transaction);
    if (!watch) return;
    const giveBack = borrow(em, watch.owners);
    watch.cancelOrphans();
    watch.journal.undo(em, watch.undo);
    giveBack();
  },
};

export async function flush(em: EntityManager): Promise<void> {
  const isFirst = !watches.has(transactionOf(em));
  const watch = isFirst ? await startWatch(em) : watches.get(transactionOf(em));
  if (!watch) return em.flush();
  const { undo } = watch;
  await em.flush();
  watch.undo = undo;
  if (isFirst && watch.hasWritten) watch.undoAfterFlush = await remember(em);
}

export function leaveToCaller(em: EntityManager): void {
  if (!watches.has(transactionOf(em))) watches.set(transactionOf(em), undefined);
}

async function startWatch(em: EntityManager): Promise<Watch> {
  const [undo, owners, journal] = [await remember(em), await ownersIn(em), new Journal(em)];
  const watch = { owners, journal, undo, undoAfterFlush: undo, cancelOrphans: rememberOrphans(owners) };
  watches.set(transactionOf(em), watch);
  subscribe(em, WATCHER);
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
