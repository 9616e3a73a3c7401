// SPDX-License-Identifier: MIT
/** JSON that comes back as it went in. Typed JSON also has dates, and integers that a number cannot hold. */
import { types } from 'node:util';

const DATETIME = 'holdfast:datetime';
const DATE_TEXT = /^(?!0000)\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}\+00:00$/;

/** Its message names the member that JSON would change. */
export class Unfaithful extends Error {}

/** Writes a value as JSON, or throws `Unfaithful`. A member that is `undefined` is left out, and so reads the same. */
export function writeJson(value: unknown): { text: string; isTyped: boolean } {
  const plain = new Writer(false);
  const text = plain.write(value, 'result');
  if (!plain.needsTypes) return { text, isTyped: false };
  return { text: new Writer(true).write(value, 'result'), isTyped: true };
}

class Writer {
  needsTypes = false;
  readonly #parents = new Set<object>();

  constructor(readonly isTyped: boolean) {}

  write(value: unknown, path: string): string {
    if (value === null || typeof value === 'string' || typeof value === 'boolean') return JSON.stringify(value);
    if (typeof value === 'number') return this.#number(value, path);
    if (typeof value === 'bigint') return this.#bigint(value, path);
    if (value === undefined) throw new Unfaithful(`${path} is undefined`);
    if (typeof value !== 'object') throw new Unfaithful(`${path} is a ${typeof value}`);
    if (types.isDate(value)) return this.#date(value, path);
    if (this.#parents.has(value)) throw new Unfaithful(`${path} contains itself`);
    this.#parents.add(value);
    const text = Array.isArray(value) ? this.#array(value, path) : this.#object(value, path);
    this.#parents.delete(value);
    return text;
  }

  #number(value: number, path: string): string {
    if (!Number.isFinite(value)) throw new Unfaithful(`${path} is ${value}`);
    if (Object.is(value, -0)) return '-0.0';
    const wouldBecomeBigint = this.isTyped && isUnsafeInteger(String(value));
    return wouldBecomeBigint ? value.toExponential() : String(value);
  }

  #bigint(value: bigint, path: string): string {
    if (!isUnsafeInteger(String(value))) throw new Unfaithful(`${path} is a BigInt that would come back as a number`);
    this.needsTypes = true;
    return String(value);
  }

  #date(value: Date, path: string): string {
    const text = dateText(value);
    if (!text) throw new Unfaithful(`${path} is not a valid Date in the years 1 to 9999`);
    this.needsTypes = true;
    return JSON.stringify({ [DATETIME]: text });
  }

  /** A subclass of Array, such as the rows of postgres.js, is written as its elements. */
  #array(value: unknown[], path: string): string {
    const elements = Array.from(value, (element, index) => this.write(element, `${path}[${index}]`));
    if (Object.keys(value).length > value.length) throw new Unfaithful(`${path} is an array with named members`);
    return `[${elements.join(',')}]`;
  }

  #object(value: object, path: string): string {
    if (!isPlain(value)) throw new Unfaithful(`${path} is an instance of ${value.constructor?.name || 'a class'}`);
    const entries = Object.entries(value).filter(([, member]) => member !== undefined);
    const looksTyped = entries.length === 1 && entries[0][0].startsWith('holdfast:');
    if (this.isTyped && looksTyped) throw new Unfaithful(`${path} has the reserved member ${entries[0][0]}`);
    const members = entries.map(([name, member]) => `${JSON.stringify(name)}:${this.write(member, `${path}.${name}`)}`);
    return `{${members.join(',')}}`;
  }
}

/** `JSON.stringify()`, with a replacer that also gets each member's path, and its value before `toJSON()`. */
export function stringify(
  value: unknown,
  replace: (member: unknown, path: string, original: unknown) => unknown,
): string | undefined {
  const paths = new Map<unknown, string>();
  return JSON.stringify(value, function (this: Record<string, unknown>, name, member) {
    const step = Array.isArray(this) ? `[${name}]` : `.${name}`;
    const path = paths.has(this) ? paths.get(this) + step : 'result';
    if (typeof member === 'object') paths.set(member, path);
    return replace(member, path, this[name]);
  });
}

/** It also accepts the objects of another realm, such as those of a test in Jest. */
function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function dateText(date: Date): string | undefined {
  const text = Number.isNaN(date.getTime()) ? '' : date.toISOString().replace('Z', '+00:00');
  return DATE_TEXT.test(text) ? text : undefined;
}

function isUnsafeInteger(token: string): boolean {
  return /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token));
}

/** `JSON.parse()` rounds an unsafe integer, but shows a reviver its digits. */
function parse(text: string, revive: (value: unknown, unsafeDigits?: string) => unknown): unknown {
  return JSON.parse(text, (_name, value, { source = '' }: { source?: string } = {}) =>
    revive(value, isUnsafeInteger(source) ? source : undefined),
  );
}

/** An unsafe integer stays a number only if that prints as the same digits, as those do that Node has written. */
export function readJson(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text); // a reviver is slow
  return parse(text, (value, digits) => {
    if (digits && String(value) !== digits) throw new RangeError(`a number cannot hold the integer ${digits}`);
    return value;
  });
}

/** A value of a type that JavaScript lacks, such as a decimal, stays the object that stands for it. */
export function readTypedJson(text: string): unknown {
  return parse(text, (value, digits) => {
    if (digits) return BigInt(digits);
    if (typeof value !== 'object' || value === null || Object.keys(value).length !== 1) return value;
    return dateIn((value as Record<string, unknown>)[DATETIME]) ?? value;
  });
}

function dateIn(text: unknown): Date | undefined {
  if (typeof text !== 'string') return undefined;
  const date = new Date(text);
  return dateText(date) === text ? date : undefined;
}
