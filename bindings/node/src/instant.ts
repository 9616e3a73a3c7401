// SPDX-License-Identifier: MIT
/** The clocks. */
import { performance } from 'node:perf_hooks';
import { runInNewContext } from 'node:vm';

// A test's fake clock must not end a lease. It replaces the globals, but neither these two clocks.
const Date: DateConstructor = runInNewContext('Date');
export const monotonicNow = performance.now.bind(performance);

/** A time on two clocks, because the monotonic one stops while the machine is suspended. */
export class Instant {
  readonly #monotonic = monotonicNow();
  readonly #wall = Date.now();

  get elapsed(): number {
    return Math.max(monotonicNow() - this.#monotonic, Date.now() - this.#wall);
  }
}
