// SPDX-License-Identifier: MIT
/** The stored form of a result, which all languages share; see docs/formats.md. */
import { types } from 'node:util';
import { HoldfastError } from './error';
import { readJson, readTypedJson, Unfaithful, writeJson } from './json';

const TAG = '\x1eholdfast:';
const BYTES = `${TAG}bytes\n`;
const PLAIN = `${TAG}json\n`;
const LOST = `${TAG}lost\n`;
/** A release that does not know typed JSON takes it for a lost result, and so cannot misread it. */
const TYPED = `${LOST}a later version wrote a UUID, a decimal or a time\n`;
const UNFAITHFUL = 'JSON would change it, because ';

/** The most bytes that a store keeps of a result. */
export const RESULT_MAX = 65536;
/** What a database stores for an empty result. */
export const NO_RESULT = Buffer.from(BYTES);

/** The form for `transaction()`. It throws `HF_EINVALID` unless `decodeResult()` would give an equal value. */
export function encodeExactly(value: unknown): Buffer {
  if (value === undefined) return NO_RESULT;
  if (types.isUint8Array(value)) return value.length > 0 ? encodeBytes(value) : NO_RESULT;
  try {
    const { text, isTyped } = writeJson(value);
    return Buffer.from((isTyped ? TYPED : PLAIN) + text);
  } catch (cause) {
    if (!(cause instanceof Unfaithful)) throw cause;
    throw new HoldfastError(
      'HF_EINVALID',
      `the work's result cannot be stored, because ${cause.message}; return bytes, or plain JSON values and dates`,
    );
  }
}

/**
 * The form for `once()` and `onceIn()`, which follow `JSON.stringify()` and the value's own `toJSON()`. It never fails,
 * because work that has succeeded must be marked. `decodeResult()` throws instead.
 */
export function encodeLoosely(value: unknown): Buffer {
  try {
    return types.isUint8Array(value) ? encodeBytes(value) : encodeLooseJson(value);
  } catch (error) {
    const reason = error instanceof Unfaithful ? UNFAITHFUL + error.message : String(error);
    return encodeLoss(reason.slice(0, 180));
  }
}

/** The form for a store, which has a limit. */
export function fitIntoStore(stored: Buffer): Buffer {
  return stored.length <= RESULT_MAX ? stored : encodeLoss(`it is larger than ${RESULT_MAX} bytes`);
}

function encodeLoss(reason: string): Buffer {
  return Buffer.from(LOST + reason);
}

function encodeBytes(value: Uint8Array): Buffer {
  const bytes = Buffer.from(value);
  return begins(bytes, TAG) ? Buffer.concat([NO_RESULT, bytes]) : bytes;
}

function encodeLooseJson(value: unknown): Buffer {
  const text = JSON.stringify(value, function (this: Record<string, unknown>, name, member) {
    const kind = Object.prototype.toString.call(member).slice('[object '.length, -1);
    if (typeof member === 'object' && !/^(Object|Array|Null)$/.test(kind)) throw new TypeError(`JSON has no ${kind}`);
    const flaw = flawOf(this[name]);
    if (flaw) throw new Unfaithful(`${name ? `the member ${name}` : 'it'} is ${flaw}`);
    return member;
  });
  return Buffer.from(text === undefined ? '' : PLAIN + text);
}

/** Describes a value that `JSON.stringify()` would replace by another one, without an error. */
function flawOf(value: unknown): string | undefined {
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value);
  if (types.isDate(value) && Number.isNaN(value.getTime())) return 'an invalid Date';
  return types.isUint8Array(value) ? 'bytes, which only the whole result can be' : undefined;
}

/** Whether a result is lost only because JSON would have changed it. */
export function isUnfaithful(stored: Buffer): boolean {
  return begins(stored, LOST + UNFAITHFUL);
}

/** Throws `HF_RESULT_LOST` for a result that is lost, or that this client cannot read unchanged. */
export function decodeResult(stored: Buffer): unknown {
  if (begins(stored, PLAIN)) return decodeJson(stored.subarray(PLAIN.length), readJson);
  if (begins(stored, TYPED)) return decodeJson(stored.subarray(TYPED.length), readTypedJson);
  if (begins(stored, LOST)) throw resultLost(`cannot be kept: ${stored.subarray(LOST.length, LOST.length + 200)}`);
  if (begins(stored, TAG) && !begins(stored, BYTES)) throw resultLost('has an unknown form; upgrade this client');
  const bytes = begins(stored, BYTES) ? stored.subarray(BYTES.length) : stored;
  return bytes.length > 0 ? bytes : undefined;
}

function decodeJson(bytes: Buffer, read: (text: string) => unknown): unknown {
  try {
    return read(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch (cause) {
    throw resultLost(`cannot be read in Node: ${(cause as Error).message}`, { cause });
  }
}

function resultLost(finding: string, options?: { cause: unknown }): HoldfastError {
  return new HoldfastError('HF_RESULT_LOST', `the result of the work ${finding}`, options);
}

function begins(stored: Buffer, tag: string): boolean {
  return stored.toString('latin1', 0, tag.length) === tag;
}
