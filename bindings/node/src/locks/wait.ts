// SPDX-License-Identifier: MIT
/** One wait for a lock, and what can end it early. */
import { isTimeout, onAbort } from '../signals';
import { within } from '../timers';
import { warnOnce } from '../warning';
import type { Agent, Answer } from './agent';
import type { Holding } from './nesting';
import type { LockOptions } from './options';
import { errorOf, failure, type Reply } from './protocol';

/** The agent knows the cause without asking the store, so it answers at once unless it hangs. */
const CAUSE_PATIENCE = 250;
const FIRST_NESTING_CHECK = 100;
/** `Promise.race()` leaves no sign in a stack trace. Work that races the call with a timer has this long to go on. */
const NESTING_PATIENCE = 10_000;
const ABORTED = failure('HF_CANCELLED', 'the wait was aborted');

/**
 * Rejects with the reason of a signal that aborts the wait.
 *
 * @param holdings the running work of this store that holds one of the names, and might be awaiting this call
 */
export function waitForLock(agent: Agent, request: object, options: LockOptions, holdings: Holding[]): Promise<Answer> {
  const mayEndEarly = options.signal || holdings.length > 0;
  if (mayEndEarly) return waitAndWatch(agent, request, options, holdings);
  return new Promise((resolve) => agent.acquire(request, resolve));
}

async function waitAndWatch(
  agent: Agent,
  request: object,
  { signal }: LockOptions,
  holdings: Holding[],
): Promise<Answer> {
  const { promise: answer, resolve } = Promise.withResolvers<Answer>();
  const id = agent.acquire(request, resolve);

  let abortion: Promise<unknown> | undefined;
  const abort = (reason: unknown) => {
    abortion ??= explain(reason, agent, id);
    agent.withdraw(id, ABORTED);
  };
  const unsubscribe = onAbort(signal, abort);
  if (holdings.length > 0) await refuseNesting(agent, id, answer, holdings);
  const outcome = await answer;
  unsubscribe();
  if (outcome === ABORTED) throw await abortion;
  return outcome;
}

/** Returns once the wait has ended. The work may await the call only later, so the check is repeated. */
async function refuseNesting(agent: Agent, id: number, answer: Promise<Answer>, holdings: Holding[]): Promise<void> {
  for (let pause = FIRST_NESTING_CHECK; !(await within(pause, answer)); pause *= 2) {
    const holding = holdings.find((each) => each.awaitsCaller());
    if (!holding) continue;
    warnOnce('nesting', holding.refusal().text);
    if (await within(NESTING_PATIENCE, answer)) return;
    if (holding.awaitsCaller()) agent.withdraw(id, holding.refusal());
  }
}

async function explain(reason: unknown, agent: Agent, id: number): Promise<unknown> {
  if (!isTimeout(reason)) return reason;
  return withCause(reason, await within(CAUSE_PATIENCE, agent.call({ op: 'cause', of: id })));
}

/** A timeout on a dead store would look like a busy lock. So that `TimeoutError` gets the failure as its cause. */
export function withCause(reason: unknown, cause: Reply | undefined): unknown {
  if (!isTimeout(reason) || !cause || !isFailure(cause)) return reason;
  const timeout = new DOMException(`the wait for the lock has timed out: ${cause.text}`, 'TimeoutError');
  return Object.assign(timeout, { cause: errorOf(cause) });
}

/** The statuses of failures begin with HF_E, unlike HF_OK and HF_BUSY. */
function isFailure({ status }: Reply): boolean {
  return status.startsWith('HF_E');
}
