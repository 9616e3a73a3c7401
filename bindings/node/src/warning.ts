// SPDX-License-Identifier: MIT
/** Warnings that would otherwise come with each call. */

const topics = new Set<string>();

/** Emits only the first warning of a topic in this process. */
export function warnOnce(topic: string, message: string): void {
  if (topics.has(topic)) return;
  topics.add(topic);
  process.emitWarning(message, 'HoldfastWarning');
}
