// SPDX-License-Identifier: MIT
/** The mark of work that is done once: what the caller asks for, and what the database answers. */
import { createHash } from 'node:crypto';
import { types } from 'node:util';
import { HoldfastError } from '../error';
import { NO_RESULT } from '../result';
import { warnOnce } from '../warning';
import { unknownAnswer } from './statements';

export const DEFAULT_KEEP = 86_400_000;
export const DEFAULT_WAIT = 10_000;
export const KEEP_MAX = 1e14;
export const STORE_KEEP_MAX = 366 * 86_400_000;
const WAIT_MAX = 1e11;
const KEY_MAX = 2048;

export interface Mark {
  key: string;
  /** The SHA-256 of the request in hexadecimal, or empty. */
  digest: string;
  /** In whole milliseconds. */
  keep: number;
}

export function checkKey(key: string): void {
  const length = Buffer.byteLength(key);
  if (length === 0 || length > KEY_MAX) {
    throw new HoldfastError('HF_EINVALID', `the key has ${length} bytes; pass one of 1 to ${KEY_MAX} bytes in UTF-8`);
  }
  checkText('key', key);
}

/** UTF-8 would give all lone surrogates the same bytes. */
export function checkText(what: string, text: string): void {
  if (/\p{Surrogate}/u.test(text)) {
    throw new HoldfastError('HF_EINVALID', `the ${what} has a lone surrogate; pass text that UTF-8 can hold`);
  }
}

export function requestBytes(request: string | Uint8Array): Buffer {
  if (typeof request === 'string') checkText('request', request);
  if (typeof request === 'string' || types.isUint8Array(request)) return Buffer.from(request);
  throw new TypeError('a request must be a string or bytes, such as the body of the HTTP request');
}

export function digestOf(request: string | Uint8Array | undefined): string {
  return request === undefined ? '' : createHash('sha256').update(requestBytes(request)).digest('hex');
}

export function hexOf(text: string): string {
  return Buffer.from(text).toString('hex');
}

/** `KEEP_MAX` is over 3,000 years, and so can stand for Infinity. */
export function finiteKeep(keep = DEFAULT_KEEP): number {
  return keep === Infinity ? KEEP_MAX : keep;
}

/** A wait as the routines take it. */
export function wholeWait(wait: number): number {
  return Math.min(Math.max(Math.ceil(wait), 0), WAIT_MAX);
}

/** Returns the stored result if the work is done, and nothing if it is to run now. Any other answer is an error. */
export function resultIn(answer: string | undefined, key: string | undefined): Buffer | undefined {
  if (answer === 'run') return undefined;
  if (answer === undefined || key === undefined) throw unknownAnswer('holdfast_open', answer);
  if (/^done:[0-9a-f]*$/.test(answer) && answer.length % 2 === 1) return Buffer.from(answer.slice(5), 'hex');
  if (answer === 'mismatch') throw new HoldfastError('HF_MISMATCH', `${key} was done for another request`);
  if (answer === 'bare') return resultOfBareMark(key);
  if (answer === 'unfinished') throw unfinished(key);
  throw unknownAnswer('holdfast_open', answer);
}

function resultOfBareMark(key: string): Buffer {
  warnOnce(
    'bare mark',
    `${key} has a mark but no result, and counts as done. If onceIn() of Holdfast 0.5.0 or earlier has written that ` +
      'mark, its work has committed halfway, so check its effects',
  );
  return NO_RESULT;
}

function unfinished(key: string): HoldfastError {
  return new HoldfastError(
    'HF_ETRANSACTION',
    `${key} has an unfinished mark, with no result; its work may have committed halfway, so check its effects. ` +
      'To run it again, delete its row in holdfast_done',
  );
}
