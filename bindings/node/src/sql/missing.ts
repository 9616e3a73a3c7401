// SPDX-License-Identifier: MIT
/** Remembers for a while that a database lacks a routine, so that not every call fails on it first. */
import { monotonicNow } from '../lease';

const MEMORY = 60_000;

type Routine = 'holdfast_begin' | 'holdfast_open';

let missedAt = new WeakMap<object, Partial<Record<Routine, number>>>();

export function isMissing(origin: object, routine: Routine): boolean {
  const time = missedAt.get(origin)?.[routine];
  return time !== undefined && monotonicNow() - time < MEMORY;
}

export function noteMissing(origin: object, routine: Routine): void {
  missedAt.set(origin, { ...missedAt.get(origin), [routine]: monotonicNow() });
}

/** It forgets all databases, since several pools may lead to the one that has changed. */
export function forgetMissing(): void {
  missedAt = new WeakMap();
}
