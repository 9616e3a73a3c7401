// SPDX-License-Identifier: MIT
/** The stored form of a result, which Python shares; see docs/python.md. */
import { HoldfastError } from './error';

const TAG = '\x1eholdfast:';

export const EMPTY_RESULT = Buffer.from(`${TAG}bytes\n`);

/** Never fails, because work that has succeeded must be marked. `decodeResult` throws instead. */
export function encodeResult(value: unknown, limit = Infinity): Buffer {
  try {
    const stored = value instanceof Uint8Array ? encodeBytes(Buffer.from(value)) : encodeJson(value);
    return stored.length <= limit ? stored : Buffer.from(`${TAG}lost\nit is larger than ${limit} bytes`);
  } catch (error) {
    return Buffer.from(`${TAG}lost\n${error}`.slice(0, 200));
  }
}

function encodeBytes(bytes: Buffer): Buffer {
  return bytes.indexOf(TAG) === 0 ? Buffer.concat([EMPTY_RESULT, bytes]) : bytes;
}

function encodeJson(value: unknown): Buffer {
  const text = JSON.stringify(value, (_, member) => {
    const kind = Object.prototype.toString.call(member).slice('[object '.length, -1);
    if (typeof member === 'object' && !/^(Object|Array|Null)$/.test(kind)) throw new TypeError(`JSON has no ${kind}`);
    return member;
  });
  return Buffer.from(text === undefined ? '' : `${TAG}json\n${text}`);
}

export function decodeResult(stored: Buffer): unknown {
  const start = stored.indexOf('\n') + 1;
  const rest = stored.subarray(start);
  switch (stored.toString('utf8', 0, start)) {
    case `${TAG}bytes\n`:
      return rest.length > 0 ? rest : undefined;
    case `${TAG}json\n`:
      return JSON.parse(rest.toString());
    case `${TAG}lost\n`:
      throw new HoldfastError('HF_RESULT_LOST', `the result of the work cannot be kept: ${rest.subarray(0, 200)}`);
    default:
      return stored.length > 0 ? stored : undefined;
  }
}

export function requestBytes(request: string | Uint8Array): Buffer {
  if (typeof request === 'string' || request instanceof Uint8Array) return Buffer.from(request);
  throw new TypeError('a request must be a string or bytes, such as the body of the HTTP request');
}
