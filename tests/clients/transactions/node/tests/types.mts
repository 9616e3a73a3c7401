// SPDX-License-Identifier: MIT
/** This file is only compiled. It fails to compile unless the type of each library's transaction is inferred. */
import type { MySql2Database } from 'drizzle-orm/mysql2';
import type { NodePgDatabase } from 'drizzle-orm/node-postgres';
import type { PostgresJsDatabase } from 'drizzle-orm/postgres-js';
import { adapt, onceIn, transaction, type Store, type TransactionOptions } from 'holdfast-locks';
import type { Knex } from 'knex';
import type { Kysely, Transaction as KyselyTransaction } from 'kysely';
import type * as mariadb from 'mariadb';
import type * as mysql2 from 'mysql2';
import type * as mysql2Promise from 'mysql2/promise';
import type * as pg from 'pg';
import type { Sql, TransactionSql } from 'postgres';
import type { Prisma, PrismaClient } from 'prisma-postgresql';
import type { Sequelize, Transaction as SequelizeTransaction } from 'sequelize';
import type { DataSource, EntityManager } from 'typeorm';
import type { Prisma8 } from '../libraries/prisma-8.mjs';
import type { Tables } from '../libraries/kysely.mjs';

/** It refuses `any` and `never`, which would pass for every type. */
type Definite<T> = 0 extends 1 & T ? [isAny: never] : [T] extends [never] ? [isNever: never] : [];
declare function is<Expected>(): <T extends Expected>(value: T, ...check: Definite<T>) => number;

declare const store: Store;
declare const pools: {
  pg: pg.Pool; client: pg.Client; mysql2: mysql2Promise.Pool; callback: mysql2.Pool; mariadb: mariadb.Pool;
  connection: mysql2Promise.Connection;
};
declare const drizzle: { pg: NodePgDatabase; postgres: PostgresJsDatabase; mysql: MySql2Database };
declare const knex: Knex, kysely: Kysely<Tables>, sql: Sql, prisma: PrismaClient, prisma8: Prisma8;
declare const sequelize: Sequelize, source: DataSource;
declare const other: { tx<T>(body: (unit: { any(sql: string): Promise<unknown> }) => Promise<T>): Promise<T> };

export const calls: Promise<number>[] = [
  store.transaction('a', pools.pg, (db) => is<pg.PoolClient>()(db)),
  store.transaction('a', pools.client, (db) => is<pg.Client>()(db)),
  store.transaction('a', pools.mysql2, (db) => is<mysql2Promise.PoolConnection>()(db)),
  store.transaction('a', pools.connection, (db) => is<mysql2Promise.Connection>()(db)),
  store.transaction('a', pools.callback, (db) => is<mysql2.PoolConnection>()(db)),
  store.transaction('a', pools.mariadb, async (db) => is<mariadb.PoolConnection>()(db)),
  store.transaction('a', (fn) => sql.begin(fn), (tx) => is<TransactionSql>()(tx)),
  store.transaction('a', (fn) => sql.begin('isolation level serializable', fn), (tx) => is<TransactionSql>()(tx)),
  store.transaction('a', (fn) => knex.transaction(fn), (tx) => is<Knex.Transaction>()(tx)),
  store.transaction('a', (fn) => kysely.transaction().execute(fn), (tx) => is<KyselyTransaction<Tables>>()(tx)),
  store.transaction('a', (fn) => drizzle.pg.transaction(fn), (tx) => is<{ rollback(): never }>()(tx)),
  store.transaction('a', (fn) => drizzle.postgres.transaction(fn), (tx) => is<{ rollback(): never }>()(tx)),
  store.transaction('a', (fn) => drizzle.mysql.transaction(fn), (tx) => is<{ rollback(): never }>()(tx)),
  store.transaction('a', (fn) => prisma.$transaction(fn), (tx) => is<PrismaClient['account']>()(tx.account)),
  store.transaction('a', (fn) => prisma8.transaction(fn), (tx) => is<Prisma8['orm']>()(tx.orm)),
  store.transaction('a', (fn) => source.transaction(fn), (tx) => is<EntityManager>()(tx)),
  store.transaction('a', (fn) => source.transaction('SERIALIZABLE', fn), (tx) => is<EntityManager>()(tx)),
  store.transaction('a', (fn) => sequelize.transaction(fn), (tx) => is<SequelizeTransaction>()(tx)),
  store.transaction(
    'a',
    (fn) => other.tx((unit) => fn(adapt(unit, 'mysql', (text) => unit.any(text)))),
    (unit) => is<{ any: unknown }>()(unit),
  ),
  transaction(pools.pg, (db) => is<pg.PoolClient>()(db), { key: 'k' }),
  transaction((fn) => knex.transaction(fn), (tx) => is<Knex.Transaction>()(tx), { key: 'k' }),
];

// @ts-expect-error begin must return the result of its function
void store.transaction('a', async (fn) => void knex.transaction(fn), () => {});
// @ts-expect-error without a store, there must be a key
void transaction(pools.pg, () => {}, {});

declare const row: {
  id: bigint; total: Prisma.Decimal; paid: Date | null; data: Prisma.JsonValue; lines?: [bigint, undefined][];
  save(): void;
};
type JsonRow = { id: string; total: string; paid: string | null; data: Prisma.JsonValue; lines?: [string, null][] };
declare const options: TransactionOptions, flag: boolean;

is<JsonRow>()(await store.transaction('a', (fn) => prisma.$transaction(fn), () => row, { key: 'k', json: true }));
is<JsonRow[]>()(await transaction(pools.pg, async () => [row], { key: 'k', json: true }));
is<JsonRow>()(await onceIn(pools.client, 'k', () => row, { json: true }));
// @ts-expect-error JSON has no methods
(await store.once('a', () => row, { json: true })).save();
// @ts-expect-error the result may be either
is<Date>()(await store.once('a', () => new Date(), { json: flag }));

// Without the option, a result keeps its type.
is<Date>()(await store.once('a', () => new Date(), JSON.parse('{}')));
export const wrapper = <T,>(work: () => Promise<T>): Promise<T> => store.transaction('a', pools.pg, work, options);
export const literal: Promise<{ state: 'paid' }> = store.once('a', async () => ({ state: 'paid' }));
export const explicit: Promise<Date> = store.once<Date>('a', () => new Date(), { keep: 1000 });
