// SPDX-License-Identifier: MIT
/** The options of a store's calls. Times are in milliseconds. An unknown option gives `HF_EINVALID`. */
import { HoldfastError } from '../error';

/** The options of `open()`. */
export interface StoreOptions {
  /**
   * The default lease, which the agent renews while a grant is held. It is 30,000 ms by default, and at least 100. A
   * program that stands still for half of this time can lose its locks. If the program's machine dies, the next holder
   * waits for up to this time.
   */
  watchdog?: number;
  /**
   * Makes `open()` reject with `HF_EUNSUPPORTED` if the store excludes no other machine, as with SQLite and `memory:`.
   */
  shared?: boolean;
  /**
   * Connects on first use, and not in `open()`, so that a program can start while its store is down. The errors of
   * `open()`, such as that of a bad URL, then come from the first call, and the next call tries again.
   *
   * A call that takes a lock tries to connect about four times a second, until its `wait` ends. Without a `wait` it
   * tries only once, even with a `signal`, so that a wrong address cannot make it hang. So does `holders()`. `lead()`
   * reports each failure, and tries again within 5 s.
   *
   * Concurrent calls share one attempt. `signal` ends a call at once, but `wait` lets an attempt run to
   * its end, which takes up to the URL's server timeout. `store.url` and `store.shared` throw until one has succeeded.
   */
  lazy?: boolean;
}

/** The options of all locks, which `once()` and `transaction()` also take. Times are in milliseconds. */
export interface LockOptions {
  /** The longest wait, after which the call rejects with `HF_BUSY`. 0 tries once. By default it has no limit. */
  wait?: number;
  /**
   * Ends the wait, and the call rejects with the signal's reason. If the signal is a timeout and the store has failed,
   * the call rejects with a `TimeoutError` whose `cause` is that failure. To limit only the wait, use `wait`.
   *
   * After the wait, it asks the work to stop: it aborts `Grant.signal`, while the lock stays held until the work has
   * ended. Work that returns after the abort may be incomplete. So `once()` does not mark it as done, `transaction()`
   * rolls it back, and both reject with the signal's reason.
   */
  signal?: AbortSignal;
  /** Serves the waiters in the order of their arrival. */
  fair?: boolean;
  /**
   * Asks for a fixed lease of 100 ms to 366 days. The grant is lost when that lease ends, unless `Grant.extend()`
   * prolongs it. `Grant.signal` aborts a little earlier. Without this option, the agent renews the default lease.
   */
  lease?: number;
  /**
   * Keeps a fixed `lease` even while the event loop is blocked, as by `execSync()`. Without this option, a program that
   * stands still for half of the default lease, which is 15 s, can lose the lock, however long its fixed lease is. With
   * this option, a program that hangs keeps the lock for the whole lease. If the program dies, the agent still frees
   * the lock at once.
   */
  unattended?: boolean;
  /**
   * The lock is lost after this time at the latest, even if its work is still running, so work that hangs cannot block
   * the name for ever. The time is 100 ms to 366 days. By default there is no limit.
   */
  maxHold?: number;
  /**
   * Keeps the name taken for this time after the grant, even if the lock is released earlier. Use it for a short job
   * that several machines start by their own clocks: with 60,000, a machine that is 5 s late still finds the name busy.
   * For `once()`, it applies only to a run that fails, and so spaces out the tries.
   */
  minHold?: number;
  /**
   * A text that is shown to callers that find the name busy, and by `Store.holders()`. The store keeps at most 95 bytes
   * of it. The default is "for pid N", with this program's process id.
   */
  note?: string;
  /**
   * A lock in a store is never tied to a transaction, so this only sets the default of the option `lockOnly` of
   * `Grant.guard()`. `transaction()` takes it as `RefreshOption` describes.
   */
  lockOnly?: boolean;
}

/** The options of `Store.semaphore()`. */
export interface SemaphoreOptions extends LockOptions {
  /** The number of permits to take at once. The default is 1. */
  weight?: number;
}

/** The options of `Store.once()`, which needs `keep` or `every`. Times are in milliseconds. */
export interface OnceOptions extends LockOptions {
  /**
   * How long the work stays done. After this time, a call runs the work again. It is from 100 to 366 days, and is
   * needed without `every`. With `every`, a mark always outlasts its period, and this option can only make it longer.
   */
  keep?: number;
  /**
   * After this many runs without a success, the call rejects with `HF_GAVE_UP`, and does not run the work. The runs of
   * all callers count, including those that were interrupted or have died. By default there is no limit.
   */
  tries?: number;
  /**
   * Binds the name to this content, such as the body of an HTTP request. A later caller with the same name but other
   * content gets `HF_MISMATCH`. The content may have any size, because only its digest is sent and stored.
   */
  request?: string | Uint8Array;
  /**
   * Does the work once in each period. With a cron expression such as `0 3 * * 1-5`, a period lasts from one scheduled
   * time to the next. Otherwise it is `minute`, `hour`, `day`, `week`, `month`, `quarter`, `year`, or a length such as
   * `15m`. Without a finite `wait` or a `period`, a call waits at most until its period ends. It then rejects with
   * `HF_BUSY`.
   */
  every?: string;
  /**
   * The time zone of the periods, such as `Europe/Berlin`. The default is `$CRON_TZ`, `$TZ`, or else the host's zone.
   * For periods of an hour or less, the default is UTC.
   */
  zone?: string;
  /**
   * Makes the periods begin this much later, or earlier if it is negative. With `every: 'day'` and 7,200,000, each
   * period begins at 02:00. The offset must be less than one period.
   */
  offset?: number;
  /** Does the period that has this label, such as `2024-02-29`, in place of the current period. */
  period?: string;
}

/** The options of `Store.lead()`. */
export interface LeadOptions extends Pick<LockOptions, 'fair' | 'note'> {
  /** Ends the loop. If this program leads, the signal also aborts `Grant.signal`. */
  signal?: AbortSignal;
  /** Gets each loss and each failure that the loop outlasts. By default they go to `process.emitWarning()`. */
  onError?: (error: unknown) => void;
}

/** The options of `Store.shutdown()`. */
export interface ShutdownOptions {
  /** The longest time for the whole shutdown. The default is 8,000 ms, since Docker kills a program after 10 s. */
  timeout?: number;
}

/** One name, or up to 1,000 of which a call takes all or none. Each name has 1 to 1,024 bytes in UTF-8. */
export type Names = string | readonly string[];

/** @internal */
export function checkFlag(option: string, value: unknown): void {
  if (typeof value !== 'boolean') throw new HoldfastError('HF_EINVALID', `the option ${option} must be true or false`);
}

/** @internal */
export function checkIsOptions(options: unknown): void {
  if (Object.prototype.toString.call(options) === '[object Object]') return;
  throw new TypeError('the options must be an object, such as { wait, signal }; withLock() takes a function');
}
