// SPDX-License-Identifier: MIT
/** Gives each metric its figures. */
import { BOUNDS, type AgentGauges, type Figures, type Histogram, type PrefixWaits } from './figures';
import { FAMILIES } from './metric-table';
import type { MetricFamily, MetricSample } from './snapshot';

const PREFIX = 'holdfast_client_';

type Name = keyof typeof FAMILIES;
/** One number, or one for each value of the label. */
type Reading = number | [label: string, value: number][] | Histogram;

export function familiesOf(figures: Figures, agents: AgentGauges[]): MetricFamily[] {
  const readings = readingsOf(figures, agents);
  return Object.entries(FAMILIES).map(([key, { type, help, label }]) => {
    const name = PREFIX + key;
    const samples = samplesOf(type === 'counter' ? `${name}_total` : name, label, readings[key as Name]);
    return { name, help, type, samples };
  });
}

function readingsOf(figures: Figures, agents: AgentGauges[]): Record<Name, Reading> {
  const { counts, prefixes } = figures;
  const sum = (gauge: keyof AgentGauges): number => agents.reduce((total, agent) => total + agent[gauge], 0);
  const byPrefix = (figure: keyof PrefixWaits): Reading => [...prefixes].map(([key, waits]) => [key, waits[figure]]);
  return {
    held: counts.held,
    waiting: counts.waiting,
    unanswered_acquires: sum('unanswered'),
    unconfirmed_acquires: sum('unconfirmed'),
    undelivered_releases: sum('undelivered'),
    linger_seconds: Math.max(0, ...agents.map((agent) => agent.linger)) / 1000,
    acquires: Object.entries(figures.acquires),
    released: counts.released,
    lost: counts.lost,
    renewed: counts.renewed,
    requests: Object.entries({ attempt: counts.attempts, release: counts.releases, renew: counts.renewals }),
    unrecorded: counts.unrecorded,
    request_errors: counts.errors,
    notifications: counts.notifications,
    wait_seconds: figures.waits,
    hold_seconds: figures.holds,
    transactions: Object.entries(figures.transactions),
    take_overs: counts.takeOvers,
    prefix_waiting: byPrefix('waiting'),
    prefix_waits: byPrefix('waits'),
    prefix_wait_seconds: byPrefix('seconds'),
    agent_restarts: counts.restarts,
    agents_down: sum('down'),
  };
}

function samplesOf(name: string, label: string, reading: Reading): MetricSample[] {
  if (typeof reading === 'number') return [{ name, labels: {}, value: reading }];
  if (Array.isArray(reading)) return reading.map(([key, value]) => ({ name, labels: { [label]: key }, value }));
  let count = 0;
  const buckets: Reading = reading.buckets.map((each, index) => [BOUNDS[index]?.toFixed(6) ?? '+Inf', (count += each)]);
  return [
    ...samplesOf(`${name}_bucket`, 'le', buckets),
    ...samplesOf(`${name}_count`, '', count),
    ...samplesOf(`${name}_sum`, '', reading.seconds),
  ];
}
