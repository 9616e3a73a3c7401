// SPDX-License-Identifier: MIT
/** The guard and once, in a transaction that the application has begun and will commit. */
import { checkJsonOption, type JsonOption, type Result } from '../as-json';
import { asMember } from '../disposal';
import { surviveEnd } from '../drivers/connection';
import { transactionOf } from '../drivers/recognise';
import type { Session } from '../drivers/session';
import { HoldfastError } from '../error';
import { DEFAULT_WAIT, Limit } from '../limit';
import { countRefusal } from '../metrics/outcomes';
import { watchTakeOvers, type Waiter } from '../metrics/take-overs';
import { checkKey } from '../names';
import { checkRefreshOption, refuseResultCache, type RefreshOption } from '../orm/orm';
import { decodeResult, encodeLoosely } from '../result';
import { checkSignal, refuseAbortedWork } from '../signals';
import { endSilentLater, rowsOf, sweepSometimes } from '../sql/chores';
import { digestIn, digestOf, finiteKeep, KEEP_MAX, type Mark } from '../sql/mark';
import { OnceScope } from '../sql/once-scope';
import { runPart, undo } from '../sql/part';
import { hasSqlState, refusesSavepoints } from '../sql/refusals';
import { Scope } from '../sql/scope';
import { run } from '../sql/statements';
import { meterAtHand } from './context';
import { noteGuard } from './lock-in/mysql';
import { watchPermissions } from './lock-in/permission';
import { Reload } from './reload';

/** The options of `onceIn()`. Times are in milliseconds. */
export interface OnceInOptions {
  /** How long the work stays done. After this time, a call runs it again. By default it stays done for ever. */
  keep?: number;
  /**
   * Binds the key to this content, such as the body of an HTTP request. A later caller with the same key but other
   * content gets `HF_MISMATCH`.
   */
  request?: string | Uint8Array;
  /**
   * The longest wait for another transaction with the same key, after which the call rejects with `HF_BUSY`. The
   * default is 10,000.
   */
  wait?: number;
  /**
   * The signal at which the work stops early, such as `Grant.signal`. Work that returns after the abort may be
   * incomplete, so its statements are rolled back, and the call rejects with the signal's reason.
   */
  signal?: AbortSignal;
}

type Options = OnceInOptions & JsonOption;

interface Terms {
  mark: Mark;
  limit: Limit;
}

const inOnce = new WeakSet<object>();

export async function guard(
  transaction: object,
  stamps: string[],
  waiter: Waiter,
  options: RefreshOption,
): Promise<void> {
  const session = transactionOf(transaction);
  checkStamps(stamps);
  checkRefreshOption(options);
  refuseResultCache(session, options);
  const [reload, limit] = [new Reload(session, options), new Limit()];
  using _watch = watchTakeOvers(session, waiter);
  surviveEnd(session);
  try {
    const take = () => (session.kind === 'driver' ? join(session, stamps) : guardInScope(session, stamps, limit));
    await reload.around({ digests: stamps.map(digestIn), limit, take });
    await reload.finish();
    await sweepSometimes(session, stamps.length);
  } catch (error) {
    if (hasSqlState(error, '45205')) await endSilentLater(session, stamps, waiter);
    countRefusal(waiter.meter, error);
    throw error;
  }
}

async function guardInScope(session: Session, stamps: string[], limit: Limit): Promise<void> {
  const scope = new Scope(session, { stamps, limit });
  await runPart(session, scope, () => scope.close()).catch((error) => {
    if (!refusesSavepoints(error)) throw error;
    return joinOnMysql(session, stamps);
  });
  noteGuard(session, stamps);
}

export function checkStamps(stamps: string[]): void {
  if (stamps.length > 0) return;
  throw new HoldfastError('HF_EUNSUPPORTED', 'readers, semaphores and grants without a fence cannot be guarded');
}

/** Without the savepoint, PostgreSQL would answer a COMMIT after a refusal with a silent rollback. */
async function join(session: Session, stamps: string[]): Promise<void> {
  if (session.dialect === 'mysql') return joinOnMysql(session, stamps);
  const calls = stamps.toSorted().map((stamp) => `holdfast_join('${stamp}', ${DEFAULT_WAIT})`);
  try {
    await run(session, `SAVEPOINT holdfast_guard; SELECT ${calls.join('; SELECT ')}; RELEASE holdfast_guard`);
  } catch (error) {
    await undo(session, 'SAVEPOINT holdfast_guard').catch(() => {});
    throw error;
  }
}

/** All stamps go into one call, because a second call would open the snapshot. */
async function joinOnMysql(session: Session, stamps: string[]): Promise<void> {
  await run(session, `CALL holdfast_join('${stamps.toSorted().join()}', ${DEFAULT_WAIT})`);
}

/**
 * For an open transaction: runs `work` in it, unless an earlier run of this key has committed. The call needs no
 * store, since its mark is a row in that transaction. The work counts as done when the caller commits. Prefer
 * `transaction()` where you can begin the transaction yourself.
 *
 * If the work fails, its statements are rolled back, its error is thrown, and the transaction can go on. Only
 * postgres.js fails the whole transaction after any failed statement, and MariaDB does if the transaction has read an
 * Aria table before the call.
 *
 * If the server has rolled the whole transaction back, this call and `Grant.guard()` begin a read-only transaction in
 * its place, so that no later write commits by itself. A COMMIT of that transaction fails on PostgreSQL. On MySQL it
 * succeeds, although it commits nothing.
 *
 * @param transaction a connection of pg, mysql2 or mariadb after BEGIN, the transaction of a library that Holdfast
 *   knows, or one from `adapt()`. It runs one `onceIn()` at a time, and nothing beside it
 * @param key 1 to 2,048 bytes in UTF-8
 * @returns the result of the one run: bytes or a JSON value. A `Date` comes back as text. A result that JSON would
 *   change, as it changes NaN to null, needs the option `json`
 * @throws HoldfastError `HF_BUSY` if the wait ends first, `HF_MISMATCH` for another request, and `HF_RESULT_LOST` for a
 *   result that cannot be stored or read. After `HF_RETRY`, `HF_EUNREACHABLE` or `HF_ETRANSACTION`, roll the whole
 *   transaction back: it may be lost, as after a deadlock on MySQL. The work's error is the `cause` then
 */
export function onceIn<T, IsJson extends boolean = false>(
  transaction: object,
  key: string,
  work: () => T | PromiseLike<T>,
  options?: OnceInOptions & JsonOption<IsJson>,
): Promise<Result<T, IsJson>>;
export async function onceIn(
  transaction: object,
  key: string,
  work: () => unknown,
  options: Options = {},
): Promise<unknown> {
  const session = transactionOf(transaction);
  const terms = termsOf(key, options);
  if (inOnce.has(session.identity)) {
    throw new HoldfastError('HF_ETRANSACTION', 'a connection can run only one onceIn() at a time');
  }
  using _running = asMember(inOnce, session.identity);
  surviveEnd(session);
  await session.orm?.flush(); // earlier writes must not be rolled back with the work
  return await runOnce(session, terms, work, options);
}

async function runOnce(
  session: Session,
  { mark, limit }: Terms,
  work: () => unknown,
  options: Options,
): Promise<unknown> {
  const meter = meterAtHand();
  using watch = watchTakeOvers(session, { meter, names: [mark.key] });
  const scope = new OnceScope(session, mark, limit);
  let hasOpened = false;
  try {
    return await runPart(session, scope, async (earlier) => {
      hasOpened = true;
      watch?.[Symbol.dispose]();
      if (!earlier) return workAndClose(session, scope, work, options);
      meter.countTransaction('repeated');
      return decodeResult(earlier, options.json);
    });
  } catch (error) {
    if (!hasOpened) countRefusal(meter, error);
    throw error;
  }
}

async function workAndClose(session: Session, scope: Scope, work: () => unknown, options: Options): Promise<unknown> {
  options.signal?.throwIfAborted();
  const endPermissions = watchPermissions(session);
  const checkpoint = await session.orm?.checkpoint?.();
  try {
    const value = await work();
    await session.orm?.flush();
    refuseAbortedWork(options.signal);
    const stored = encodeLoosely(value, options.json);
    const result = decodeResult(stored);
    await sweepSometimes(session, 1 + rowsOf(stored?.length ?? 0));
    await scope.close(stored);
    return result;
  } catch (error) {
    await endPermissions(); // undoing the work can free its transaction locks
    await (checkpoint?.undo ?? session.orm?.clear)?.(); // or a later flush would write the work without its mark
    throw error;
  } finally {
    checkpoint?.release();
  }
}

function termsOf(key: string, options: Options): Terms {
  const { request, keep: givenKeep, wait, json } = options;
  const keep = finiteKeep(givenKeep);
  checkJsonOption(json);
  checkSignal(options);
  if (!Object.keys(options).every((name) => ['request', 'keep', 'wait', 'signal', 'json'].includes(name))) {
    throw new HoldfastError('HF_EINVALID', 'onceIn() has only the options request, keep, wait, signal and json');
  }
  if (!Number.isFinite(keep) || keep <= 0 || keep > KEEP_MAX) {
    throw new HoldfastError('HF_EINVALID', 'keep must be from 1 to 10^14 ms, or Infinity');
  }
  if (typeof key !== 'string') throw new TypeError('the key must be a string');
  checkKey(key);
  return { mark: { key, digest: digestOf(request), keep: Math.ceil(keep) }, limit: new Limit(wait) };
}
