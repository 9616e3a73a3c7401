// SPDX-License-Identifier: MIT
/** The waits and leases of one `holdfast serve`, under the safety rules of cli/serve/protocol.md. */
import { closeSync, openSync } from 'node:fs';
import { HoldfastError, type ErrorCode } from '../error';
import { Instant, monotonicNow } from '../instant';
import { sleep, startTimer, stopTimer, within } from '../timers';
import { Channel } from './channel';
import { IdMap } from './id-map';
import type { Launch } from './launch';
import { Lease } from './lease';
import { failure, type Reply, type Stats } from './protocol';

const HELLO_PATIENCE = 60_000;
const LEAST_PATIENCE = 10_000;
const TICKS_PER_WATCHDOG = 10;
/** How long the agent tries to write the mark of finished work, if the store fails. The command waits as long. */
const MARK_PATIENCE = 30_000;
/** How long a closed agent keeps the event loop alive. A thread that ends before its child leaves a zombie. */
const EXIT_PATIENCE = 2_000;
const DRAIN_POLL = 5;

export const CLOSED = failure('HF_ECLOSED', 'the store was closed');

/** The outcome of a wait. It has a lease if it is a grant. */
export type Answer = Reply & { lease?: Lease };

export interface AgentEvents {
  /** The agent has connected to the store, or has failed to. */
  onHello(agent: Agent, reply: Reply): void;
  onStats(agent: Agent, stats: Stats): void;
  onDeath(agent: Agent): void;
}

export class Agent {
  /** The reply to hello, or the failure of the start. */
  readonly ready: Promise<Reply>;

  readonly #channel: Channel;
  readonly #events: AgentEvents;
  readonly #waits = new IdMap<(answer: Answer) => void>();
  readonly #leases = new IdMap<Lease>();
  #pin?: number;
  #watchdog = HELLO_PATIENCE;
  #timer?: NodeJS.Timeout;
  #due = Infinity;
  /** The time of the ticks since the unanswered ping. A pause of this process counts as one tick. */
  #silence?: number;

  constructor(launch: Launch, events: AgentEvents) {
    this.#events = events;
    this.#channel = new Channel(launch, {
      onLost: (id) => this.#leases.get(id)?.end('lost'),
      onEnd: () => this.#cleanUp(),
    });
    this.ready = new Promise((resolve) => this.#send(launch.hello, (reply) => resolve(this.#greeted(reply, launch))));
    this.#channel.pause(); // no acquire may precede the pin
  }

  get hasEnded(): boolean {
    return this.#channel.ended !== undefined;
  }

  causeOfDeath(): Promise<string> {
    return this.#channel.causeOfDeath();
  }

  #greeted(reply: Reply, launch: Launch): Reply {
    const refusal =
      reply.status === 'HF_OK'
        ? (refuseOldAgent(reply, launch) ?? refuseLocalStore(reply, launch) ?? this.#openPin(reply))
        : reply;
    if (refusal) {
      this.#channel.abandon(refusal);
      this.#events.onHello(this, refusal);
      return refusal;
    }
    this.#watchdog = reply.watchdog;
    this.#channel.resume();
    this.#tickWithin(this.#tickInterval);
    this.#events.onHello(this, reply);
    return reply;
  }

  /** While this FIFO is open, SQLite does not free the locks of a killed agent before their leases end. */
  #openPin(reply: Reply): Reply | undefined {
    try {
      if (reply.pin) this.#pin = openSync(reply.pin, 'r+');
      return undefined;
    } catch (error) {
      return failure('HF_EREFUSED', `SQLite needs an agent that shares this program's files: ${error}`);
    }
  }

  call(request: object): Promise<Reply> {
    return new Promise((resolve) => this.#send(request, resolve));
  }

  /** The figures go to `onStats`. The request delays neither a shutdown nor the program's exit. */
  askForStats(): Promise<void> {
    return new Promise((resolve) => {
      this.#channel.sendInBackground({ op: 'stats' }, (reply) => {
        if (reply.status === 'HF_OK') this.#events.onStats(this, reply as Stats);
        resolve();
      });
    });
  }

  #send(request: object, done: (reply: Reply) => void): number {
    this.#tickWithin(this.#tickInterval);
    return this.#channel.send(request, done);
  }

  /** Begins a wait, and returns its id. `answer` is called once. */
  acquire(request: object, answer: (answer: Answer) => void): number {
    const id = this.#ask(request, (reply: Answer, asked) => {
      const wasWithdrawn = !this.#waits.take(id);
      if (wasWithdrawn) return;
      if (reply.status === 'HF_OK') reply.lease = this.#addLease(id, new Lease(asked, reply));
      answer(reply);
    });
    this.#waits.set(id, answer);
    return id;
  }

  /** If the reply was delayed, little of a grant's time may be left. In that case it first asks for a new promise. */
  #ask(request: object, done: (reply: Reply, asked: Instant) => void): number {
    const asked = new Instant();
    return this.#send(request, (reply) => {
      const isFresh = reply.valid - asked.elapsed > 5 * reply.margin;
      if (reply.status !== 'HF_OK' || isFresh) return done(reply, asked);
      const again = new Instant();
      if (reply.until !== undefined) reply.until -= asked.elapsed;
      this.#send({ op: 'ping' }, ({ grants }) => done({ ...reply, valid: new Map(grants).get(reply.id) ?? 0 }, again));
    });
  }

  #addLease(id: number, lease: Lease): Lease {
    this.#leases.set(id, lease);
    this.#tickWithin(lease.untilTick);
    return lease;
  }

  /** Ends a wait with this answer, unless it has ended. If its grant is on the way, the agent releases that. */
  withdraw(id: number, answer: Reply): void {
    const wait = this.#waits.take(id);
    if (!wait) return;
    void this.call({ op: 'release', of: id });
    wait(answer);
  }

  /** Sends extend or keep, and gives the lease the new times. */
  prolong(id: number, lease: Lease, request: { op: 'extend' | 'keep'; lease?: number }): Promise<Reply> {
    const asked = new Instant();
    return new Promise((resolve) => {
      this.#send({ ...request, of: id }, (reply) => {
        if (reply.status === 'HF_OK') lease.replace(asked, reply);
        if (reply.status === 'HF_LOST') lease.end('lost');
        resolve(reply);
      });
    });
  }

  /** With a result, it marks the work as done, and waits out a short outage for that. */
  release(id: number, result?: string): Promise<Reply> {
    this.#leases.take(id);
    const wait = result === undefined ? undefined : MARK_PATIENCE;
    return this.call({ op: 'release', of: id, result, wait });
  }

  /** Ends all waits and leases. The agent keeps each grant until its promise ends, since its work may still run. */
  close(): void {
    for (const lease of this.#leases.values()) lease.end('closed');
    void this.askForStats(); // the process's metrics include closed stores
    this.#channel.end(CLOSED);
  }

  /** Withdraws the waits, lets the holders release, closes, and waits for the exit. It rejects if something is left. */
  async shutDown(timeout: number): Promise<void> {
    const deadline = monotonicNow() + timeout;
    for (const [id] of this.#waits.entries()) this.withdraw(id, CLOSED);
    while (this.#isInUse() && monotonicNow() < deadline) await sleep(DRAIN_POLL);
    const held = this.#liveLeases().length;
    this.close();
    if (held > 0) throw stillHeld(held, timeout);
    const exitCode = await within(deadline - monotonicNow(), this.#channel.exited);
    if (exitCode === undefined) throw undelivered('HF_EUNREACHABLE', `has not finished within ${timeout} ms`);
    if (exitCode === null) throw undelivered('HF_EAGENT', 'has died');
    if (exitCode !== 0) throw undelivered('HF_EUNREACHABLE', 'has ended with a failure');
  }

  /** Resolves once the agent has exited, or after `EXIT_PATIENCE`. */
  async awaitExitBriefly(): Promise<void> {
    await within(EXIT_PATIENCE, this.#channel.exited);
  }

  #isInUse(): boolean {
    return !this.#channel.isIdle || this.#liveLeases().length > 0;
  }

  #liveLeases(): Lease[] {
    return [...this.#leases.values()].filter((lease) => !lease.hasEnded);
  }

  /** Work may go on until the last deadline, so the pin stays open that long. */
  #cleanUp(): void {
    let lastDeadline = 0;
    for (const lease of this.#leases.values()) lastDeadline = Math.max(lastDeadline, lease.untilDeadline);
    const pin = this.#pin;
    if (pin !== undefined) startTimer(Math.max(lastDeadline, this.#watchdog), () => closeSync(pin)).unref();
    if (this.#leases.size === 0) void this.awaitExitBriefly();
    if (this.#channel.ended?.status === 'HF_EAGENT') this.#events.onDeath(this);
  }

  get #tickInterval(): number {
    return this.#watchdog / TICKS_PER_WATCHDOG;
  }

  #tickWithin(ms: number): void {
    const due = monotonicNow() + ms;
    if (due >= this.#due) return;
    this.#due = due;
    stopTimer(this.#timer);
    this.#timer = startTimer(ms, () => this.#tick()).unref();
  }

  /** Signals losses, pings so that the agent keeps the grants and waits, and kills an agent that hangs. */
  #tick(): void {
    const lateness = this.hasEnded ? 0 : monotonicNow() - this.#due; // a dead agent confirms no lease
    this.#due = Infinity;
    const next = this.#tickLeases(lateness);
    if (this.#leases.size === 0 && this.#channel.isIdle) return;
    this.#tickWithin(next);
    if (this.#silence === undefined) return this.#ping();
    this.#silence += next;
    if (this.#silence > Math.max(this.#watchdog, LEAST_PATIENCE)) this.#channel.killSilentAgent();
  }

  /** Returns the time until the next tick. */
  #tickLeases(lateness: number): number {
    let next = this.#tickInterval;
    for (const [id, lease] of this.#leases.entries()) {
      lease.tick(lateness);
      if (lease.hasEnded) this.#leases.take(id);
      else next = Math.min(next, lease.untilTick);
    }
    return next;
  }

  #ping(): void {
    const asked = new Instant();
    this.#silence = 0;
    this.#send({ op: 'ping' }, ({ grants = [] }) => {
      this.#silence = undefined;
      for (const [id, valid] of grants) this.#leases.get(id)?.renew(asked, valid);
      // An event loop that is often blocked has few turns, so it cannot spare one for the next tick.
      if (grants.length > 0 && asked.elapsed > this.#tickInterval) this.#ping();
    });
  }
}

/** An agent with the newest feature has all. */
function refuseOldAgent({ features }: Reply, { argv: [command] }: Launch): Reply | undefined {
  if (features?.includes('request_sha256')) return undefined;
  return failure('HF_EAGENT', `the agent ${command} is too old; install the agent of this client's release`);
}

function refuseLocalStore({ shared, url }: Reply, { mustBeShared }: Launch): Reply | undefined {
  if (!mustBeShared || shared === 1) return undefined;
  const remedy = 'give open() the URL of a server, or set HOLDFAST_STORE';
  return failure('HF_EUNSUPPORTED', `the store ${url} excludes no other machine; ${remedy}`);
}

function stillHeld(count: number, timeout: number): HoldfastError {
  const finding = `the shutdown has waited ${timeout} ms, but the program still holds ${count} of its locks`;
  return new HoldfastError('HF_BUSY', `${finding}; they are lost now. Stop the work first, or raise the timeout`);
}

function undelivered(code: ErrorCode, finding: string): HoldfastError {
  const effect = 'so the store may have missed a release or a mark: a name may stay taken, or work may run again';
  return new HoldfastError(code, `the agent ${finding}, ${effect}`);
}
