// SPDX-License-Identifier: MIT
/**
 * An entity reports the changes of its relations to its owner, which is the entity manager that has loaded it. The
 * owner would write them outside the transaction, even after a rollback. So the transaction borrows the entities.
 */
import { HoldfastError } from '../../error';
import * as entities from './entities';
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

/** The entity manager of a RequestContext cannot be asked, because it passes each query on to the transaction. */
export async function ownersIn(em: EntityManager): Promise<Owners> {
  const request = em.config.get('context')(em.name);
  const ofRequest = new Set(request?.getUnitOfWork(false).getIdentityMap());
  const owners: Owners = new Map();
  for (const entity of [...em.getUnitOfWork().getIdentityMap()]) {
    if (!entities.isManaged(entity) || !entities.isStored(em, entity)) continue;
    const known = ownerOf(entity) ?? (ofRequest.has(entity) ? request : undefined);
    owners.set(entity, known ?? (await askForOwner(em, entity)));
  }
  return owners;
}

/** This filter is off unless a query names it. That query then never continues, so it sends nothing. */
const OWNER_FILTER = {
  default: false,
  cond: (args: { tell(em: EntityManager): void }, _type: string, em: EntityManager) =>
    new Promise<never>(() => args.tell(em)),
};

/** MikroORM tells an entity's owner only to the filters of a query that the entity starts. */
async function askForOwner(em: EntityManager, entity: Data): Promise<EntityManager> {
  const filters = em.config.get('filters');
  // It comes first, because the program's own filters may fail for want of arguments.
  if (!filters.holdfastOwner) em.config.set('filters', { holdfastOwner: OWNER_FILTER, ...filters });
  const { promise, resolve: tell, reject } = Promise.withResolvers<EntityManager>();
  const options = { filters: { holdfastOwner: { tell } }, flushMode: 'commit', disableIdentityMap: false };
  entities.reload(entity, options).then(() => reject(new HoldfastError('HF_EUNSUPPORTED', UNFILTERED)), reject);
  return promise;
}
