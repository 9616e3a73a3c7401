// SPDX-License-Identifier: MIT
/** Listens to the application's abort signals. */
import { HoldfastError } from './error';

type Callback = (reason: unknown) => void;

/** Node warns of a signal with more than ten listeners. So all calls that got one signal share one listener. */
const subscriptions = new WeakMap<AbortSignal, Subscription>();

class Subscription {
  readonly #signal: AbortSignal;
  readonly #callbacks = new Set<Callback>();
  readonly #listener = () => this.#callbacks.forEach((callback) => callback(this.#signal.reason));

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  add(callback: Callback): void {
    if (this.#callbacks.size === 0) this.#signal.addEventListener('abort', this.#listener);
    this.#callbacks.add(callback);
  }

  delete(callback: Callback): void {
    this.#callbacks.delete(callback);
    if (this.#callbacks.size === 0) this.#signal.removeEventListener('abort', this.#listener);
  }
}

/** Calls back when the signal aborts, or at once if it has aborted. Returns a function that stops listening. */
export function onAbort(signal: AbortSignal | undefined, callback: Callback): () => void {
  if (!signal) return () => {};
  if (signal.aborted) callback(signal.reason);
  const subscription = subscriptions.get(signal) ?? new Subscription(signal);
  subscriptions.set(signal, subscription);
  subscription.add(callback);
  return () => subscription.delete(callback);
}

export function checkSignal(options: { signal?: AbortSignal }): void {
  if (options.signal === undefined || typeof options.signal?.throwIfAborted === 'function') return;
  throw new HoldfastError('HF_EINVALID', 'signal must be an AbortSignal');
}

/** Follows the work, which may have stopped early at the signal. A timeout may have been meant only for the wait. */
export function refuseAbortedWork(signal: AbortSignal | undefined): void {
  if (!isTimeout(signal?.reason)) return signal?.throwIfAborted();
  const message =
    'the option signal has timed out during the work, which may have stopped early, and so does not count as done; ' +
    'to limit only the wait for the lock, pass the option wait';
  throw Object.assign(new DOMException(message, 'TimeoutError'), { cause: signal?.reason });
}

export function isTimeout(reason: unknown): boolean {
  return (reason as Error | null)?.name === 'TimeoutError';
}
