// SPDX-License-Identifier: MIT
/** The mark of work that is done once: what the caller asks for, and what the database answers. */
import { createHash } from 'node:crypto';
import { types } from 'node:util';
import { HoldfastError } from '../error';
import { checkText, quote } from '../names';
import { NO_RESULT } from '../result';
import { unknownAnswer } from './statements';

export const KEEP_MAX = 1e14;
export const STORE_KEEP_MAX = 366 * 86_400_000;

export interface Mark {
  key: string;
  /** The SHA-256 of the request in hexadecimal, or empty. */
  digest: string;
  /** In whole milliseconds. */
  keep: number;
}

export function digestOf(request: string | Uint8Array | undefined): string {
  if (request === undefined) return '';
  if (typeof request === 'string') checkText('request', request);
  if (typeof request === 'string' || types.isUint8Array(request)) {
    return createHash('sha256').update(request).digest('hex');
  }
  throw new TypeError('a request must be a string or bytes, such as the body of the HTTP request');
}

/** The key of the row that a stamp guards. */
export function digestIn(stamp: string): string {
  return stamp.split('-')[1];
}

export function hexOf(text: string): string {
  return Buffer.from(text).toString('hex');
}

/** `KEEP_MAX` is over 3,000 years, and so can stand for Infinity. */
export function finiteKeep(keep = Infinity): number {
  return keep === Infinity ? KEEP_MAX : keep;
}

/** Returns the stored result if the work is done, and nothing if it is to run now. Any other answer is an error. */
export function resultIn(answer: string | undefined, key: string | undefined): Buffer | undefined {
  if (answer === 'run') return undefined;
  if (answer === undefined || key === undefined) throw unknownAnswer('holdfast_open', answer);
  if (/^done:[0-9a-f]*$/.test(answer) && answer.length % 2 === 1) return Buffer.from(answer.slice(5), 'hex');
  if (answer === 'mismatch') throw new HoldfastError('HF_MISMATCH', `${quote(key)} was done for another request`);
  if (answer === 'bare') return NO_RESULT;
  if (answer === 'unfinished') throw unfinished(key);
  throw unknownAnswer('holdfast_open', answer);
}

function unfinished(key: string): HoldfastError {
  return new HoldfastError(
    'HF_ETRANSACTION',
    `${quote(key)} has an unfinished mark, with no result; its work may have committed halfway, so check its ` +
      'effects. To run it again, delete its row in holdfast_done',
  );
}
