// SPDX-License-Identifier: MIT
/** Changes an option of MikroORM only while a call needs it, so that nothing of Holdfast stays in the configuration. */
import type { Config, Settings } from './types';

export class TemporarySetting<Key extends keyof Settings> {
  readonly #uses = new WeakMap<Config, { count: number; own: Settings[Key]; changed: Settings[Key] }>();

  constructor(
    private readonly key: Key,
    private readonly change: (own: Settings[Key]) => Settings[Key],
  ) {}

  /** Calls that overlap share one change. */
  async during<T>(config: Config, action: () => Promise<T>): Promise<T> {
    const own = config.get(this.key);
    const use = this.#uses.get(config) ?? { count: 0, own, changed: this.change(own) };
    this.#uses.set(config, use);
    if (use.count++ === 0) config.set(this.key, use.changed);
    try {
      return await action();
    } finally {
      if (--use.count === 0) this.#uses.delete(config);
      if (use.count === 0 && config.get(this.key) === use.changed) config.set(this.key, use.own);
    }
  }
}
