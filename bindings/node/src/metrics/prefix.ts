// SPDX-License-Identifier: MIT
/** The label `prefix` of a name, by the rules in docs/reference/metrics.md. */
import { newPrefixWaits, ofProcess, OTHER } from './figures';

/** This many prefixes get a series at their first wait. The rest, up to the maximum, need a slow wait. */
export const PREFIXES_FIRST = 20;
export const PREFIXES_MAX = 40;

const BYTES_MAX = 64;
const PREFIX = /[/:]*.*?(?=[/:]|#holdfast-|$)/sy;
const NEEDS_NO_CHANGE = /^[\w ./:-]{0,64}$/;

/** Gives the distinct labels. A new prefix gets a series if the process has fewer than `limit`, besides `OTHER`. */
export function labelsOf(names: readonly string[], limit: number): string[] {
  if (names.length === 1) return [admit(names[0], limit)];
  return [...new Set(names.map((name) => admit(name, limit)))];
}

function admit(name: string, limit: number): string {
  const label = labelOf(name);
  if (ofProcess.prefixes.has(label)) return label;
  if (ofProcess.prefixes.size > limit) return OTHER;
  ofProcess.prefixes.set(label, newPrefixWaits());
  return label;
}

export function labelOf(name: string): string {
  PREFIX.lastIndex = 0;
  PREFIX.test(name);
  const prefix = name.slice(0, PREFIX.lastIndex);
  if (NEEDS_NO_CHANGE.test(prefix)) return prefix;
  return prefix === OTHER ? prefix.replace('(', escapeByte) : escape(shorten(prefix));
}

/** A buffer takes only whole characters. */
function shorten(prefix: string): Buffer {
  const bytes = Buffer.allocUnsafe(BYTES_MAX);
  return bytes.subarray(0, bytes.write(prefix));
}

function escape(bytes: Buffer): string {
  const text = bytes.toString();
  if (!/\p{Cc}/u.test(text)) return text.replaceAll('\\', escapeByte);
  return bytes.toString('latin1').replace(/[^ -~]|\\/g, escapeByte);
}

function escapeByte(character: string): string {
  return `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`;
}
