// SPDX-License-Identifier: MIT
/** A store's link to its agent: the first connection, the replacement of a dead agent, and the end. */
import { monotonicNow } from '../instant';
import { AgentMonitor } from '../metrics/agent-monitor';
import { newFigures } from '../metrics/figures';
import { Meter } from '../metrics/meter';
import { onAbort } from '../signals';
import { startTimer, within } from '../timers';
import { Agent, CLOSED } from './agent';
import type { Launch } from './launch';
import type { LockOptions } from './options';
import { errorOf, isOutage, type Reply } from './protocol';
import { withCause } from './wait';

/** The average pause between two tries to connect. */
const RETRY_PAUSE = 250;

export class Link {
  /** The first reply to hello that was a success. A lazy store has none until a call has connected it. */
  hello?: Reply;
  readonly figures = newFigures();
  readonly meter = new Meter(this.figures);

  readonly #monitor = new AgentMonitor(this.meter);
  readonly #prepare: () => Launch;
  readonly #closing = new AbortController();
  /** It is kept once the store has connected, so that each later agent opens the same store. */
  #launch?: Launch;
  #agent?: Agent;
  #pause?: Promise<void>;
  #shutdown?: Promise<void>;

  constructor(prepare: () => Launch) {
    this.#prepare = prepare;
  }

  /** Aborts when the store is closed or shut down. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Starts an agent if there is none, or if the last one has died. */
  runningAgent(): Agent {
    if (this.closing.aborted) throw errorOf(CLOSED);
    if (this.#agent && !this.#agent.hasEnded) return this.#agent;
    if (!this.#launch || !this.hello) this.#launch = this.#prepare();
    this.#agent = new Agent(this.#launch, this.#monitor);
    return this.#agent;
  }

  /** Tries once, and gives the reply to hello. Callers that come during a try share its outcome. */
  async tryToConnect(): Promise<Reply> {
    const reply = await this.runningAgent().ready;
    if (reply.status === 'HF_OK') this.hello ??= reply;
    return reply;
  }

  /**
   * Connects within the wait of an acquire, and gives the rest of that wait. A call without a wait gets only one try,
   * because a wrong address would be tried for ever and in silence.
   */
  async connect({ wait, signal }: LockOptions): Promise<number | undefined> {
    const deadline = isTime(wait) ? monotonicNow() + wait : undefined;
    const signals = [signal, this.closing];
    let failure: Reply | undefined;
    for (;;) {
      const reply = await unlessAborted(signals, failure, () => this.tryToConnect());
      const left = deadline === undefined ? 0 : Math.max(deadline - monotonicNow(), 0);
      if (reply.status === 'HF_OK') return deadline === undefined ? wait : left;
      if (left === 0 || !isOutage(reply)) throw errorOf(reply);
      failure = reply;
      const pause = unlessAborted(signals, failure, () => this.#sharedPause());
      await within(left, pause);
    }
  }

  /** Each try starts a process, so all callers pause together. The jitter keeps a fleet's programs apart. */
  #sharedPause(): Promise<void> {
    this.#pause ??= new Promise((resolve) => {
      const end = () => {
        this.#pause = undefined;
        resolve();
      };
      startTimer(RETRY_PAUSE * (0.5 + Math.random()), end).unref();
    });
    return this.#pause;
  }

  shutDown(timeout: number): Promise<void> {
    this.#shutdown ??=
      this.#agent && this.hello
        ? this.#agent.shutDown(timeout).finally(() => this.#monitor.close())
        : this.abandon(timeout);
    this.#closing.abort(errorOf(CLOSED));
    return this.#shutdown;
  }

  /** Closes a link that has never connected, and so has nothing to release. It waits briefly for the agent's exit. */
  async abandon(timeout = Infinity): Promise<void> {
    this.close();
    if (this.#agent) await within(timeout, this.#agent.awaitExitBriefly());
  }

  close(): void {
    this.#agent?.close();
    this.#monitor.close();
    this.#closing.abort(errorOf(CLOSED));
  }
}

/** A wait that is no valid time is left for the agent to refuse. */
function isTime(wait: number | undefined): wait is number {
  return typeof wait === 'number' && wait > 0;
}

/** Gives the step's outcome, or rejects at once when a signal aborts. A timeout gets the failure as its cause. */
async function unlessAborted<T>(
  signals: (AbortSignal | undefined)[],
  failure: Reply | undefined,
  step: () => Promise<T>,
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const subscriptions = signals.map((signal) => onAbort(signal, (reason) => reject(withCause(reason, failure))));
  try {
    if (!signals.some((signal) => signal?.aborted)) step().then(resolve, reject);
    return await promise;
  } finally {
    for (const unsubscribe of subscriptions) unsubscribe();
  }
}
