// SPDX-License-Identifier: MIT
/** The stored form of a result, which all languages share; see src/stores/formats.md. */
import { types } from 'node:util';
import { HoldfastError } from './error';
import { readJson, readTypedJson, stringify, Unfaithful, writeJson } from './json';

const TAG = '\x1eholdfast:';
const BYTES = `${TAG}bytes\n`;
const PLAIN = `${TAG}json\n`;
const LOST = `${TAG}lost\n`;
/** The tag of typed JSON begins like that of a lost result. Stored results have these words, so they must stay. */
const TYPED = `${LOST}a later version wrote a UUID, a decimal or a time\n`;
const USE_JSON = 'pass the option json: true to give every caller the result as JSON';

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
    throw unstorable(`${cause.message}; ${USE_JSON}`);
  }
}

/** The form for the option `json`. It throws `HF_EINVALID` for a value that has no JSON. */
export function encodeAsJson(value: unknown): Buffer {
  try {
    const text = stringify(value, (member, path) => {
      if (/^(Map|Set|Promise)$/.test(kindOf(member))) throw new Unfaithful(`${path} is a ${kindOf(member)}`);
      return typeof member === 'bigint' ? String(member) : member;
    });
    return text === undefined ? NO_RESULT : Buffer.from(PLAIN + text);
  } catch (cause) {
    throw unstorable(cause instanceof Unfaithful ? cause.message : `JSON fails with ${cause}`, { cause });
  }
}

function unstorable(reason: string, options?: { cause: unknown }): HoldfastError {
  return new HoldfastError('HF_EINVALID', `the work's result cannot be stored, because ${reason}`, options);
}

/**
 * The form for `once()` and `onceIn()`, which follow `JSON.stringify()` and the value's own `toJSON()`. It never fails,
 * because work that has succeeded must be marked. `decodeResult()` throws instead.
 */
export function encodeLoosely(value: unknown, isJson = false): Buffer {
  try {
    if (isJson) return encodeAsJson(value);
    return types.isUint8Array(value) ? encodeBytes(value) : encodeLooseJson(value);
  } catch (error) {
    const reason = error instanceof HoldfastError ? error.cause : error;
    return encodeLoss(String(reason instanceof Unfaithful ? reason.message : reason).slice(0, 180));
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
  const text = stringify(value, (member, path, original) => {
    const isExotic = typeof member === 'object' && !/^(Object|Array|Null)$/.test(kindOf(member));
    const needsOption = typeof member === 'bigint' || types.isUint8Array(member);
    if (needsOption) throw new Unfaithful(`${path} is a ${kindOf(member)}; ${USE_JSON}`);
    if (isExotic) throw new Unfaithful(`JSON has no ${kindOf(member)}, such as ${path}`);
    const flaw = flawOf(original);
    if (flaw) throw new Unfaithful(`${path} is ${flaw}; ${USE_JSON}`);
    return member;
  });
  return Buffer.from(text === undefined ? '' : PLAIN + text);
}

function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

/** Describes a value that `JSON.stringify()` would replace by another one, without an error. */
function flawOf(value: unknown): string | undefined {
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value);
  if (types.isDate(value) && Number.isNaN(value.getTime())) return 'an invalid Date';
  return types.isUint8Array(value) ? 'bytes' : undefined;
}

/**
 * Throws `HF_RESULT_LOST` for a result that is lost, or that this client cannot read unchanged.
 *
 * @param isJson the caller expects JSON, even if a call without that option has stored the result
 */
export function decodeResult(stored: Buffer, isJson = false): unknown {
  if (isJson && !begins(stored, PLAIN)) return decodeResult(encodeAsJson(decodeResult(stored)));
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
