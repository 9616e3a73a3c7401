// SPDX-License-Identifier: MIT
/** The numbers of a store or of the process. They are plain data, because several copies of the package share them. */
import { FAMILIES } from './metric-table';

const ACQUIRE_OUTCOMES = FAMILIES.acquires.values;
const TRANSACTION_OUTCOMES = FAMILIES.transactions.values;
export const AGENT_COUNTERS = [
  'renewed',
  'attempts',
  'releases',
  'renewals',
  'errors',
  'notifications',
  'unrecorded',
] as const;
const OWN_COUNTS = ['held', 'waiting', 'released', 'lost', 'takeOvers', 'restarts'] as const;

export type AcquireOutcome = (typeof ACQUIRE_OUTCOMES)[number];
export type TransactionOutcome = (typeof TRANSACTION_OUTCOMES)[number];
export type Count = (typeof OWN_COUNTS | typeof AGENT_COUNTERS)[number];

/** The label of all prefixes that have no series of their own. */
export const OTHER = '(other)';
/** The histograms' bounds in seconds, which double from 128 microseconds. */
export const BOUNDS = Array.from({ length: 24 }, (_, index) => (128 * 2 ** index) / 1e6);

export interface Histogram {
  /** Each counts only the times since the previous bound. The last one has no bound. */
  buckets: number[];
  seconds: number;
}

export interface PrefixWaits {
  waiting: number;
  waits: number;
  seconds: number;
}

export interface AgentGauges {
  unanswered: number;
  unconfirmed: number;
  undelivered: number;
  /** In milliseconds. */
  linger: number;
  down: number;
}

export interface Figures {
  counts: Record<Count, number>;
  acquires: Record<AcquireOutcome, number>;
  transactions: Record<TransactionOutcome, number>;
  waits: Histogram;
  holds: Histogram;
  prefixes: Map<string, PrefixWaits>;
  /** One for each store that has connected and is still open. `refresh()` also brings `counts` up to date. */
  agents: Set<{ refresh(): Promise<AgentGauges> }>;
}

/** A bundler may load several copies of this package. The symbol's number must change with the shape of `Figures`. */
export const ofProcess = ((globalThis as Record<symbol, Figures | undefined>)[Symbol.for('holdfast.figures.2')] ??=
  newFigures());

export function newFigures(): Figures {
  return {
    counts: zeros([...OWN_COUNTS, ...AGENT_COUNTERS]),
    acquires: zeros(ACQUIRE_OUTCOMES),
    transactions: zeros(TRANSACTION_OUTCOMES),
    waits: newHistogram(),
    holds: newHistogram(),
    prefixes: new Map([[OTHER, newPrefixWaits()]]),
    agents: new Set(),
  };
}

function zeros<Key extends string>(keys: readonly Key[]): Record<Key, number> {
  return Object.fromEntries(keys.map((key) => [key, 0])) as Record<Key, number>;
}

function newHistogram(): Histogram {
  return { buckets: new Array(BOUNDS.length + 1).fill(0), seconds: 0 };
}

export function newPrefixWaits(): PrefixWaits {
  return { waiting: 0, waits: 0, seconds: 0 };
}

export function observe(histogram: Histogram, seconds: number): void {
  let index = 0;
  while (index < BOUNDS.length && seconds > BOUNDS[index]) index++;
  histogram.buckets[index]++;
  histogram.seconds += seconds;
}
