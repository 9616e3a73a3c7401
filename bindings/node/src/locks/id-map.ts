// SPDX-License-Identifier: MIT
/**
 * Short-lived values by the ids of their requests.
 *
 * A `Map` whose keys keep changing replaces its table again and again. V8 keeps the discarded tables of an old `Map`
 * until a full collection, and with them all that their values refer to. That took a sixth of the client's time.
 */
export class IdMap<T extends object> {
  readonly #values: Record<number, T> = Object.create(null);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): T | undefined {
    return this.#values[id];
  }

  set(id: number, value: T): void {
    if (!this.#values[id]) this.#size++;
    this.#values[id] = value;
  }

  /** Removes the value, and gives it. */
  take(id: number): T | undefined {
    const value = this.#values[id];
    if (!value) return undefined;
    delete this.#values[id];
    this.#size--;
    return value;
  }

  /** Leaves out the entries that are removed meanwhile. */
  *entries(): Generator<[number, T]> {
    for (const id in this.#values) yield [Number(id), this.#values[id]];
  }

  *values(): Generator<T> {
    for (const [, value] of this.entries()) yield value;
  }
}
