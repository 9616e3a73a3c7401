// SPDX-License-Identifier: MIT
/** The permission to write protected tables, and databases that lack the newer routines. */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { installGuards, onceIn, type Begin } from 'holdfast-locks';
import knex, { type Knex } from 'knex';
import { createConnection } from 'mysql2/promise';
import { DataSource } from 'typeorm';
import { never, newName, query, refused, store, targets } from './bank.mjs';

function withOneConnection(t: TestContext, url: string): Knex {
  const db = knex({ client: 'mysql2', connection: url, pool: { min: 1, max: 1 } });
  t.after(() => db.destroy());
  return db;
}

async function isPermitted(db: Knex): Promise<boolean> {
  const [[{ passed }]] = await db.raw('SELECT @holdfast_passed AS passed');
  return passed !== null;
}

function guarded<T>(db: Knex, work: (trx: Knex.Transaction) => T | PromiseLike<T>): Promise<T> {
  return store.transaction(newName(), (fn) => db.transaction(fn), work);
}

for (const target of targets.filter(({ isMysql }) => isMysql)) {
  async function newDatabase(t: TestContext) {
    const name = `other_${newName().slice(0, 8)}`;
    await query(target, `CREATE DATABASE ${name}`);
    const url = new URL(name, target.url).href;
    const db = withOneConnection(t, url);
    await installGuards(db);
    return { name, url, db };
  }

  describe(`at ${target.url}`, () => {
    test('work that gives its connection back leaves no permission on it', async (t) => {
      const db = withOneConnection(t, target.url);
      for (const end of ['commit', 'rollback'] as const) {
        await refused(guarded(db, (trx) => trx[end]()), 'HF_ETRANSACTION');
        assert.equal(await isPermitted(db), false);
      }
    });

    test('a missing routine is remembered for its database alone, until the upgrade', async (t) => {
      const { db } = await newDatabase(t);
      await db.raw('DROP PROCEDURE holdfast_begin_v2');
      await db.raw('DROP PROCEDURE holdfast_begin');
      let errors = 0;
      db.on('query-error', () => errors++);
      for (let call = 0; call < 3; call++) assert.equal(await guarded(db, isPermitted), false);
      assert.equal(errors, 2);
      assert.equal(await guarded(withOneConnection(t, target.url), isPermitted), true);
      await installGuards(db);
      assert.equal(await guarded(db, isPermitted), true);
    });

    test("a guard in an ORM's transaction names the step that ends a silent holder", async (t) => {
      const { url, db } = await newDatabase(t);
      await db.raw('CALL holdfast_take_over(1)');
      const name = newName();
      const silent = await createConnection(url);
      t.after(() => silent.destroy());
      await silent.beginTransaction();
      const earlier = await store.lock(name);
      await earlier.guard(silent);
      await earlier.release();

      const later = await store.lock(name);
      t.after(() => later.release());
      const guard = () => db.transaction((trx) => later.guard(trx));
      await refused(guard(), 'HF_BUSY', /is on, but needs CALL holdfast_end_silent.*frozen$/);
      await db.raw('CALL holdfast_end_silent(?)', [later.stamps.join()]);
      await guard();
    });

    test('the rights of 0.5.0 are enough', async (t) => {
      const { name, url, db } = await newDatabase(t);
      const account = `${name}@'127.0.0.1'`;
      const asUser = Object.assign(new URL(url), { username: name }).href;
      const grant = (routine: string) => db.raw(`GRANT EXECUTE ON PROCEDURE holdfast_${routine} TO ${account}`);
      await db.raw(`CREATE USER ${account}`);
      for (const routine of ['try_once', 'complete']) await grant(routine);
      const connection = await createConnection(asUser);
      t.after(() => connection.end());
      await connection.beginTransaction();
      for (const work of [() => 'paid', never]) assert.equal(await onceIn(connection, 'order', work), 'paid');
      await connection.commit();
      for (const routine of ['open', 'close', 'undo']) await grant(routine);
      assert.equal(await guarded(withOneConnection(t, asUser), isPermitted), false);
    });

    test('onceIn reads a result of more than half a packet', async (t) => {
      const connection = await createConnection(target.url);
      t.after(() => connection.end());
      const [[size]] = await query(target, 'SELECT @@max_allowed_packet DIV 2 + 1');
      const key = newName();
      await connection.beginTransaction();
      await connection.query(`INSERT INTO holdfast_done VALUES ('${key}', '', REPEAT('x', ${size}), 1, '9999-01-01')`);
      assert.equal((await onceIn<Buffer>(connection, key, never)).length, size);
    });

    test('a result beyond the packet size says so', async (t) => {
      const connection = await createConnection(target.url);
      t.after(() => connection.end());
      const [[size]] = await query(target, 'SELECT @@max_allowed_packet DIV 2');
      const work = (): string => 'x'.repeat(Number(size));
      const tooLarge = { code: 'HF_EINVALID', message: /max_allowed_packet/ };
      await assert.rejects(store.transaction(newName(), connection, work, { key: newName() }), tooLarge);
      await connection.beginTransaction();
      await assert.rejects(onceIn(connection, newName(), work), tooLarge);
      await connection.commit();
    });

    if (!process.env.HF_QUICK) {
      test("a wait for a lock outlasts the server's idle limit", async (t) => {
        const connection = await createConnection(target.url);
        t.after(() => connection.end());
        const name = newName();
        await connection.query('SET wait_timeout = 4');
        await (await store.lock(name, { minHold: 4500 })).release();
        assert.equal(await store.transaction(name, connection, () => 'paid'), 'paid');
      });
    }

    test("begin may choose a tenant's database", async (t) => {
      const { name } = await newDatabase(t);
      const source = await new DataSource({ type: 'mysql', url: target.url }).initialize();
      t.after(() => source.destroy());
      const begin: Begin<object> = (fn) => source.transaction(async (manager) => {
        await manager.query(`USE ${name}`);
        return fn(manager).finally(() => manager.query(`USE ${new URL(target.url).pathname.slice(1)}`));
      });
      assert.equal(await store.transaction(newName(), begin, () => 'paid'), 'paid');
    });
  });
}
