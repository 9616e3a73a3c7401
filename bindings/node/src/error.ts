// SPDX-License-Identifier: MIT
/** The values of `HoldfastError.code`. The first group holds ordinary outcomes, and the second failures. */
export const ErrorCode = Object.freeze({
  /**
   * The time of the option `wait` is over, and the lock or a row in the database is still busy. For a lock, the message
   * names the holder. Try later. From `shutdown()`, it means that locks were still held at the timeout.
   */
  BUSY: 'HF_BUSY',
  /** An operator has removed the waiter with `holdfast break`. Call again if you still want the lock. */
  CANCELLED: 'HF_CANCELLED',
  /**
   * The lock ended before its release. Check the work: without a guard, it may have overlapped with another holder's,
   * and `once()` has not marked it as done.
   */
  LOST: 'HF_LOST',
  /** This is the reason of `Grant.signal` after a normal release. No call rejects with it. */
  RELEASED: 'HF_RELEASED',
  /** The grant was used after its release, which is a mistake in the program. */
  NOT_OWNER: 'HF_NOT_OWNER',
  /**
   * The work of a lock awaits the same lock, which it would never get. Take the lock only once, and pass the grant to
   * the inner code. Holdfast warns the first time, and rejects the inner call if the work still awaits it after 10 s.
   *
   * In these cases the inner call simply waits:
   * - It has the option `wait` or `signal`, or the outer call has `lease` or `maxHold`, so the wait can end by itself.
   * - The outer lock comes from a plain `lock()`. Holdfast cannot know which code will release that grant.
   * - The work waits for it through a callback or an event. Holdfast follows only the chain of promises.
   * - The program runs under Bun, whose stack traces do not show that chain.
   */
  WOULD_DEADLOCK: 'HF_WOULD_DEADLOCK',
  /**
   * The name or key is bound to another `request`. Use a new name or key for a new request. From `transaction()` with
   * `every`, it can also mean that the store has the period as done, but the database does not.
   */
  MISMATCH: 'HF_MISMATCH',
  /**
   * The work has failed as often as `tries` allows. After you have repaired the work, use a new name, or run it with
   * `holdfast once --force`.
   */
  GAVE_UP: 'HF_GAVE_UP',
  /**
   * A result could not be stored or read. Make the work return a smaller or plainer result. The work counts as done,
   * unless `onceIn()` has just run it: that call rolls back work whose result it cannot store.
   */
  RESULT_LOST: 'HF_RESULT_LOST',
  /**
   * A guard has refused this holder, because a later holder has used the database. Start over with a new lock, or pass
   * `retries` to `transaction()`. After `Grant.guard()`, first roll back and release.
   */
  STALE: 'HF_STALE',
  /**
   * The transaction has not committed, for example because of a deadlock. Start over, or pass `retries` to
   * `transaction()`. After `Grant.guard()` or `onceIn()`, first roll back and release.
   */
  RETRY: 'HF_RETRY',

  /**
   * An argument, an option or the result of a transaction is wrong, and the message says which. Nothing was locked or
   * committed.
   */
  INVALID: 'HF_EINVALID',
  /** The store lacks a feature, or the option `shared` of `open()` has refused a local store. */
  UNSUPPORTED: 'HF_EUNSUPPORTED',
  /**
   * The name is in use as another kind of lock, or as a semaphore with another limit. Use each name for only one kind
   * and one limit.
   */
  CONFLICT: 'HF_ECONFLICT',
  /**
   * The store or the database has not replied in time, or a transaction has lost its connection before the commit. Try
   * later; the agent reconnects by itself.
   */
  UNREACHABLE: 'HF_EUNREACHABLE',
  /** Too few of the store's servers have replied. Try later. */
  NO_QUORUM: 'HF_ENOQUORUM',
  /**
   * The store has refused the request, for example because of a wrong password. Read the message, and run
   * `holdfast doctor`.
   */
  REFUSED: 'HF_EREFUSED',
  /** Memory, disk space or descriptors have run out. Read the message, and run `holdfast doctor`. */
  EXHAUSTED: 'HF_EEXHAUSTED',
  /** The program has called `Store.shutdown()` or `Store.close()`. End the task that got this error. */
  CLOSED: 'HF_ECLOSED',
  /**
   * The agent cannot be started, is too old, hangs or has died. In the first two cases, the message says what to
   * install. In the others, the next call starts a new agent.
   */
  AGENT: 'HF_EAGENT',
  /** A transaction was used wrongly, or the database lacks Holdfast's current schema. The message says which. */
  TRANSACTION: 'HF_ETRANSACTION',
  /**
   * The commit of `transaction()` may or may not have succeeded, as when the connection breaks. The driver's error is
   * the `cause`. Repeat a call that has a key. Without a key, look at the data first.
   */
  IN_DOUBT: 'HF_EINDOUBT',
} as const);

/** One of the constants in `ErrorCode`. */
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];

/**
 * An outcome or a failure that Holdfast reports. Test its `code` with `hasCode()`. Neither an error nor a store shows a
 * password when it is printed or serialised.
 */
export class HoldfastError extends Error {
  override readonly name = 'HoldfastError';

  /** @param code one of the constants in `ErrorCode`. A later version may add further codes */
  constructor(
    readonly code: string,
    message: string,
    options?: { cause?: unknown },
  ) {
    super(message, options);
  }
}

/**
 * Tells whether a caught value is a `HoldfastError` with one of the codes.
 *
 * ```js
 * if (hasCode(error, ErrorCode.STALE, ErrorCode.RETRY)) return startOver();
 * ```
 */
export function hasCode<Code extends ErrorCode>(
  error: unknown,
  ...codes: Code[]
): error is HoldfastError & { code: Code } {
  // A bundler may load several copies of this class, which share one store through a global variable.
  const isOurs = error instanceof HoldfastError || (error instanceof Error && error.name === 'HoldfastError');
  return isOurs && codes.includes((error as HoldfastError).code as Code);
}
