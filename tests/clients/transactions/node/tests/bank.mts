// SPDX-License-Identifier: MIT
/** What all tests share: a store, the databases, and accounts that are read through a connection of the test. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, describe } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { open, type Begin } from 'holdfast-locks';
import { createConnection } from 'mysql2/promise';
import { Client } from 'pg';
import { connect, librariesFor, targetOf, type Library, type Target } from '../library.mjs';

const PATIENCE = 60_000;
const QUICK_LIBRARIES = ['pg', 'mysql2', 'mariadb', 'postgres.js', 'knex', 'send'];

export const store = await open('memory:');
export const targets = (process.env.HF_DATABASES as string).split(' ').map((url) => targetOf(url));

export const newName = (): string => randomUUID();
export const never = (): never => assert.fail('the work must not run');

/** Runs a statement on a new connection, which sees only what is committed. It returns the rows as arrays. */
export async function query({ url, isMysql }: Target, sql: string): Promise<unknown[][]> {
  if (isMysql) {
    const connection = await createConnection({ uri: url, rowsAsArray: true });
    return (await connection.query(sql).finally(() => connection.end()))[0] as unknown[][];
  }
  const client = new Client(url);
  await client.connect();
  return (await client.query({ text: sql, rowMode: 'array' }).finally(() => client.end())).rows;
}

export async function newAccount(target: Target) {
  const id = newName();
  await query(target, `INSERT INTO account VALUES ('${id}', 0)`);
  return {
    id,
    deposit: `UPDATE account SET balance = balance + 1 WHERE id = '${id}'`,
    balance: async () => (await query(target, `SELECT balance FROM account WHERE id = '${id}'`))[0][0],
  };
}

export async function until(condition: () => unknown): Promise<void> {
  const deadline = Date.now() + PATIENCE;
  while (!(await condition())) {
    assert.ok(Date.now() < deadline, `it never became true: ${condition}`);
    await sleep(20);
  }
}

export function refused(call: Promise<unknown>, code: string, message = /./): Promise<void> {
  return assert.rejects(call, { code, message });
}

/** The library's `begin`, with a type that the overloads of `transaction()` accept. It may be a driver's pool. */
export function beginOf(library: Library): Begin<object> {
  return library.begin as Begin<object>;
}

type Declare = (library: Library, target: Target, name: string) => void;

function isChosen(name: string, names: string[]): boolean {
  if (process.env.HF_QUICK && !QUICK_LIBRARIES.includes(name) && name !== names[0]) return false;
  return names.length === 0 || names.includes(name);
}

let connecting: Promise<unknown> = Promise.resolve();
export const allConnected = (): Promise<unknown> => connecting;

/** Loading a library blocks the event loop. On a busy machine, another's attempt to connect could time out. */
function connectInTurn(name: string, target: Target): Promise<Library> {
  const library = connecting.then(() => connect(name, target));
  connecting = library.catch(() => {});
  return library;
}

/** Declares the tests once for each database and each of the libraries that works with it; by default for all. */
export function withLibraries(declare: Declare, ...names: string[]): void {
  withLibrariesAt(targets, declare, ...names);
}

export function withLibrariesAt(databases: Target[], declare: Declare, ...names: string[]): void {
  for (const target of databases) {
    for (const name of librariesFor(target).filter((each) => isChosen(each, names))) {
      describe(`${name} at ${target.url}`, { timeout: 10 * PATIENCE }, async () => {
        const library = await connectInTurn(name, target);
        after(() => library.close());
        declare(library, target, name);
      });
    }
  }
}
