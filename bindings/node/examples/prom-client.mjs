// SPDX-License-Identifier: MIT
// Adds Holdfast's metrics to those that prom-client serves. Import this module once. It also works in the workers of a
// cluster that has an AggregatorRegistry.
import { metrics } from 'holdfast-locks';
import { register } from 'prom-client';

for (const { name, help, type } of (await metrics()).families) {
  register.registerMetric({
    name: type === 'counter' ? `${name}_total` : name,
    type,
    reset() {},
    async get() {
      const { samples } = (await metrics()).families.find((family) => family.name === name);
      const values = samples.map((sample) => (type === 'histogram' ? { ...sample, metricName: sample.name } : sample));
      return { name: this.name, help, type, values, aggregator: 'sum' };
    },
  });
}
