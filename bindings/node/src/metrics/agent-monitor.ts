// SPDX-License-Identifier: MIT
/** Follows the agents of one store: their figures, their deaths, and their replacements. */
import type { Agent, AgentEvents } from '../locks/agent';
import { isOutage, type Reply, type Stats } from '../locks/protocol';
import { within } from '../timers';
import { warnSparingly } from '../warning';
import { AGENT_COUNTERS, type AgentGauges } from './figures';
import type { Meter } from './meter';

const PATIENCE = 980;
/** After the event loop was blocked, a timer fires before the answer in the pipe is read. */
const LAST_LOOK = 20;

export class AgentMonitor implements AgentEvents {
  readonly #meter: Meter;
  #agent?: Agent;
  #hasDied = false;
  #last?: Stats;
  /** Tells whether the answer came in time. All scrapes share it until the answer comes, so nothing piles up. */
  #question?: Promise<boolean>;

  constructor(meter: Meter) {
    this.#meter = meter;
  }

  onHello(agent: Agent, reply: Reply): void {
    if (isOutage(reply)) this.#meter.add('errors');
    if (reply.status !== 'HF_OK') return;
    this.#agent = agent;
    for (const { agents } of this.#meter.targets) agents.add(this);
    if (!this.#hasDied) return;
    this.#hasDied = false;
    this.#meter.add('restarts');
    warnSparingly('agent back', 'the agent is back: a new one has connected to the store');
  }

  onDeath(agent: Agent): void {
    if (agent !== this.#agent) return; // it has never connected, and the call that has started it reports that
    this.#hasDied = true;
    this.#agent = this.#last = this.#question = undefined;
    const effect = 'its names may stay taken until their leases end, and the next call starts a new agent';
    void agent.causeOfDeath().then((cause) => warnSparingly('agent died', `the agent has died (${cause}); ${effect}`));
  }

  onStats(agent: Agent, stats: Stats): void {
    if (agent !== this.#agent) return;
    for (const counter of AGENT_COUNTERS) this.#meter.add(counter, stats[counter] - (this.#last?.[counter] ?? 0));
    this.#last = stats;
    this.#question = undefined;
  }

  async refresh(): Promise<AgentGauges> {
    if (this.#agent) this.#question ??= comesInTime(this.#agent.askForStats());
    const isSilent = (await this.#question) === false;
    const { unanswered = 0, unconfirmed = 0, undelivered = 0, linger = 0 } = this.#last ?? {};
    return { unanswered, unconfirmed, undelivered, linger, down: Number(this.#hasDied || isSilent) };
  }

  close(): void {
    for (const { agents } of this.#meter.targets) agents.delete(this);
  }
}

async function comesInTime(answer: Promise<void>): Promise<boolean> {
  const hasCome = answer.then(() => true);
  return (await within(PATIENCE, hasCome)) ?? (await within(LAST_LOOK, hasCome)) ?? false;
}
