// SPDX-License-Identifier: MIT
/** The limits of names and keys, and their form in messages. */
import { HoldfastError } from './error';

const NAME_MAX = 1024;
const NAMES_MAX = 1000;
const KEY_MAX = 2048;
const LISTED_MAX = 8;
const SHOWN_MAX = 100;

/** Takes one name or an array, and gives a copy. */
export function checkNames(given: unknown): string[] {
  return listOf(given).map(checkUnreserved);
}

/** The same for one request to the agent, which knows where a reserved name is allowed. */
export function checkStoreNames(given: unknown): string[] {
  const names = listOf(given);
  if (names.length <= NAMES_MAX) return names;
  throw new HoldfastError('HF_EINVALID', `a lock has at most ${NAMES_MAX} names, but this one has ${names.length}`);
}

function listOf(given: unknown): string[] {
  return (Array.isArray(given) ? Array.from(given) : [given]).map(checkName);
}

function checkUnreserved(name: string): string {
  if (!name.includes('#holdfast-')) return name;
  const rule = "which is reserved for Holdfast's own names";
  throw new HoldfastError('HF_EINVALID', `${quote(name)} contains "#holdfast-", ${rule}; choose another`);
}

function checkName(name: unknown): string {
  if (typeof name !== 'string') {
    throw new HoldfastError('HF_EINVALID', 'the names must be a string or an array of strings');
  }
  if (name === '' || Buffer.byteLength(name) > NAME_MAX || name.includes('\0')) {
    const remedy = `pass 1 to ${NAME_MAX} bytes of UTF-8 without NUL`;
    throw new HoldfastError('HF_EINVALID', `${quote(name)} is no name; ${remedy}`);
  }
  checkText('name', name);
  return name;
}

export function checkKey(key: string): void {
  const length = Buffer.byteLength(key);
  if (length === 0 || length > KEY_MAX) {
    throw new HoldfastError('HF_EINVALID', `the key has ${length} bytes; pass one of 1 to ${KEY_MAX} bytes in UTF-8`);
  }
  checkText('key', key);
  checkUnreserved(key);
}

/** UTF-8 would give all lone surrogates the same bytes. */
export function checkText(what: string, text: string): void {
  if (/\p{Surrogate}/u.test(text)) {
    throw new HoldfastError('HF_EINVALID', `the ${what} has a lone surrogate; pass text that UTF-8 can hold`);
  }
}

/** Shows only the beginning of a long text. `JSON.stringify()` alone would keep characters that control a terminal. */
export function quote(text: string): string {
  const escape = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  const shown = JSON.stringify(text.slice(0, SHOWN_MAX)).replace(/[\p{Cc}\u2028\u2029]/gu, escape);
  return text.length > SHOWN_MAX ? `${shown}... (${Buffer.byteLength(text)} bytes)` : shown;
}

export function listNames(names: readonly string[]): string {
  const listed = `[${names.slice(0, LISTED_MAX).map(quote).join()}]`;
  return names.length > LISTED_MAX ? `${listed} and ${names.length - LISTED_MAX} more` : listed;
}
