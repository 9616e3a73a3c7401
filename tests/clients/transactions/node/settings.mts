// SPDX-License-Identifier: MIT
/** The settings of the drivers' pools, which several libraries share. */
import type { ClientBase } from 'pg';
import { POOL_SIZE, type Target } from './library.mjs';

export function pgSettings({ url, charset }: Target) {
  return { connectionString: url, max: POOL_SIZE, onConnect: (client: ClientBase) => setEncoding(client, charset) };
}

export async function setEncoding(client: ClientBase, charset?: string): Promise<void> {
  if (charset) await client.query(`SET client_encoding = '${charset}'`);
}

/** Without a listener, pg ends the process if an idle connection of the pool is cut. */
export async function pgPool(target: Target) {
  const { Pool } = await import('pg');
  return new Pool(pgSettings(target)).on('error', () => {});
}

/** Kysely and Drizzle do not listen to a connection that they have taken from the pool, so the application must. */
export async function pgPoolWithListeners(target: Target) {
  const pool = await pgPool(target);
  return pool.on('connect', (client) => client.on('error', () => {}));
}

export function postgresJsSettings({ charset }: Target) {
  return { max: POOL_SIZE, onnotice() {}, connection: charset ? { client_encoding: charset } : {} };
}

/** The driver mariadb would allow only 1 s to connect, which is too short on a busy machine. */
export function mysqlAddress({ url, charset }: Target) {
  const { hostname, port, username, pathname } = new URL(url);
  const database = pathname.slice(1);
  return { host: hostname, port: Number(port), user: username, database, charset, connectTimeout: 60_000 };
}

export function mysqlSettings(target: Target) {
  return { ...mysqlAddress(target), connectionLimit: POOL_SIZE };
}

/** On a busy machine, a crowd waits longer for a connection than this driver's default of 10 s. */
export function mariadbSettings(target: Target) {
  return { ...mysqlSettings(target), acquireTimeout: 120_000 };
}
