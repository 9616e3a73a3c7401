// SPDX-License-Identifier: MIT
/** The permission to write protected tables, and what else differs on MySQL. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { describe, test, type TestContext } from 'node:test';
import { installGuards, lockIn, onceIn, transaction, type Begin } from 'holdfast-locks';
import knex, { type Knex } from 'knex';
import { createConnection } from 'mysql2/promise';
import { DataSource } from 'typeorm';
import { connect, librariesFor, targetOf } from '../library.mjs';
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
        await refused(guarded(db, (trx) => trx[end]()), 'HF_EINDOUBT');
        assert.equal(await isPermitted(db), false);
      }
    });

    test('a call does not go on without the routine of its first step', async (t) => {
      const { url, db } = await newDatabase(t);
      const connection = await createConnection(url);
      t.after(() => connection.end());
      const inOpen = async (call: () => Promise<unknown>) => {
        await connection.beginTransaction();
        await call().finally(() => connection.rollback());
      };
      const calls = {
        begin: (work: () => unknown) => guarded(db, work),
        begin_work: (work: () => unknown) => db.transaction((trx) => lockIn(trx, 'a', work)),
        open: (work: () => unknown) => inOpen(() => onceIn(connection, 'a', work)),
        join: () => store.withLock(newName(), (grant) => inOpen(() => grant.guard(connection))),
      };
      for (const [routine, call] of Object.entries(calls)) {
        await db.raw(`DROP PROCEDURE holdfast_${routine}`);
        await refused(call(never), 'HF_ETRANSACTION', new RegExp(`holdfast_${routine} .*--guards mysql`));
        assert.equal(await isPermitted(db), false);
        await installGuards(db);
        await call(() => {});
      }
    });

    test('work that stays in another database fails, and leaves no permission', async (t) => {
      const { url } = await newDatabase(t);
      const connection = await createConnection(url);
      t.after(() => connection.end());
      await connection.beginTransaction();
      const call = lockIn(connection, 'a', () => connection.query('USE information_schema'));
      await refused(call, 'HF_ETRANSACTION', /switch back/);
      assert.deepEqual((await connection.query('SELECT @holdfast_passed AS passed'))[0], [{ passed: null }]);
    });

    test('each call works after a read of an Aria table', async (t) => {
      if (!/MariaDB/.test(String(await query(target, 'SELECT VERSION()')))) return t.skip('only MariaDB has Aria');
      const { url, db } = await newDatabase(t);
      await db.raw('CREATE TABLE setting (id INT) ENGINE = Aria SELECT 1 AS id');
      await db.raw('CREATE TABLE booking (id INT)');
      const afterRead = (call: (trx: Knex.Transaction) => Promise<unknown>) =>
        db.transaction((trx) => trx('setting').then(() => call(trx)));
      const book = (trx: Knex) => trx('booking').insert({ id: 1 }).then(() => {});
      await afterRead((trx) => lockIn(trx, 'a', () => book(trx)));
      await store.withLock(newName(), (grant) => afterRead((trx) => grant.guard(trx)));
      await afterRead((trx) => refused(onceIn(trx, 'key', () => book(trx).then(never)), 'HF_ETRANSACTION'));
      await afterRead((trx) => onceIn(trx, 'key', () => book(trx)));
      assert.equal((await db('booking')).length, 2);

      const connection = await createConnection(url);
      t.after(() => connection.end());
      for (const sql of ['BEGIN', 'SELECT * FROM setting']) await connection.query(sql);
      await refused(transaction(connection, never, { key: newName() }), 'HF_ETRANSACTION', /open transaction/);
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

    test('a denied routine says what to grant', async (t) => {
      const { name, url, db } = await newDatabase(t);
      await db.raw(`CREATE USER ${name}@'127.0.0.1'`);
      for (const routine of ['close', 'end', 'lock']) {
        await db.raw(`GRANT EXECUTE ON PROCEDURE holdfast_${routine} TO ${name}@'127.0.0.1'`);
      }
      const connection = await createConnection(Object.assign(new URL(url), { username: name }).href);
      t.after(() => connection.end());
      await refused(store.transaction(newName(), connection, never), 'HF_ETRANSACTION', /grant this account/);
      await connection.beginTransaction();
      await refused(onceIn(connection, 'order', never), 'HF_ETRANSACTION', /grant this account/);
      await refused(lockIn(connection, 'order', never), 'HF_ETRANSACTION', /grant this account/);
    });

    test('an account that may create nothing can install only over a current schema', async (t) => {
      const { name, url, db } = await newDatabase(t);
      await db.raw(`CREATE USER ${name}@'127.0.0.1'`);
      await db.raw(`GRANT SELECT, EXECUTE ON ${name}.* TO ${name}@'127.0.0.1'`);
      const asUser = withOneConnection(t, Object.assign(new URL(url), { username: name }).href);
      await installGuards(asUser);
      await db.raw('DROP PROCEDURE holdfast_begin_work');
      await refused(installGuards(asUser), 'HF_ETRANSACTION', /owner must install.*on the primary/);
    });

    test('the installer replaces an outdated procedure through each library', async (t) => {
      const { url, db } = await newDatabase(t);
      for (const name of process.env.HF_QUICK ? ['mysql2', 'knex'] : librariesFor(target)) {
        await db.raw('DROP PROCEDURE holdfast_lock');
        await db.raw('CREATE PROCEDURE holdfast_lock() DO 0');
        const library = await connect(name, targetOf(url));
        await installGuards(library.database).finally(() => library.close());
        await db.transaction((trx) => trx.raw("CALL holdfast_lock('a', 0)"));
      }
    });

    test('onceIn reads a result of more than half a packet', async (t) => {
      const connection = await createConnection(target.url);
      t.after(() => connection.end());
      const [[size]] = await query(target, 'SELECT @@max_allowed_packet DIV 2 + 1');
      const [plain, withNul, hashed] = [newName(), `${newName()}\0`, `${newName()}\0`];
      const hashedName = `#holdfast-sha256-${createHash('sha256').update(hashed).digest('hex')}`;
      const insert = "INSERT INTO holdfast_done VALUES (?, '', REPEAT('x', ?), 1, '9999-01-01')";
      await connection.beginTransaction();
      for (const [key, name] of [[plain, plain], [withNul, withNul], [hashed, hashedName]]) {
        await connection.query(insert, [name, size]);
        assert.equal((await onceIn<Buffer>(connection, key, never)).length, size);
      }
      await refused(onceIn(connection, plain, never, { request: 'another' }), 'HF_MISMATCH');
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
