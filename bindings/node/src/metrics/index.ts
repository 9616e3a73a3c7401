// SPDX-License-Identifier: MIT
/** Takes a snapshot of the metrics. */
import { familiesOf } from './families';
import { ofProcess, type Figures } from './figures';
import { Metrics } from './snapshot';

/**
 * Gives the metrics of the whole process: of all its stores, closed ones too, and of the transactions that had no
 * store. A worker thread has metrics of its own.
 *
 * It never rejects, starts no agent, and sends nothing to a store. If an agent does not answer within a second, the
 * result has that agent's last figures.
 */
export function metrics(): Promise<Metrics> {
  return scrape(ofProcess);
}

/** @internal */
export async function scrape(figures: Figures): Promise<Metrics> {
  const gauges = await Promise.all(Array.from(figures.agents, (agent) => agent.refresh()));
  return new Metrics(familiesOf(figures, gauges));
}
