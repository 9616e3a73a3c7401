// SPDX-License-Identifier: MIT
/** Listens to the application's abort signals. */
import { HoldfastError } from './error';
import { warnOnce } from './warning';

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

export function checkSignal(option: string, signal: AbortSignal | undefined): void {
  if (signal === undefined || typeof signal?.throwIfAborted === 'function') return;
  throw new HoldfastError('HF_EINVALID', `${option} must be an AbortSignal`);
}

/** Follows work that counts as done. A program may have passed its shutdown signal as the option `signal`. */
export function warnIfAborted(signal: AbortSignal | undefined, name: string): void {
  if (!signal?.aborted) return;
  warnOnce(
    'aborted signal',
    `the work of ${name} counts as done, although its option signal has aborted, because that option ends only the ` +
      'wait; if the work may stop early at that signal, pass it as the option interrupt',
  );
}
