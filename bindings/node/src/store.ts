// SPDX-License-Identifier: MIT
import { Agent, errorOf, type Reply } from './agent';
import { HoldfastError } from './error';
import { Grant } from './grant';
import { prepareLaunch, type Launch } from './launch';
import { decodeResult, encodeResult, requestBytes } from './result';

const RESULT_MAX = 65536;

export interface StoreOptions {
  /** The lease that is renewed while a grant is held; by default 30,000 ms. */
  watchdog?: number;
}

/** Times are in milliseconds. */
export interface LockOptions {
  /** Ends the wait, but not the grant. */
  signal?: AbortSignal;
  /** The longest wait, after which the call rejects with `HF_BUSY`. 0 tries once. */
  wait?: number;
  /** Serves the waiters in the order of their arrival. */
  fair?: boolean;
  /** A fixed lease, which is not renewed. */
  lease?: number;
  /** Ends the grant after this time at the latest. */
  maxHold?: number;
  /** Keeps the name taken for this time after the grant, even if it is released. */
  minHold?: number;
  /** Shown to callers that find the name busy. */
  note?: string;
}

export interface OnceOptions extends LockOptions {
  /** How long the work is remembered as done; by default a day. */
  keep?: number;
  /** After this many failures, the call rejects with `HF_GAVE_UP`. */
  tries?: number;
  /** Binds the name to this value. A caller with another one gets `HF_MISMATCH`. */
  request?: string | Uint8Array;
  /** Does the work once in each period, such as `day` or `15m`. */
  every?: string;
  /** The time zone of the periods; by default the host's. */
  zone?: string;
  /** The periods begin this much later. */
  offset?: number;
  /** The label of another period than the current one. */
  period?: string;
}

type Names = string | readonly string[];
type Work<T> = (grant: Grant) => T | PromiseLike<T>;

/**
 * Connects to a store. Without a URL that is `$HOLDFAST_STORE`, or else the one in /etc/holdfast/store, or else a local
 * file, which excludes no other machine.
 */
export function open(url?: string, options: StoreOptions = {}): Promise<Store> {
  return new Store(prepareLaunch(url, options)).opened();
}

/** A connection to the place where the locks are kept. A program needs only one. Its locks are not re-entrant. */
export class Store {
  readonly #launch: Launch;
  #agent: Agent;
  #closed = false;

  /** @internal */
  constructor(launch: Launch) {
    this.#launch = launch;
    this.#agent = new Agent(launch);
  }

  /** @internal */
  async opened(): Promise<this> {
    const hello = await this.#agent.ready;
    if (hello.status !== 'HF_OK') throw errorOf(hello);
    return this;
  }

  /** Waits for the mutex of a name. Of several names it takes all or none. */
  lock(names: Names, options?: LockOptions): Promise<Grant> {
    return this.#acquire('mutex', names, options) as Promise<Grant>;
  }

  /** Takes the read lock of a name, which has many readers or one writer. */
  readLock(names: Names, options?: LockOptions): Promise<Grant> {
    return this.#acquire('reader', names, options) as Promise<Grant>;
  }

  /** Takes the write lock that excludes the holders of `readLock()`. */
  writeLock(names: Names, options?: LockOptions): Promise<Grant> {
    return this.#acquire('writer', names, options) as Promise<Grant>;
  }

  /** Takes one of `limit` permits, or `weight` of them. All users of a name must give the same limit. */
  semaphore(name: string, limit: number, options?: LockOptions & { weight?: number }): Promise<Grant> {
    return this.#acquire('semaphore', name, { ...options, limit }) as Promise<Grant>;
  }

  /** Runs `work` under the mutex. After the work, it rejects as `Grant.release()` does. */
  async withLock<T>(names: Names, work: Work<T>, options?: LockOptions): Promise<T> {
    const grant = await this.lock(names, options);
    const result = await perform(work, grant);
    await grant.release();
    return result;
  }

  /**
   * Runs `work`, unless it has succeeded before, and returns the result of the run that succeeded. That is bytes or a
   * JSON value, of at most 64 KiB. The work runs again if its process dies just after it; `onceIn()` has no such gap.
   */
  async once<T>(name: string, work: Work<T>, options: OnceOptions = {}): Promise<T> {
    const request = options.request === undefined ? undefined : requestBytes(options.request).toString('hex');
    const grant = await this.#acquire('once', name, { ...options, request });
    if (!(grant instanceof Grant)) return decodeResult(Buffer.from(grant.result, 'hex')) as T;
    const stored = encodeResult(await perform(work, grant), RESULT_MAX);
    const { status, text } = await grant.end(stored.toString('hex'));
    if (status !== 'HF_OK') throw new HoldfastError(status, `${text}; the work of ${name} has run, but may run again`);
    return decodeResult(stored) as T;
  }

  /** Ends all waits. Grants that are still held are lost, and their names become free within one lease. */
  close(): void {
    this.#closed = true;
    this.#agent.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Asks again if a pause has cost the wait or its grant, and once if the agent has died. */
  async #acquire(op: string, names: Names, options: LockOptions & { limit?: number; request?: string } = {}) {
    if (Object.prototype.toString.call(options) !== '[object Object]') {
      throw new TypeError('the options must be an object, such as { wait, signal }; withLock() takes a function');
    }
    const request = { op, names: typeof names === 'string' ? [names] : names, ...options, signal: undefined };
    if (request.wait === Infinity) request.wait = undefined;
    for (let restarts = 0; ; ) {
      if (this.#agent.ended && !this.#closed) this.#agent = new Agent(this.#launch);
      const [agent, began] = [this.#agent, performance.now()];
      let reply: Reply = await agent.acquire(request, options.signal);
      if (reply.status === 'HF_DONE') return reply;
      if (reply.status === 'HF_OK') {
        const grant = new Grant(agent, reply);
        if (grant.left > 0) return grant;
        reply = await grant.end();
      }
      const again = reply.status === 'HF_LOST' ? request.wait !== 0 : reply.status === 'HF_EAGENT' && restarts++ === 0;
      if (!again) throw errorOf(reply);
      request.wait &&= Math.max(request.wait - (performance.now() - began), 0);
    }
  }
}

async function perform<T>(work: Work<T>, grant: Grant): Promise<T> {
  try {
    return await work(grant);
  } catch (error) {
    await grant.end();
    throw error;
  }
}
