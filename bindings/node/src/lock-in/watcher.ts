// SPDX-License-Identifier: MIT
/** Looks for the silent holders that the calls on one pool wait for. MySQL shows them only outside a transaction. */
import { monotonicNow } from '../lease';
import { countTakeOver } from '../metrics/take-overs';
import { messageOf } from '../sql/refusals';
import type { Lend, Session } from '../sql/session';
import { findAnswer, newNonce, run, unknownAnswer } from '../sql/statements';
import { startTimer, stopTimer, within } from '../timers';
import { SHORTEST_SILENCE } from '../transaction/ended';
import { warnOnce } from '../warning';
import type { Terms } from './terms';

/** A pool that has given no connection by then counts as full. */
const POOL_PATIENCE = 200;
const LOOK_PATIENCE = 60_000;
const ANSWER =
  "@holdfast_worker, ',', @holdfast_worked_s, ';', @holdfast_ended IS NOT NULL, ';', " +
  "COALESCE(@holdfast_ended, @holdfast_obstacle, '')";

/** The ways to a second connection. */
export interface Lenders {
  pool: Lend;
  outside?: Lend;
}

export class Wait {
  readonly began = monotonicNow();
  /** Whom the last look has ended, or why nobody. It is empty if take-over is off. */
  report = '';
  /** The holder that the routine last saw at work, and when. The next look may use another connection. */
  worker = '0,0';

  constructor(readonly terms: Terms) {}
}

const watchers = new WeakMap<object, Watcher>();

export function watcherOf(pool: object): Watcher {
  const watcher = watchers.get(pool) ?? new Watcher();
  watchers.set(pool, watcher);
  return watcher;
}

export class Watcher {
  /** When a transaction last had to give its connection for a look. */
  borrowedAt = -Infinity;
  readonly #watched = new Map<Wait, Lenders>();
  /** The waits that the next connection will serve, and since when. */
  readonly #due = new Map<Wait, number>();
  /** The requests that will still serve a wait which becomes due. */
  readonly #requests: Partial<Record<keyof Lenders, Promise<void>>> = {};
  #timer?: NodeJS.Timeout;

  /** Looks once a second, until `stop()`. */
  watch(wait: Wait, lenders: Lenders): void {
    this.#watched.set(wait, lenders);
    this.#timer ??= startTimer(SHORTEST_SILENCE, () => this.#tick());
  }

  stop(wait: Wait): void {
    this.#watched.delete(wait);
    this.#due.delete(wait);
    if (this.#watched.size > 0) return;
    stopTimer(this.#timer);
    this.#timer = undefined;
  }

  markDue(wait: Wait): void {
    const now = monotonicNow();
    for (const [each, since] of this.#due) if (now - since > LOOK_PATIENCE) this.#due.delete(each);
    this.#due.set(wait, now);
  }

  isDue(wait: Wait): boolean {
    return this.#due.has(wait);
  }

  /** Serves all waits that are due, if this one is among them. It never fails. */
  async look(wait: Wait, { pool, outside }: Lenders): Promise<void> {
    if (!this.isDue(wait)) return;
    const borrowed = this.#request('pool', pool, !outside);
    if (outside) await within(POOL_PATIENCE, borrowed);
    await (outside && this.isDue(wait) ? this.#request('outside', outside, true) : borrowed);
  }

  /** Serves all waits that are due. It never fails. A driver has all statements in its queue when this returns. */
  async lookOn(connection: Session): Promise<void> {
    const waits = [...this.#due.keys()];
    this.#due.clear();
    const groups = [...new Set(waits.map(namesOf))].map((names) => waits.filter((wait) => namesOf(wait) === names));
    const send = inOrder(connection);
    await Promise.all(groups.map((group) => endSilent(send, group).catch((error) => noteFailure(group, error))));
    for (const wait of waits) if (!wait.report) this.stop(wait);
  }

  #tick(): void {
    this.#timer = startTimer(SHORTEST_SILENCE, () => this.#tick());
    const slow = [...this.#watched].filter(([wait]) => monotonicNow() - wait.began > SHORTEST_SILENCE / 2);
    for (const [wait] of slow) this.markDue(wait);
    if (slow.length > 0) void this.look(...slow[0]);
  }

  #request(way: keyof Lenders, lend: Lend, isLastResort: boolean): Promise<void> {
    const forget = (): void => {
      if (this.#requests[way] === request) this.#requests[way] = undefined;
    };
    const use = async (connection: Session): Promise<void> => {
      // Only one connection is open outside the pool, however slow the server is.
      while (way === 'outside' && this.#due.size > 0) await this.lookOn(connection);
      forget();
      await this.lookOn(connection);
    };
    const request: Promise<void> = (this.#requests[way] ??= Promise.resolve()
      .then(() => within(LOOK_PATIENCE, lend(use)))
      .catch((error) => isLastResort && noteFailure([...this.#due.keys()], error))
      .then(forget));
    return request;
  }
}

type Send = (sql: string) => Promise<unknown>;

function namesOf({ terms }: Wait): string {
  return terms.literal;
}

/** Only a driver keeps the order of statements that are sent at once. */
function inOrder(connection: Session): Send {
  if (connection.kind === 'driver') return (sql) => run(connection, sql);
  let last: Promise<unknown> = Promise.resolve();
  return (sql) => (last = Promise.allSettled([last]).then(() => run(connection, sql)));
}

/** The waits have the same names. */
async function endSilent(send: Send, waits: Wait[]): Promise<void> {
  const [{ terms, worker }] = waits;
  const nonce = newNonce();
  const responses = await Promise.all([
    send(`SELECT ${worker} INTO @holdfast_worker, @holdfast_worked_s`),
    send(`CALL holdfast_end_silent_holders(${terms.literal})`),
    send(`SELECT CONCAT('hf1:${nonce}:', ${ANSWER}) AS v`),
  ]);
  const answer = findAnswer(responses.at(-1), nonce);
  const match = answer?.match(/^(\d+,\d+);([01]);(.*)$/);
  if (!match) throw unknownAnswer('holdfast_end_silent_holders', answer);
  for (const wait of waits) [wait.worker, wait.report] = [match[1], match[3]];
  if (match[2] === '1') countTakeOver(terms, match[3]);
}

function noteFailure(waits: Wait[], error: unknown): void {
  const report = `take-over has failed: ${messageOf(error)}`;
  for (const wait of waits) wait.report = report;
  if (waits.length > 0) warnOnce('failed take-over', report);
}
