// SPDX-License-Identifier: MIT
/** Other ways to set the libraries up than those of the worker. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { PrismaMariaDb } from '@prisma/adapter-mariadb';
import { installGuards, onceIn, type Begin } from 'holdfast-locks';
import knex from 'knex';
import type { Kysely } from 'kysely';
import type { Sql } from 'postgres';
import { PrismaClient } from 'prisma-mysql';
import { Sequelize } from 'sequelize';
import type { DataSource } from 'typeorm';
import type { Tables } from '../libraries/kysely.mjs';
import { transactByHand } from '../manual.mjs';
import { mysqlAddress } from '../settings.mjs';
import { never, newName, refused, store, targets, withLibraries } from './bank.mjs';

type Transact = <T>(body: (tx: object) => Promise<T>) => Promise<T>;

/** Each form reads the other's result, and a refusal of the server gets its code. */
async function checkBothForms(transact: Transact): Promise<void> {
  const begin: Begin<object> = (fn) => transact(fn);
  const [name, first, second] = [newName(), newName(), newName()];
  assert.equal(await store.transaction(name, begin, () => 'first', { key: first }), 'first');
  await store.withLock(name, (grant) => transact(async (tx) => {
    await grant.guard(tx);
    assert.equal(await onceIn(tx, first, never), 'first');
    await onceIn(tx, second, () => 'second');
  }));
  assert.equal(await store.transaction(name, begin, never, { key: second }), 'second');

  const stale = await store.lock(name);
  await stale.release();
  await store.transaction(name, begin, () => {});
  await refused(transact((tx) => stale.guard(tx)), 'HF_STALE', /^holdfast LK001/);
}

withLibraries((library) => {
  test('both forms agree', () => checkBothForms(library.transact));
});

withLibraries((library) => {
  test('a controlled transaction', () => checkBothForms(async (body) => {
    const trx = await (library.database as Kysely<Tables>).startTransaction().execute();
    const result = await body(trx).catch((error) => trx.rollback().execute().then(() => Promise.reject(error)));
    await trx.commit().execute();
    return result;
  }));
}, 'kysely');

withLibraries((library) => {
  test('a query runner', () => checkBothForms((body) => {
    return (library.database as DataSource).transaction((manager) => body(manager.queryRunner as object));
  }));
}, 'typeorm');

withLibraries((library) => {
  const extended = (library.database as PrismaClient).$extends({});
  test('an extended client', () => checkBothForms((body) => extended.$transaction(body, { timeout: 120_000 })));
}, 'prisma');

withLibraries((library) => {
  const sql = library.database as Sql;

  test('a reserved connection', () => checkBothForms(async (body) => {
    const reserved = await sql.reserve();
    return transactByHand((text) => reserved.unsafe(text), () => reserved.release(), () => body(reserved));
  }));
}, 'postgres.js', 'postgres.js-4');

for (const target of targets.filter(({ isMysql }) => isMysql)) {
  describe(`the driver mariadb, and odd rows, at ${target.url}`, () => {
    test('Sequelize', async (t) => {
      const sequelize = new Sequelize(target.url.replace('mysql:', 'mariadb:'), { logging: false });
      t.after(() => sequelize.close());
      await checkBothForms((body) => sequelize.transaction(body));
      await installGuards(sequelize);
    });

    test('Prisma with prepared statements', async (t) => {
      const prisma = new PrismaClient({ adapter: new PrismaMariaDb(mysqlAddress(target)) });
      t.after(() => prisma.$disconnect());
      await checkBothForms((body) => prisma.$transaction(body, { timeout: 120_000, maxWait: 120_000 }));
      await installGuards(prisma).catch((error) => assert.match(error.message, /useTextProtocol/));
    });

    test('Knex', async (t) => {
      for (const options of [{ rowsAsArray: true }, { nestTables: true }, { typeCast: false }]) {
        const db = knex({ client: 'mysql2', connection: { ...mysqlAddress(target), ...options } });
        t.after(() => db.destroy());
        await checkBothForms((body) => db.transaction(body));
      }
    });
  });
}
