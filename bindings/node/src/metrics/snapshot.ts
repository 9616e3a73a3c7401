// SPDX-License-Identifier: MIT
/** The metrics at one moment, as values and as text. */
import { isDeepStrictEqual } from 'node:util';

/** One series, which is one line of the text. */
export interface MetricSample {
  /** The whole name, such as `holdfast_client_acquires_total`. */
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** The series of one metric. */
export interface MetricFamily {
  /** The name without a suffix such as `_total`, as in `holdfast_client_acquires`. */
  readonly name: string;
  readonly help: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly samples: readonly MetricSample[];
}

/** The result of `metrics()` and `Store.metrics()`. Times are in seconds. docs/reference/metrics.md has the names. */
export class Metrics {
  /** The `Content-Type` with which to serve `toString()`. */
  readonly contentType = 'application/openmetrics-text; version=1.0.0; charset=utf-8';
  /** Each result has the same families, in the same order. */
  readonly families: readonly MetricFamily[];

  /** @internal */
  constructor(families: MetricFamily[]) {
    this.families = families;
  }

  /**
   * Gives the value of the sample that has this name and exactly these labels, or `undefined` if there is none.
   *
   * ```js
   * (await metrics()).value('holdfast_client_acquires_total', { outcome: 'busy' });
   * ```
   */
  value(name: string, labels: Record<string, string> = {}): number | undefined {
    const samples = this.families.flatMap((family) => family.samples);
    return samples.find((sample) => sample.name === name && isDeepStrictEqual(sample.labels, { ...labels }))?.value;
  }

  /** Gives OpenMetrics text, which ends with the line `# EOF`. */
  toString(): string {
    return [...this.families.flatMap(linesOf), '# EOF\n'].join('\n');
  }
}

function linesOf({ name, help, type, samples }: MetricFamily): string[] {
  const unit = name.endsWith('_seconds') ? [`# UNIT ${name} seconds`] : [];
  return [`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`, ...unit, ...samples.map(lineOf)];
}

function lineOf({ name, labels, value }: MetricSample): string {
  const pairs = Object.entries(labels).map(([label, text]) => `${label}="${text.replace(/["\\]/g, '\\$&')}"`);
  return pairs.length > 0 ? `${name}{${pairs.join()}} ${value}` : `${name} ${value}`;
}
