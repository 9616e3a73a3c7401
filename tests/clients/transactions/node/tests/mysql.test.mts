// SPDX-License-Identifier: MIT
/** The permission to write protected tables, and what else differs on MySQL. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { describe, test, type TestContext } from 'node:test';
import { installGuards, lockIn, onceIn, transaction, type Begin } from 'holdfast-locks';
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

    test('a call does not go on without the routine of its first step', async (t) => {
      const { url, db } = await newDatabase(t);
      const connection = await createConnection(url);
      t.after(() => connection.end());
      const inOpen = async (call: () => Promise<unknown>) => {
        await connection.beginTransaction();
        await call().finally(() => connection.rollback());
      };
      const calls = {
        begin: (work: () => unknown) => transaction((fn) => db.transaction(fn), work, { key: newName() }),
        begin_v2: (work: () => unknown) => guarded(db, work),
        enter: (work: () => unknown) => db.transaction((trx) => lockIn(trx, 'a', work)),
        open: (work: () => unknown) => inOpen(() => onceIn(connection, 'a', work)),
        open_v2: () => store.withLock(newName(), (grant) => db.transaction((trx) => grant.guard(trx))),
        join_v2: () => store.withLock(newName(), (grant) => inOpen(() => grant.guard(connection))),
      };
      for (const [routine, call] of Object.entries(calls)) {
        await db.raw(`DROP PROCEDURE holdfast_${routine}`);
        await refused(call(never), 'HF_ETRANSACTION', new RegExp(`holdfast_${routine} .*--guards mysql`));
        assert.equal(await isPermitted(db), false);
        await installGuards(db);
        await call(() => {});
      }
    });

    test("lockIn tells a missing holdfast_leave from the work's USE of another database", async (t) => {
      const { name, db } = await newDatabase(t);
      await db.transaction((trx) => lockIn(trx, 'a', () => trx.raw('USE information_schema')));
      assert.equal(await isPermitted(db), false);
      await db.raw(`USE ${name}`);
      await db.raw('DROP PROCEDURE holdfast_leave');
      await refused(db.transaction((trx) => lockIn(trx, 'a', () => {})), 'HF_ETRANSACTION', /holdfast_leave .*owner/);
      assert.equal(await isPermitted(db), false);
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
      for (const routine of ['try_once', 'complete', 'lock']) {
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
      await db.raw('DROP PROCEDURE holdfast_enter');
      await refused(installGuards(asUser), 'HF_ETRANSACTION', /owner must install.*on the primary/);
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
