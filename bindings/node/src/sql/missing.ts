// SPDX-License-Identifier: MIT
/** Remembers for a while that a database lacks a routine, so that not every call fails on it first. */
import { monotonicNow } from '../lease';
import { lacksRoutine } from './refusals';

const MEMORY = 60_000;

type Routine = `holdfast_${'begin' | 'open' | 'begin_v2' | 'open_v2' | 'join_v2' | 'enter'}`;

let missedAt = new WeakMap<object, Partial<Record<Routine, number>>>();

export function isMissing(origin: object, routine: Routine): boolean {
  const time = missedAt.get(origin)?.[routine];
  return time !== undefined && monotonicNow() - time < MEMORY;
}

export function noteMissing(origin: object, routine: Routine): void {
  missedAt.set(origin, { ...missedAt.get(origin), [routine]: monotonicNow() });
}

/** Calls `newer`, which uses this routine of MySQL, or `older` if the database lacks it. */
export async function preferring<T>(
  origin: object,
  routine: Routine,
  newer: () => Promise<T>,
  older: () => Promise<T>,
): Promise<T> {
  if (isMissing(origin, routine)) return older();
  try {
    return await newer();
  } catch (error) {
    if (!lacksRoutine(error)) throw error;
    noteMissing(origin, routine);
    return older();
  }
}

/** It forgets all databases, since several pools may lead to the one that has changed. */
export function forgetMissing(): void {
  missedAt = new WeakMap();
}
