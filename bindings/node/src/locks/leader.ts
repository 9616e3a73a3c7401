// SPDX-License-Identifier: MIT
/** The loop of `Store.lead()`: stand by, lead, and after a loss stand by again. */
import { withCauses } from '../causes';
import { atExit } from '../disposal';
import { hasCode, HoldfastError } from '../error';
import { listNames } from '../names';
import { checkSignal, onAbort } from '../signals';
import { findServerError } from '../sql/refusals';
import { startTimer, stopTimer, within, TIMER_MAX } from '../timers';
import { warnSparingly } from '../warning';
import type { Grant, Work } from './grant';
import type { Link } from './link';
import type { LeadOptions, LockOptions } from './options';

const FIRST_PAUSE = 100;
const PAUSE_MAX = 5000;

/** `Store.withLock()` for the leader's name. */
type WithLock = (work: Work<unknown>, options: LockOptions) => Promise<unknown>;

export class Leader {
  readonly #name: string;
  readonly #withLock: WithLock;
  readonly #work: Work<unknown>;
  readonly #options: LeadOptions;
  readonly #link: Link;
  readonly #stop = new AbortController();
  #hasLed = false;
  #pause = FIRST_PAUSE;

  constructor(name: string, withLock: WithLock, work: Work<unknown>, options: LeadOptions, link: Link) {
    checkOptions(work, options);
    this.#name = name;
    this.#withLock = withLock;
    this.#work = work;
    this.#options = options;
    this.#link = link;
  }

  async run(): Promise<void> {
    const stop = (reason: unknown) => this.#stop.abort(reason);
    using _onClose = atExit(onAbort(this.#link.closing, stop));
    using _onSignal = atExit(onAbort(this.#options.signal, stop));
    const keepAlive = startTimer(TIMER_MAX, () => keepAlive.refresh()); // the work may await nothing but its signal
    using _timer = atExit(() => stopTimer(keepAlive));
    while (!this.#stop.signal.aborted) {
      const setback = await this.#serveOneTerm();
      if (!setback) return;
      this.#report(setback.error);
      await this.#backOff();
    }
  }

  /** Returns the loss or the failure after which the loop stands by again, and nothing if the loop is over. */
  async #serveOneTerm(): Promise<{ error: unknown } | undefined> {
    const { fair, note } = this.#options;
    let grant: Grant | undefined;
    const lead = async (granted: Grant) => {
      grant = granted;
      grant.warnsOfLoss = false;
      this.#hasLed = true;
      this.#pause = FIRST_PAUSE;
      await this.#work(granted);
    };
    try {
      await this.#withLock(lead, { fair, note, signal: this.#stop.signal });
      const reason = grant?.signal.reason; // after a guard, the release does not report a loss
      return hasCode(reason, 'HF_LOST') && !this.#stop.signal.aborted ? { error: reason } : undefined;
    } catch (error) {
      return grant ? this.#judgeWork(error, grant) : this.#judgeWait(error);
    }
  }

  #judgeWait(error: unknown): { error: unknown } | undefined {
    if (this.#stop.signal.aborted) return undefined;
    const isMistake = hasCode(error, 'HF_EINVALID', 'HF_EUNSUPPORTED', 'HF_ECONFLICT', 'HF_WOULD_DEADLOCK');
    // A store that has granted the lock before may refuse only for a while, as during a switchover.
    const wasAlwaysRefused = hasCode(error, 'HF_EREFUSED') && !this.#hasLed;
    const lacksAgent = hasCode(error, 'HF_EAGENT') && !this.#link.hello;
    if (isMistake || wasAlwaysRefused || lacksAgent || !(error instanceof HoldfastError)) throw error;
    return { error };
  }

  #judgeWork(error: unknown, { signal: { reason } }: Grant): { error: unknown } | undefined {
    const errors = withCauses(error);
    const isAbort = error === reason || errors.includes(reason) || errors.some(isCancellation);
    if (this.#stop.signal.aborted) {
      if (isAbort || errors.some((each) => hasCode(each, 'HF_ECLOSED', 'HF_LOST', 'HF_STALE'))) return undefined;
    } else if (hasCode(reason, 'HF_LOST')) {
      return { error: isAbort ? reason : error };
    } else if (hasCode(error, 'HF_LOST', 'HF_STALE')) {
      return { error }; // a guard or the release can learn of the loss before the signal does
    }
    throw error;
  }

  #report(error: unknown): void {
    if (this.#options.onError) return this.#options.onError(error);
    const kind = hasCode(error, 'HF_LOST') ? 'loss' : 'leader';
    warnSparingly(kind, `a leader stands by again after ${error}; its lock is ${listNames([this.#name])}`);
  }

  async #backOff(): Promise<void> {
    const stopped = Promise.withResolvers();
    const unsubscribe = onAbort(this.#stop.signal, stopped.resolve);
    await within(this.#pause, stopped.promise);
    unsubscribe();
    this.#pause = Math.min(2 * this.#pause, PAUSE_MAX);
  }
}

/** Axios and the databases have errors of their own for a request that was cancelled. */
function isCancellation(error: Record<string, unknown>): boolean {
  if (error.name === 'AbortError' || error.code === 'ERR_CANCELED') return true;
  return /^(57014|1317)$/.test(findServerError(error)?.code ?? '');
}

function checkOptions(work: unknown, options: LeadOptions): void {
  const unknown = Object.keys(options).find((name) => !['signal', 'onError', 'fair', 'note'].includes(name));
  if (unknown) throw new HoldfastError('HF_EINVALID', `lead() has no option ${unknown}`);
  if (typeof work !== 'function') throw new HoldfastError('HF_EINVALID', 'the work of lead() must be a function');
  if (options.onError !== undefined && typeof options.onError !== 'function') {
    throw new HoldfastError('HF_EINVALID', 'onError must be a function');
  }
  checkSignal(options);
}
