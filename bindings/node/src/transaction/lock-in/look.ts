// SPDX-License-Identifier: MIT
/** Looks for the silent holders of some names on MySQL, which shows them only outside a transaction. */
import { inTime } from '../../drivers/connection';
import type { Session, Transact } from '../../drivers/session';
import { HoldfastError } from '../../error';
import { monotonicNow } from '../../instant';
import { countTakeOver } from '../../metrics/take-overs';
import { messageOf } from '../../sql/refusals';
import { END_TRANSACTION, run, selectText } from '../../sql/statements';
import { within } from '../../timers';
import { warnOnce } from '../../warning';
import { borrow } from '../commit';
import { listAll, type Terms } from './terms';

/** A pool that has given no connection by then counts as full. */
const POOL_PATIENCE = 1000;
/** A request that is older may hang on a dead connection, so the next waiter makes a new one. */
const REQUEST_LIFE = 60_000;
const ANSWER = "@holdfast_ended IS NOT NULL, COALESCE(@holdfast_ended, @holdfast_obstacle, '')";

interface Finding {
  hasEnded: boolean;
  /** Whom the look has ended, or why nobody. */
  report: string;
}

/** The requests for a connection, by their pool and their names. */
const queues = new WeakMap<object, Map<string, Request>>();

/** The connection must have no transaction. It never fails. */
export async function look(connection: Session, terms: Terms, ...earlierSteps: string[]): Promise<Finding> {
  try {
    for (const sql of [...earlierSteps, `CALL holdfast_end_silent('${listAll(terms)}')`]) {
      await inTime(connection, run(connection, sql));
    }
    const answer = await inTime(connection, selectText(connection, ANSWER));
    const finding = { hasEnded: answer.startsWith('1'), report: answer.slice(1) };
    if (finding.hasEnded) countTakeOver(terms, finding.report);
    return finding;
  } catch (error) {
    return failure(error);
  }
}

function failure(error: unknown): Finding {
  const report = `take-over has failed: ${messageOf(error)}`;
  warnOnce('failed take-over', report);
  return { hasEnded: false, report };
}

class Request {
  readonly #since = monotonicNow();
  finding?: Promise<Finding>;
  /** It is set while the request is in the pool's queue. */
  queued?: Promise<void>;

  constructor(readonly terms: Terms) {}

  get age(): number {
    return monotonicNow() - this.#since;
  }

  /** A library lends a connection only for a transaction, so the look ends that first. */
  serve(transaction: Session): Promise<Finding> {
    return (this.finding ??= look(transaction, this.terms, END_TRANSACTION));
  }

  async borrow(transact: Transact): Promise<void> {
    try {
      await borrow(transact, (transaction) => {
        this.queued = undefined;
        return this.serve(transaction);
      });
    } catch (error) {
      this.queued = undefined;
      if (!this.finding) failure(error);
    }
  }
}

/** Queues for a connection like any other caller. With a full pool it gives nothing, and the look comes later. */
export async function lookThrough(pool: object, transact: Transact, terms: Terms): Promise<Finding | undefined> {
  const queue = queues.get(pool) ?? new Map<string, Request>();
  queues.set(pool, queue);
  for (const [key, { finding, queued, age }] of queue) {
    if ((finding && !queued) || age > REQUEST_LIFE) queue.delete(key);
  }
  const request = queue.get(listAll(terms)) ?? new Request(terms);
  queue.set(listAll(terms), request);
  request.finding = undefined; // a transaction() may have served it in the queue
  await within(POOL_PATIENCE, (request.queued ??= request.borrow(transact)));
  return request.finding;
}

/**
 * A full pool may time each request out, as Prisma's does after 2 s. So a `transaction()` that has just got a
 * connection serves the overdue requests. That precedes its work, so the error makes it begin again.
 */
export async function serveOverdue(pool: object, transaction: Session): Promise<void> {
  const isOverdue = ({ finding, age }: Request): boolean => !finding && age > POOL_PATIENCE && age < REQUEST_LIFE;
  const overdue = [...(queues.get(pool)?.values() ?? [])].filter(isOverdue);
  if (overdue.length === 0) return;
  for (const request of overdue) await request.serve(transaction);
  throw new HoldfastError('HF_RETRY', 'take-over has used the connection of this transaction; begin again');
}
