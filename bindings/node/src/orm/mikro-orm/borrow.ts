// SPDX-License-Identifier: MIT
/**
 * An entity reports the changes of its relations to its owner, which is the entity manager that has loaded it. The
 * owner would write them outside the transaction, even after a rollback. So the transaction borrows the entities.
 */
import { HoldfastError } from '../../error';
import * as entities from './entities';
import { TemporarySetting } from './settings';
import type { Data, EntityManager, UnitOfWork } from './types';

const UNFILTERED = 'MikroORM has not applied a global filter to init(); use a RequestContext, or MikroORM 6 or 7';

export type Owners = Map<Data, EntityManager>;

interface Loan {
  owner: EntityManager;
  /** Transactions can be nested or run side by side. */
  borrowers: UnitOfWork[];
}

const loans = new WeakMap<Data, Loan>();

/** Returns the function that gives the entities back. */
export function borrow(em: EntityManager, owners: Owners): () => void {
  const borrowed = [...owners].filter(([, owner]) => owner.getUnitOfWork(false) !== em.getUnitOfWork());
  if (borrowed.length === 0) return () => {};
  const borrower = borrowerFor(em);
  const othersOf = (entity: Data) => loans.get(entity)?.borrowers.filter((each) => each !== borrower) ?? [];
  for (const [entity, owner] of borrowed) setLoan(entity, { owner, borrowers: [...othersOf(entity), borrower] });
  return () => {
    for (const [entity, owner] of borrowed) setLoan(entity, { owner, borrowers: othersOf(entity) });
  };
}

/** It is undefined unless the entity is borrowed. */
export function ownerOf(entity: Data): EntityManager | undefined {
  return loans.get(entity)?.owner;
}

/** The fork passes each change on to the innermost transactional(), so a savepoint's rollback discards its changes. */
function borrowerFor(em: EntityManager): UnitOfWork {
  const forwarder = em.fork({ useContext: true });
  return forwarder.getUnitOfWork() === em.getUnitOfWork() ? forwarder.getUnitOfWork(false) : em.getUnitOfWork();
}

function setLoan(entity: Data, loan: Loan): void {
  if (loan.borrowers.length > 0) loans.set(entity, loan);
  else loans.delete(entity);
  entities.manage(loan.borrowers.at(-1) ?? loan.owner.getUnitOfWork(false), entity);
}

export function ownersIn(em: EntityManager): Promise<Owners> {
  const isOwned = (entity: Data) => entities.isManaged(entity) && entities.isStored(em, entity);
  return ownersOf(em, [...em.getUnitOfWork().getIdentityMap()].filter(isOwned));
}

/**
 * The entity manager of a RequestContext cannot be asked, because it passes each query on to the transaction. It has
 * its entities in its identity map, as has each owner that is outside a transaction.
 */
export async function ownersOf(em: EntityManager, owned: Data[]): Promise<Owners> {
  const [owners, listed]: Owners[] = [new Map(), new Map()];
  const list = (owner: EntityManager) => {
    for (const entity of owner.getUnitOfWork(false).getIdentityMap())
      if (!listed.has(entity)) listed.set(entity, owner);
  };
  const request = em.config.get('context')(em.name);
  if (request && owned.length > 0) list(request);
  for (const entity of owned) {
    const known = ownerOf(entity) ?? listed.get(entity);
    const owner = known ?? (await ASKING.during(em.config, () => askForOwner(entity)));
    if (!known && !owner.getTransactionContext()) list(owner);
    owners.set(entity, owner);
  }
  return owners;
}

/** This filter is off unless a query names it. It then stops that query, which so sends nothing. */
const OWNER_FILTER = {
  default: false,
  cond(_arguments: object, _type: string, em: EntityManager): never {
    throw new Answer(em);
  },
};

/** It comes first, because the program's own filters may fail for want of arguments. */
const ASKING = new TemporarySetting('filters', (own) => ({ holdfastOwner: OWNER_FILTER, ...own }));

/** It is no `Error`, whose stack trace would cost more than the question. */
class Answer {
  constructor(readonly owner: EntityManager) {}
}

/** MikroORM tells an entity's owner only to the filters of a query that the entity starts. */
async function askForOwner(entity: Data): Promise<EntityManager> {
  try {
    await entities.reload(entity, { filters: { holdfastOwner: {} }, flushMode: 'commit', disableIdentityMap: false });
  } catch (answer) {
    if (answer instanceof Answer) return answer.owner;
    throw answer;
  }
  throw new HoldfastError('HF_EUNSUPPORTED', UNFILTERED);
}
