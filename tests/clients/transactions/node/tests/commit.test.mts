// SPDX-License-Identifier: MIT
/** A server may answer the COMMIT of a failed transaction with no error. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { transaction, type Begin } from 'holdfast-locks';
import type { Knex } from 'knex';
import { Kysely, MysqlDialect, PostgresDialect, sql } from 'kysely';
import { createPool } from 'mysql2';
import { Pool } from 'pg';
import { beginOf, newAccount, newName, query, refused, store, targets, withLibraries } from './bank.mjs';

const DIVISION_BY_ZERO = '22012';
const MYSQL_DEADLOCK = "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213";

withLibraries((library, target, name) => {
  /** Makes a deposit. Between the close and the commit, `begin` sends the statements and ignores their errors. */
  async function depositBefore(...statements: string[]) {
    const { id, deposit, balance } = await newAccount(target);
    const begin: Begin<object> = (fn) => library.transact(async (tx) => {
      const receipt = await fn(tx);
      for (const text of statements) await library.sql(tx, text).then(undefined, () => {});
      return receipt;
    });
    const work = (tx: object) => library.sql(tx, deposit).then(() => {});
    return { call: store.transaction(id, begin, work, { key: id }), balance };
  }

  for (const statement of ['ROLLBACK', 'ROLLBACK AND CHAIN']) {
    test(`${statement} after the close is no success`, async () => {
      const { call, balance } = await depositBefore(statement);
      await refused(call, 'HF_ETRANSACTION', /has ended just before it/);
      assert.equal(await balance(), 0);
    });
  }

  for (const moment of ['before', 'after']) {
    test(`a deadlock just ${moment} the commit lets the work commit once`, async () => {
      const { id, deposit, balance } = await newAccount(target);
      const deadlock = target.isMysql ? MYSQL_DEADLOCK : "DO 'BEGIN RAISE deadlock_detected; END'";
      let begins = 0;
      const begin: Begin<object> = async (fn) => {
        const failsAt = begins++ === 0 && moment;
        const receipt = await library.transact(async (tx) => {
          const inner = await fn(tx);
          if (failsAt === 'before') await library.sql(tx, deadlock);
          return inner;
        });
        if (failsAt === 'after') await query(target, deadlock);
        return receipt;
      };
      const call = store.transaction(id, begin, (tx) => library.sql(tx, deposit), { retries: 2 });
      await (moment === 'before' ? call : refused(call, 'HF_ETRANSACTION', /has committed, but/));
      assert.equal(await balance(), 1);
    });
  }

  // postgres.js itself fails a transaction in which an awaited statement has failed.
  describe('after the close', { skip: target.isMysql || name.includes('postgres.js') }, () => {
    test('a statement that fails is no success', async () => {
      const { call, balance } = await depositBefore('SELECT 1 / 0');
      await refused(call, 'HF_ETRANSACTION', /answered COMMIT with a rollback/);
      assert.equal(await balance(), 0);
    });

    test('a rollback to a savepoint is no failure', async () => {
      const { call, balance } = await depositBefore('SAVEPOINT hook', 'SELECT 1 / 0', 'ROLLBACK TO SAVEPOINT hook');
      await call;
      assert.equal(await balance(), 1);
    });
  });
});

withLibraries((library, target, name) => {
  test('a statement that is not awaited and fails is no success', { skip: target.isMysql }, async () => {
    const { id, deposit, balance } = await newAccount(target);
    const call = store.transaction(id, beginOf(library), async (tx) => {
      await library.sql(tx, deposit);
      // The second statement usually runs between the close and the commit.
      library.sql(tx, 'SELECT pg_sleep(0.1)').then(() => library.sql(tx, 'SELECT 1 / 0')).then(undefined, () => {});
    });
    const outcome = await call.then(() => 'success', (error) => error.code);
    const expected = ['success', 'HF_ETRANSACTION', ...(name.includes('postgres.js') ? [DIVISION_BY_ZERO] : [])];
    assert.ok(expected.includes(outcome), outcome);
    assert.equal(await balance(), outcome === 'success' ? 1 : 0);
  });
});

withLibraries((library, target) => {
  const db = library.database as Knex;

  test('no listener stays on the connection', { skip: target.isMysql }, async () => {
    const { id } = await newAccount(target);
    const trx = await db.transaction();
    const { connection } = await trx.client.acquireConnection();
    const count = () => connection.listenerCount('commandComplete') + connection.listenerCount('readyForQuery');
    const before = count();
    const call = store.transaction(id, (fn) => Promise.resolve(trx).then(fn), () => {});
    await refused(call, 'HF_ETRANSACTION', /left its transaction open/);
    const after = count();
    await trx.rollback();
    assert.equal(after, before);
  });
}, 'knex');

withLibraries((library, target) => {
  /** Makes a deposit, with a `begin` that fails this often after its first call. */
  async function depositWithFailingQuestions(failures: number) {
    const { id, deposit, balance } = await newAccount(target);
    const conflict = Object.assign(new Error('try again'), { code: '40001', severity: 'ERROR' });
    let calls = 0;
    const begin: Begin<object> = (fn) => {
      calls++;
      return calls > 1 && calls <= 1 + failures ? Promise.reject(conflict) : library.transact(fn);
    };
    return { call: store.transaction(id, begin, (tx) => library.sql(tx, deposit), { retries: 3 }), balance };
  }

  test('a question that cannot be asked leaves the outcome unknown, and repeats no work', async () => {
    const { call, balance } = await depositWithFailingQuestions(Infinity);
    await refused(call, 'HF_EINDOUBT', /could not be asked/);
    assert.equal(await balance(), 1);
  });

  test('a question outlasts a timeout of the pool', async () => {
    const { call, balance } = await depositWithFailingQuestions(1);
    await call;
    assert.equal(await balance(), 1);
  });

  test('what begin writes is committed only once', async () => {
    const { id, deposit, balance } = await newAccount(target);
    const begin: Begin<object> = (fn) => library.transact(async (tx) => library.sql(tx, deposit).then(() => fn(tx)));
    await store.transaction(id, begin, () => {});
    assert.equal(await balance(), 1);
  });
}, 'kysely', 'prisma', 'prisma-8', 'postgres.js', 'send');

withLibraries((library) => {
  test('begin is called only once', async (t) => {
    const begin = t.mock.fn(beginOf(library));
    await store.transaction(newName(), begin, () => {});
    assert.equal(begin.mock.callCount(), 1);
  });
}, 'typeorm', 'sequelize', 'mikroorm');

for (const target of targets) {
  test(`a crowd shares one connection, and leaves no witness, at ${target.url}`, async (t) => {
    const dialect = target.isMysql
      ? new MysqlDialect({ pool: createPool({ uri: target.url, connectionLimit: 1 }) })
      : new PostgresDialect({ pool: new Pool({ connectionString: target.url, max: 1 }) });
    const db = new Kysely({ dialect });
    t.after(() => db.destroy());
    const { deposit, balance } = await newAccount(target);
    const witnesses = () => query(target, "SELECT count(*) FROM holdfast_done WHERE name LIKE '#holdfast-witness-%'");
    const before = await witnesses();
    await Promise.all(Array.from({ length: 50 }, () => transaction((fn) => db.transaction().execute(fn), async (tx) => {
      await sql.raw(deposit).execute(tx);
    }, { key: newName() })));
    assert.equal(await balance(), 50);
    assert.deepEqual(await witnesses(), before);
  });
}
