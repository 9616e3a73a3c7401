// SPDX-License-Identifier: MIT
/**
 * Finds work that awaits the lock that it holds.
 *
 * `AsyncLocalStorage` cannot tell that. A task that the work merely starts inherits its context too, and that task
 * rightly gets the lock later. But V8's async stack trace lists exactly the functions that await the running one. So
 * each work runs under a function with a name of its own, and a long wait looks for that name in its stack trace.
 */
import { listNames } from '../names';
import type { Grant } from './grant';
import { failure, type Reply } from './protocol';

let lastNumber = 0;

/** The work that runs under one grant. */
export class Holding {
  readonly #grant: Grant;
  readonly #frame = `holdfastWork${++lastNumber}`;

  constructor(grant: Grant) {
    this.#grant = grant;
  }

  run<T>(work: () => T | PromiseLike<T>): Promise<T> {
    const frame = async () => await work();
    Object.defineProperty(frame, 'name', { value: this.#frame });
    return frame();
  }

  /** Whether this work awaits the calling async function, though perhaps only in `Promise.race()`. */
  awaitsCaller(): boolean {
    if (this.#grant.hasEnded) return false;
    const callers = awaitingFunctions();
    const index = callers.indexOf(this.#frame);
    return index >= 0 && !callers.slice(0, index).includes('any'); // Promise.any() needs only one of its promises
  }

  refusal(): Reply {
    const finding = `the work that holds ${listNames(this.#grant.names)} awaits that lock, and would never get it`;
    return failure('HF_WOULD_DEADLOCK', `${finding}; locks are not re-entrant, so pass the grant to the inner code`);
  }
}

/** The running work of one store, by the names that it holds. */
export class Holdings {
  readonly #byName = new Map<string, Holding>();

  /** A grant with a time limit is left out, because a nested call gets the lock when that limit ends. */
  async run<T>(grant: Grant, work: () => T | PromiseLike<T>): Promise<T> {
    if (grant.hasTimeLimit) return await work();
    const holding = new Holding(grant);
    for (const name of grant.names) this.#byName.set(name, holding);
    try {
      return await holding.run(work);
    } finally {
      for (const name of grant.names) {
        if (this.#byName.get(name) === holding) this.#byName.delete(name);
      }
    }
  }

  of(names: readonly string[]): Holding[] {
    return names.map((name) => this.#byName.get(name)).filter((holding) => holding !== undefined);
  }
}

/** Lists the innermost function first. If `Error` is frozen, the list is empty. */
function awaitingFunctions(): (string | null)[] {
  const { stackTraceLimit, prepareStackTrace } = Error;
  const trace: { stack?: unknown } = {};
  try {
    Reflect.set(Error, 'stackTraceLimit', Infinity);
    Reflect.set(Error, 'prepareStackTrace', (_: Error, sites: NodeJS.CallSite[]) => sites);
    Error.captureStackTrace(trace);
    return Array.isArray(trace.stack) ? trace.stack.map((site: NodeJS.CallSite) => site.getFunctionName()) : [];
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  }
}
