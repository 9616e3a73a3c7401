// SPDX-License-Identifier: MIT
/** The order of a transaction: lock, begin, open, work, close, commit, release. */
import type { JsonOption, Result } from '../as-json';
import { hasCode, HoldfastError } from '../error';
import { Limit } from '../limit';
import type { PeriodMark } from '../locks/protocol';
import { withoutStore, type Meter } from '../metrics/meter';
import { outcomeOfTransaction } from '../metrics/outcomes';
import { checkStoreNames, quote } from '../names';
import { decodeResult, encodeAsJson, encodeExactly, RESULT_MAX } from '../result';
import { digestOf, finiteKeep, STORE_KEEP_MAX } from '../sql/mark';
import { nested, type Terms } from '../sql/scope';
import { sleep } from '../timers';
import { Attempt, type Outcome, type Opened, type Work } from './attempt';
import { transactorOf, type Transactor } from './begin';
import { enclosingWork } from './context';
import { keepingAlive } from './keep-alive';
import { Locks, type Done, type Locker } from './locks';
import { checkOptions, invalid, type Options } from './options';
import type {
  Begin,
  ConnectionOf,
  Driver,
  KeyOptions,
  TransactionContext,
  TransactionOptions,
  TransactionWork,
} from './types';

const REOPENINGS_MAX = 10;
const FIRST_PAUSE = 10;
const PAUSE_MAX = 1000;

interface Call {
  locker?: Locker;
  names: string[];
  transactor: Transactor;
  work: TransactionWork<unknown, unknown>;
  options: Options;
  limit: Limit;
  tally: Tally;
}

/** What the metrics need to know about a call. */
interface Tally {
  meter: Meter;
  /** The current try has failed after the loss of a lock. */
  hasLostLock: boolean;
}

/**
 * Runs `work` in a new transaction and commits it, unless an earlier run of the key has committed. It needs no store
 * and no agent. In all else it is like `Store.transaction()`, which describes the result and the errors.
 *
 * ```js
 * const receipt = await transaction((fn) => db.transaction(fn), (tx) => charge(tx), { key: 'order:1001' });
 * ```
 */
export function transaction<Tx, T, IsJson extends boolean = false>(
  begin: Begin<Tx>,
  work: TransactionWork<Tx, T>,
  options: KeyOptions & JsonOption<IsJson>,
): Promise<Result<T, IsJson>>;
/** With a pool or a connection of pg, mysql2 or mariadb, Holdfast begins and commits the transaction itself. */
export function transaction<D extends Driver, T, IsJson extends boolean = false>(
  driver: D,
  work: TransactionWork<ConnectionOf<D>, T>,
  options: KeyOptions & JsonOption<IsJson>,
): Promise<Result<T, IsJson>>;
export function transaction(begin: unknown, work: unknown, options: KeyOptions): Promise<unknown> {
  return runTransaction(undefined, [], begin, work, options);
}

/** @internal */
export async function runTransaction(
  locker: Locker | undefined,
  givenNames: unknown,
  begin: unknown,
  work: unknown,
  options: Options = {},
): Promise<unknown> {
  const tally = { meter: locker?.meter ?? withoutStore, hasLostLock: false };
  const isNested = enclosingWork.getStore()?.isRunning;
  try {
    const names = checkStoreNames(givenNames);
    if (typeof work !== 'function') throw invalid('the work must be a function, which follows begin');
    checkOptions(options, names, locker !== undefined);
    if (isNested) throw nested('this call comes from the work of another transaction()');
    const limit = new Limit(options.wait);
    const call = { locker, names, work: work as Call['work'], options: { ...options }, limit, tally };
    const { stored, value, isRepeat } = await withRetries({ ...call, transactor: await transactorOf(begin) });
    const result = stored ? decodeResult(stored, call.options.json) : value;
    tally.meter.countTransaction(isRepeat ? 'repeated' : 'committed');
    return result;
  } catch (error) {
    const outcome = outcomeOfTransaction(error, tally.hasLostLock);
    if (outcome && !isNested) tally.meter.countTransaction(outcome);
    throw error;
  }
}

async function withRetries(call: Call): Promise<Outcome> {
  const { retries = 0, signal } = call.options;
  for (let retry = 0; ; retry++) {
    signal?.throwIfAborted();
    try {
      return await withLocks(call);
    } catch (error) {
      if (!hasCode(error, 'HF_STALE', 'HF_RETRY') || retry === retries) throw error;
      countRetry(call.tally, error);
    }
    await sleep(Math.random() * Math.min(FIRST_PAUSE * 2 ** retry, PAUSE_MAX, call.limit.left));
  }
}

function countRetry(tally: Tally, error: unknown): void {
  if (outcomeOfTransaction(error, tally.hasLostLock) === 'stale') tally.meter.countTransaction('stale');
  tally.meter.countTransaction('retried');
  tally.hasLostLock = false;
}

async function withLocks(call: Call): Promise<Outcome> {
  const locks = new Locks();
  let outcome: Outcome | undefined;
  try {
    const acquired = call.locker && locks.acquire(call.locker, call.names, call.options, call.limit);
    const done = await (acquired && keepingAlive(call.transactor.connection, acquired));
    if (done) return await confirm(call, done);
    const terms = termsOf(call, locks.stamps, locks.periodMark);
    outcome = await withReopenings(call, terms, (opened) => call.limit.excluding(() => perform(call, locks, opened)));
    return outcome;
  } finally {
    call.tally.hasLostLock = !outcome && locks.isAnyLost;
    await locks.release(outcome?.stored);
  }
}

/** The store's mark may stem from another database or a plain `once()`, so this database must have the mark too. */
async function confirm(call: Call, { stored, periodMark }: Done): Promise<Outcome> {
  if (!periodMark) return { stored, isRepeat: true };
  const terms = termsOf(call, [], periodMark);
  return withReopenings(call, terms, () => Promise.reject(doneElsewhere(call.options)));
}

function doneElsewhere({ key = '' }: TransactionOptions): HoldfastError {
  return new HoldfastError(
    'HF_MISMATCH',
    `the store has this period of ${quote(key)} as done, but this database has no mark of it; give each database ` +
      "and each plain once() its own key. After a restore of the database, 'holdfast forget' with that name lets the " +
      'period run again',
  );
}

/**
 * Begins again after a conflict that precedes the work. Such conflicts are normal: if the first caller of a key rolls
 * back, MySQL finds a deadlock among those that have waited for it.
 */
async function withReopenings(call: Call, terms: Terms, work: Work): Promise<Outcome> {
  const waiter = { meter: call.tally.meter, names: call.names.length > 0 ? call.names : [call.options.key as string] };
  for (let reopenings = 0; ; reopenings++) {
    const attempt = new Attempt(call.transactor, terms, work, waiter, call.options);
    try {
      return await attempt.run();
    } catch (error) {
      const isCurable = hasCode(error, 'HF_RETRY') && !attempt.hasWorkBegun;
      if (!isCurable || reopenings === REOPENINGS_MAX) throw error;
      countRetry(call.tally, error);
    }
  }
}

function termsOf({ options, limit }: Call, stamps: string[], periodMark: PeriodMark | undefined): Terms {
  const { key, request } = options;
  if (key === undefined) return { stamps, limit };
  const keep = Math.ceil(finiteKeep(options.keep));
  const mark = { key, keep, digest: digestOf(request), ...periodMark };
  if (options.keep && keep > STORE_KEEP_MAX) mark.keep = Math.max(mark.keep, keep);
  return { stamps, limit, mark };
}

async function perform({ work, options, tally }: Call, locks: Locks, opened: Opened): Promise<Outcome> {
  const state = { isRunning: true, meter: tally.meter };
  const workWithHooks = async (context: TransactionContext) => {
    await opened.reload.finish();
    const value = await work(opened.transaction, context);
    await opened.session.orm?.flush(); // it may give the result its generated ids
    return value;
  };
  try {
    const value = await enclosingWork.run(state, () => locks.perform(workWithHooks, options));
    if (options.key !== undefined) return { stored: encode(value, options) };
    return { value: options.json ? decodeResult(encodeAsJson(value)) : value };
  } finally {
    state.isRunning = false;
  }
}

function encode(value: unknown, { every, json }: Options): Buffer {
  const stored = json ? encodeAsJson(value) : encodeExactly(value);
  if (every === undefined || stored.length <= RESULT_MAX) return stored;
  throw invalid(`the work's result has ${stored.length} bytes; with every, return at most ${RESULT_MAX}`);
}
