// SPDX-License-Identifier: MIT
/** The option `json`, and the types of its results. */
import { HoldfastError } from './error';

/** An option of each call that stores a result. */
export interface JsonOption<IsJson extends boolean = boolean> {
  /**
   * Stores the result as `JSON.stringify()` writes it, with a `BigInt` as a string of its digits. Every caller, the
   * first too, gets the parsed copy. So a `Date` and Prisma's `Decimal` become strings, an entity becomes a plain
   * object, and `NaN` becomes null. A `Map`, a `Set` or a promise is refused, because JSON would drop its content.
   */
  json?: IsJson;
}

/** What a call returns if its work returns a `T`. */
export type Result<T, IsJson extends boolean> = [IsJson] extends [false] ? T : IsJson extends true ? AsJson<T> : T;

/** What the option `json` makes of a `T`. TypeScript takes a class's getter for a field, but JSON leaves it out. */
export type AsJson<T> = unknown extends T ? T : T extends { toJSON(): infer Own } ? Parsed<Own> : Parsed<T>;

type Json = string | number | boolean | null | Json[] | { [name: string]: Json | undefined };
type Omitted = undefined | void | symbol | ((...args: never[]) => unknown);

type Parsed<T> = T extends Json
  ? T
  : T extends bigint
    ? string
    : T extends Omitted
      ? undefined
      : T extends readonly unknown[]
        ? Elements<T>
        : T extends Uint8Array
          ? Record<string, number>
          : T extends object
            ? { [Name in keyof T as KeptName<Name, T[Name]>]: AsJson<T[Name]> }
            : unknown;

/** A tuple keeps its shape. A subclass of Array, such as the rows of postgres.js, loses its own members. */
type Elements<T extends readonly unknown[]> = number extends T['length']
  ? Element<T[number]>[]
  : { [Index in keyof T]: Element<T[Index]> };
type Element<T> = T extends Omitted ? null : AsJson<T>;
type KeptName<Name, Value> = unknown extends Value ? Name : Value extends Omitted ? never : Exclude<Name, symbol>;

/** @internal */
export function checkJsonOption(json: unknown = false): void {
  if (typeof json !== 'boolean') throw new HoldfastError('HF_EINVALID', 'the option json must be true or false');
}
