// SPDX-License-Identifier: MIT
/** The names and help texts of the metrics, which are the same in all languages. */
import { BOUNDS, type AgentGauges, type Figures, type Histogram, type PrefixWaits } from './figures';
import type { MetricFamily, MetricSample } from './snapshot';

const PREFIX = 'holdfast_client_';

type Series = Omit<MetricSample, 'name'>[];

export function familiesOf(figures: Figures, agents: AgentGauges[]): MetricFamily[] {
  return [...ofCalls(figures), ...ofPrefixes(figures), ...ofAgents(figures, agents)];
}

function ofCalls({ counts, acquires, transactions, waits, holds }: Figures): MetricFamily[] {
  return [
    gauge('held', 'Grants held now.', one(counts.held)),
    gauge('waiting', 'Acquires in progress.', one(counts.waiting)),
    counter('acquires', 'Finished acquires.', by('outcome', acquires)),
    counter('released', 'Grants released.', one(counts.released)),
    counter('lost', 'Grants lost before their release.', one(counts.lost)),
    histogram('wait_seconds', 'Time from the call of an acquire to its grant.', waits),
    histogram('hold_seconds', 'Time from a grant to its release.', holds),
    counter('transactions', 'Transactions by outcome.', by('outcome', transactions)),
    counter('take_overs', 'Silent holders whose transaction this program has ended.', one(counts.takeOvers)),
  ];
}

function ofPrefixes({ prefixes }: Figures): MetricFamily[] {
  const each = (figure: keyof PrefixWaits): Series =>
    Array.from(prefixes, ([prefix, waits]) => ({ labels: { prefix }, value: waits[figure] }));
  return [
    gauge('prefix_waiting', 'Callers that wait now, by the first part of the name.', each('waiting')),
    counter('prefix_waits', 'Finished waits, with any outcome.', each('waits')),
    counter('prefix_wait_seconds', 'Time spent in finished waits.', each('seconds')),
  ];
}

function ofAgents({ counts }: Figures, agents: AgentGauges[]): MetricFamily[] {
  const sum = (figure: keyof AgentGauges): Series => one(agents.reduce((total, agent) => total + agent[figure], 0));
  const linger = Math.max(0, ...agents.map((agent) => agent.linger)) / 1000;
  const requests = by('operation', { attempt: counts.attempts, release: counts.releases, renew: counts.renewals });
  return [
    gauge('unanswered_acquires', 'Acquires in progress whose last request got no reply.', sum('unanswered')),
    gauge('unconfirmed_acquires', 'Acquires in progress that wait for replicas.', sum('unconfirmed')),
    gauge('undelivered_releases', 'Releases that have not reached the store yet.', sum('undelivered')),
    gauge('linger_seconds', 'Time for which a minimum hold still needs this client.', one(linger)),
    counter('renewed', 'Leases renewed.', one(counts.renewed)),
    counter('requests', 'Requests to the store. One renewal request covers many leases.', requests),
    counter('unrecorded', 'Runs and successes of jobs that could not be recorded.', one(counts.unrecorded)),
    counter('request_errors', 'Requests to the store that failed.', one(counts.errors)),
    counter('notifications', 'Notifications received from the store.', one(counts.notifications)),
    counter('agent_restarts', 'Agents started in place of one that had died.', one(counts.restarts)),
    gauge('agents_down', 'Agents that have died and are not replaced yet, or do not answer.', sum('down')),
  ];
}

function one(value: number): Series {
  return [{ labels: {}, value }];
}

function by(label: string, values: Record<string, number>): Series {
  return Object.entries(values).map(([key, value]) => ({ labels: { [label]: key }, value }));
}

function named(name: string, series: Series): MetricSample[] {
  return series.map((sample) => ({ name: PREFIX + name, ...sample }));
}

function gauge(name: string, help: string, series: Series): MetricFamily {
  return { name: PREFIX + name, help, type: 'gauge', samples: named(name, series) };
}

function counter(name: string, help: string, series: Series): MetricFamily {
  return { name: PREFIX + name, help, type: 'counter', samples: named(`${name}_total`, series) };
}

function histogram(name: string, help: string, { buckets, seconds }: Histogram): MetricFamily {
  let count = 0;
  const cumulative = buckets.map((inBucket, index) => {
    count += inBucket;
    return { labels: { le: BOUNDS[index]?.toFixed(6) ?? '+Inf' }, value: count };
  });
  const samples = [
    ...named(`${name}_bucket`, cumulative),
    ...named(`${name}_count`, one(count)),
    ...named(`${name}_sum`, one(seconds)),
  ];
  return { name: PREFIX + name, help, type: 'histogram', samples };
}
