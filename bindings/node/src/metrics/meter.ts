// SPDX-License-Identifier: MIT
/** Counts each event for its store and for the process, so that the process need not remember a closed store. */
import { monotonicNow } from '../instant';
import {
  newPrefixWaits,
  observe,
  ofProcess,
  OTHER,
  type AcquireOutcome,
  type Count,
  type Figures,
  type PrefixWaits,
  type TransactionOutcome,
} from './figures';
import { labelsOf, PREFIXES_FIRST, PREFIXES_MAX } from './prefix';

const SLOW_SECONDS = 1;

export interface Wait {
  names: readonly string[];
  labels: string[];
  began: number;
}

export class Meter {
  readonly targets: readonly Figures[];

  constructor(ofStore?: Figures) {
    this.targets = ofStore ? [ofStore, ofProcess] : [ofProcess];
  }

  add(count: Count, amount = 1): void {
    for (const { counts } of this.targets) counts[count] += amount;
  }

  countTransaction(outcome: TransactionOutcome): void {
    for (const { transactions } of this.targets) transactions[outcome]++;
  }

  beginAcquire(names: readonly string[]): Wait {
    for (const { counts } of this.targets) counts.waiting++;
    return this.beginWait(names);
  }

  /** An acquire that a mark has answered has no outcome. */
  endAcquire(wait: Wait, outcome: AcquireOutcome | undefined): void {
    const seconds = this.endWait(wait, outcome === 'acquired' || outcome === 'busy');
    for (const { counts, acquires, waits } of this.targets) {
      counts.waiting--;
      if (outcome) acquires[outcome]++;
      if (outcome === 'acquired') observe(waits, seconds);
    }
  }

  countRelease(grantedAt: number): void {
    const seconds = (monotonicNow() - grantedAt) / 1000;
    for (const { counts, holds } of this.targets) {
      counts.released++;
      observe(holds, seconds);
    }
  }

  beginWait(names: readonly string[]): Wait {
    const labels = labelsOf(names, PREFIXES_FIRST);
    for (const figures of this.targets) {
      for (const label of labels) seriesOf(figures, label).waiting++;
    }
    return { names, labels, began: monotonicNow() };
  }

  /** Returns the wait's seconds. A failure earns no series, or an outage would use them all up. */
  endWait({ names, labels, began }: Wait, wasGrantedOrBusy: boolean): number {
    const seconds = (monotonicNow() - began) / 1000;
    const earnsSeries = wasGrantedOrBusy && seconds >= SLOW_SECONDS && labels.includes(OTHER);
    const finalLabels = earnsSeries ? labelsOf(names, PREFIXES_MAX) : labels;
    for (const figures of this.targets) {
      for (const label of labels) seriesOf(figures, label).waiting--;
      for (const label of finalLabels) {
        const series = seriesOf(figures, label);
        series.waits++;
        series.seconds += seconds;
      }
    }
    return seconds;
  }
}

export const withoutStore = new Meter();

function seriesOf({ prefixes }: Figures, label: string): PrefixWaits {
  let series = prefixes.get(label);
  if (!series) {
    series = newPrefixWaits();
    prefixes.set(label, series);
  }
  return series;
}
