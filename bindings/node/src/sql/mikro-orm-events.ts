// SPDX-License-Identifier: MIT
/** Follows the flushes and transactions of MikroORM, on behalf of the entities that a lock has detached. */
import { warnOnce } from '../warning';
import * as detached from './mikro-orm-detached';
import type { EntityManager, UnitOfWork } from './mikro-orm-types';

interface Event {
  em: EntityManager;
  transaction: object;
}

/** The entity manager whose transactional() has made a fork. It gets the fork's entities at the end. */
interface Caller {
  unit: UnitOfWork;
  transaction?: object;
}

const wrapped = new WeakSet<object>();
/** The forks of transactional(): those that its wrapper has seen, and those that began before it. */
const followed = new WeakSet<UnitOfWork>();
const earlyForks = new WeakMap<UnitOfWork, EntityManager | undefined>();
const outdated = new WeakMap<EntityManager, object[]>();

const SUBSCRIBER = {
  beforeFlush: ({ em }: Event) => void outdated.set(em, detached.persistChanges(em)),
  onFlush({ em }: Event): void {
    detached.refuseOutdated(em.getUnitOfWork(), outdated.get(em) ?? []);
    const transaction = em.getTransactionContext();
    if (transaction) detached.warnOfOldWrites(em.getUnitOfWork(), transaction);
  },
  afterFlush({ em }: Event): void {
    detached.noteDeletions(em.getUnitOfWork());
    const transaction = em.getTransactionContext();
    if (transaction) detached.refuseChanges(transaction);
  },
  afterTransactionCommit: (event: Event) => end(event, true),
  afterTransactionRollback: (event: Event) => end(event, false),
};

/** Call this in the transaction, before its entities are detached. */
export function subscribe(em: EntityManager): void {
  const contextual = em.fork({ useContext: true });
  contextual.getEventManager().registerSubscriber(SUBSCRIBER); // unlike orm.em, a fork has that of the context
  const unit = em.getUnitOfWork();
  const request = em.config.get('context')(em.name);
  if (followed.has(unit) || request?.getUnitOfWork(false) === unit) return;
  if (contextual.getUnitOfWork() === unit) earlyForks.set(unit, request);
}

function end({ em, transaction }: Event, hasCommitted: boolean): void {
  const unit = em.getUnitOfWork();
  if (followed.has(unit) || detached.detachedIn(transaction).length === 0) return;
  detached.copyUntracked(unit, transaction);
  if (!hasCommitted) detached.abandonChanges(transaction);
  if (!earlyForks.has(unit)) detached.leaveTo(unit, detached.detachedIn(transaction));
  else if (hasCommitted) endEarlyFork(earlyForks.get(unit), detached.detachedIn(transaction));
}

function endEarlyFork(request: EntityManager | undefined, entities: object[]): void {
  request?.getEventManager().registerSubscriber(SUBSCRIBER);
  if (request) return detached.leaveTo(request.getUnitOfWork(false), entities);
  warnOnce(
    'early fork',
    "this transactional() of MikroORM began before Holdfast's first call. If it has loaded an entity before its " +
      'lock, no later flush will write that entity; use a RequestContext, or call installGuards(orm.em) at the start',
  );
}

/** A fork does not know its caller, and no event tells, so this wraps the method for all entity managers. */
export function followForks(em: EntityManager): void {
  const prototype = Object.getPrototypeOf(em) as EntityManager;
  if (wrapped.has(prototype)) return;
  wrapped.add(prototype);
  const { transactional } = prototype;
  prototype.transactional = async function (this: EntityManager, body, options) {
    const caller = callerOf(this);
    let finish: ((hasSucceeded: boolean) => void) | undefined;
    const followedBody = (fork: EntityManager) => {
      finish = follow(fork, caller, options?.clear);
      return body(fork);
    };
    let hasSucceeded = false;
    try {
      const result = await transactional.call(this, followedBody, options);
      hasSucceeded = true;
      return result;
    } finally {
      finish?.(hasSucceeded);
    }
  };
}

function callerOf(em: EntityManager): Caller | undefined {
  try {
    const caller = { unit: em.getUnitOfWork(), transaction: em.getTransactionContext() };
    em.getEventManager().registerSubscriber(SUBSCRIBER);
    return caller;
  } catch {
    return undefined; // orm.em has no context, and keeps no entities
  }
}

function follow(fork: EntityManager, caller: Caller | undefined, isEmpty?: boolean) {
  const [unit, transaction] = [fork.getUnitOfWork(), fork.getTransactionContext()];
  if (unit === caller?.unit) return undefined; // it has joined the caller's transaction
  followed.add(unit);
  if (caller && !isEmpty) detached.inherit(unit, caller.unit);
  return (hasSucceeded: boolean): void => {
    const entities = transaction ? detached.detachedIn(transaction) : [];
    if (!caller || !transaction || entities.length === 0) return;
    detached.copyUntracked(unit, transaction);
    if (!hasSucceeded) detached.abandonChanges(transaction);
    else if (caller.transaction)
      detached.watch(caller.transaction, fork.fork(), detached.missingFrom(caller.unit, entities));
    else detached.leaveTo(caller.unit, entities);
  };
}
