// SPDX-License-Identifier: MIT
/** What the worker and the tests need of a database library. Each file in libraries/ gives it from `connect()`. */
import type { Begin, Driver } from 'holdfast-locks';

export const POOL_SIZE = 4;

export interface Target {
  url: string;
  isMysql: boolean;
  charset?: string;
}

export interface Accounts<Tx> {
  read(tx: Tx, id: string): Promise<number>;
  write(tx: Tx, id: string, balance: number): PromiseLike<unknown>;
  sql(tx: Tx, text: string): PromiseLike<unknown>;
}

export interface Library<Tx extends object = object> extends Accounts<Tx> {
  /** What `installGuards()` takes. */
  database: object;
  /** What `transaction()` takes. */
  begin: Begin<Tx> | Driver;
  /** What a user passes as `begin` by mistake, inside this open transaction. */
  beginInside(tx: Tx): Begin<Tx> | Driver;
  /** Runs a transaction without Holdfast. */
  transact<T>(body: (tx: Tx) => Promise<T>): Promise<T>;
  /** Reads an account outside any transaction. */
  peek(id: string): Promise<number>;
  /** Sends a statement outside any transaction, if `sql()` does not do that with `database`. */
  outside?(text: string): PromiseLike<unknown>;
  /** Runs a command as a web framework runs a request. */
  inRequest?<T>(command: () => Promise<T>): Promise<T>;
  close(): PromiseLike<unknown>;
}

/** The judge knows the names up to `send`. The others are further ways to use the same libraries. */
const LIBRARIES: Record<string, [file: string, servers: 'postgresql' | 'mysql' | 'both']> = {
  'pg': ['pg', 'postgresql'],
  'mysql2': ['mysql2', 'mysql'],
  'mariadb': ['mariadb', 'mysql'],
  'postgres.js': ['postgres', 'postgresql'],
  'knex': ['knex', 'both'],
  'kysely': ['kysely', 'both'],
  'drizzle': ['drizzle', 'both'],
  'prisma': ['prisma', 'both'],
  'typeorm': ['typeorm', 'both'],
  'sequelize': ['sequelize', 'both'],
  'mikroorm': ['mikroorm', 'both'],
  'send': ['send', 'both'],
  'mysql2-callback': ['mysql2-callback', 'mysql'],
  'prisma-8': ['prisma-8', 'postgresql'],
  'knex-2': ['knex-2', 'both'],
  'kysely-0.27': ['kysely-27', 'postgresql'],
  'postgres.js-4': ['postgres-4', 'postgresql'],
  'drizzle-postgres.js': ['drizzle-postgres', 'postgresql'],
};

export function targetOf(url: string, charset?: string): Target {
  return { url, isMysql: url.startsWith('mysql:'), charset };
}

export function librariesFor({ isMysql }: Target): string[] {
  return Object.keys(LIBRARIES).filter((name) => LIBRARIES[name][1] !== (isMysql ? 'postgresql' : 'mysql'));
}

/** It loads only the library that is asked for. */
export async function connect(name: string, target: Target): Promise<Library> {
  if (!librariesFor(target).includes(name)) throw new Error(`no library ${name} works with ${target.url}`);
  const module = await import(`./libraries/${LIBRARIES[name][0]}.mjs`);
  return module.connect(target);
}
