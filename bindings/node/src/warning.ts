// SPDX-License-Identifier: MIT
/** Warnings that would otherwise come with each call. */
import { monotonicNow } from './instant';

const MINUTE = 60_000;
const LINES_PER_MINUTE = 10;

const topics = new Set<string>();
const kinds = new Map<string, { times: number[]; leftOut: number }>();

/** Emits only the first warning of a topic in this process. */
export function warnOnce(topic: string, message: string): void {
  if (topics.has(topic)) return;
  topics.add(topic);
  process.emitWarning(message, 'HoldfastWarning');
}

/** Emits at most 10 warnings of a kind in any minute. The next one says how many were left out. */
export function warnSparingly(kind: string, message: string, now = monotonicNow()): void {
  const { times = [], leftOut = 0 } = kinds.get(kind) ?? {};
  const recent = times.filter((time) => now - time < MINUTE);
  if (recent.length >= LINES_PER_MINUTE) {
    kinds.set(kind, { times, leftOut: leftOut + 1 });
    return;
  }
  kinds.set(kind, { times: [...recent, now], leftOut: 0 });
  process.emitWarning(leftOut > 0 ? `${message} (similar warnings left out: ${leftOut})` : message, 'HoldfastWarning');
}
