// SPDX-License-Identifier: MIT
/** The transactions that Holdfast itself runs on pg, mysql2 and mariadb, and the options of those drivers. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { createRequire } from 'node:module';
import { describe, test, type TestContext } from 'node:test';
import { onceIn, transaction } from 'holdfast-locks';
import * as mariadb from 'mariadb';
import { createConnection, type ConnectionOptions } from 'mysql2/promise';
import { drizzle } from 'drizzle-orm/mysql2';
import { Client, Pool } from 'pg';
import type { Target } from '../library.mjs';
import { mysqlAddress } from '../settings.mjs';
import { beginOf, never, newAccount, newName, query, refused, store, targets, until, withLibraries } from './bank.mjs';

interface Driver {
  query(sql: string): Promise<unknown>;
  beginTransaction: unknown;
}

withLibraries((library, target) => {
  test('the server may end the session during the work', async () => {
    const { id, deposit, balance } = await newAccount(target);
    const limit = target.isMysql ? 'SET wait_timeout = 1' : 'SET idle_in_transaction_session_timeout = 100';
    const call = store.transaction(id, beginOf(library), async (tx) => {
      await library.sql(tx, deposit);
      await library.sql(tx, limit);
      await query(target, deposit.replace('+ 1', '+ 0')); // it waits for the end of that session
    });
    await assert.rejects(call);
    await store.transaction(id, beginOf(library), (tx) => library.sql(tx, deposit));
    assert.equal(await balance(), 1);
  });

  test('a cut connection during onceIn is no permanent error', async () => {
    const end = target.isMysql ? 'KILL CONNECTION_ID()' : 'SELECT pg_terminate_backend(pg_backend_pid())';
    let code: unknown;
    await library.transact(async (tx) => {
      code = await onceIn(tx, newName(), () => library.sql(tx, end)).catch((error) => error.code);
    }).catch(() => {});
    assert.equal(code, 'HF_EUNREACHABLE');
  });

  test('many callers share a small pool, and give their connections back', async () => {
    const { id, deposit, balance } = await newAccount(target);
    const calls = Array.from({ length: 24 }, (_, i) => transaction(beginOf(library), async (tx) => {
      await library.sql(tx, deposit);
      if (i % 2 === 0) throw new Error('declined');
    }, { key: `${id}:${i}`, wait: 60_000 }));
    await Promise.allSettled(calls);
    assert.equal(await balance(), 12);
  });

  test('a deadlock in onceIn reports the loss of the whole transaction', { skip: !target.isMysql }, async () => {
    const [earlier, first, second] = await Promise.all([1, 2, 3].map(() => newAccount(target)));
    const rival = await createConnection(target.url);
    await rival.query('BEGIN');
    for (let i = 0; i < 50; i++) await rival.query(`INSERT INTO account VALUES ('${newName()}', 0)`); // the larger wins
    await rival.query(second.deposit);
    await library.transact(async (tx) => {
      await onceIn(tx, newName(), async () => void (await library.sql(tx, earlier.deposit)));
      const call = onceIn(tx, newName(), async () => {
        await library.sql(tx, first.deposit);
        await Promise.all([rival.query(first.deposit), library.sql(tx, second.deposit)]);
      });
      await assert.rejects(call, (error: Error & { code: string; cause: { errno: number } }) => {
        return error.code === 'HF_RETRY' && error.cause.errno === 1213;
      });
      await assert.rejects(async () => library.sql(tx, earlier.deposit), { errno: 1792 });
    });
    await rival.end();
    assert.equal(await earlier.balance(), 0);
  });

  test('after onceIn has lost the transaction, its commit fails', { skip: target.isMysql }, async () => {
    const failure = new Error('declined');
    await assert.rejects(library.transact(async (tx) => {
      const work = () => library.sql(tx, 'ROLLBACK').then(() => Promise.reject(failure));
      await assert.rejects(onceIn(tx, newName(), work), { code: 'HF_ETRANSACTION', cause: failure });
    }), { code: 'LK010' });
  });

  test('onceIn tells an empty result from none, and refuses one that JSON cannot hold', async () => {
    const key = newName();
    await library.transact(async (tx) => {
      await refused(onceIn(tx, key, () => ({ id: 5n })), 'HF_RESULT_LOST', /result\.id is a BigInt.*json: true/);
      assert.deepEqual(await onceIn(tx, newName(), () => ({ id: 5n }), { json: true }), { id: '5' });
      await refused(onceIn(tx, key, () => ({ mean: NaN })), 'HF_RESULT_LOST', /result\.mean is NaN.*json: true/);
      await refused(onceIn(tx, '\ud800', never), 'HF_EINVALID');
      await onceIn(tx, key, () => 'ran');
    });
    await query(target, `UPDATE holdfast_done SET result = '' WHERE name = '${key}'`);
    assert.equal(await library.transact((tx) => onceIn(tx, key, never)), undefined);
    await query(target, `UPDATE holdfast_done SET result = NULL WHERE name = '${key}'`);
    assert.equal(await library.transact((tx) => onceIn(tx, key, never)), undefined);
  });

  test('the marks that 0.9.0 has stored count as done, whatever their key', async () => {
    const digest = createHash('sha256').update('body').digest('hex');
    const keep = target.isMysql ? '600000' : "interval '10 minutes'";
    for (const suffix of ['plain', 'é東京😀', 'a\0b']) {
      const [key, bare] = [newName() + suffix, newName() + suffix];
      for (const [each, result] of [[key, "'paid'"], [bare, 'NULL']]) {
        const row = `${storedName(target, each)}, '${digest}', ${result}, ${keep}, '9999-01-01'`;
        await query(target, `INSERT INTO holdfast_done VALUES (${row})`);
      }
      const repeat = (each: string) => library.transact((tx) => onceIn(tx, each, never, { request: 'body' }));
      assert.deepEqual([await repeat(key), await repeat(bare)], [Buffer.from('paid'), undefined]);
      assert.deepEqual(await transaction(beginOf(library), never, { key, request: 'body' }), Buffer.from('paid'));
    }
  });
}, 'pg', 'mysql2', 'mysql2-callback', 'mariadb');

/** An expression for the name under which the clients up to 0.9.0 have stored a mark. */
function storedName({ isMysql }: Target, key: string): string {
  const hex = Buffer.from(key).toString('hex');
  if (isMysql) return `CONVERT(X'${hex}' USING utf8mb4)`;
  if (key.includes('\0')) return `'#holdfast-sha256-${createHash('sha256').update(key).digest('hex')}'`;
  return `convert_from(decode('${hex}', 'hex'), 'UTF8')`;
}

/** Both forms, with two keys that latin1 would merge. */
async function checkKeysAndResults(db: Driver): Promise<void> {
  const prefix = newName();
  for (const work of [(key: string) => `crème ${key}`, never]) {
    for (const key of ['Ж', 'Я']) {
      assert.equal(await transaction(db, () => work(key), { key: `${prefix}:new:${key}` }), `crème ${key}`);
      await db.query('BEGIN');
      assert.equal(await onceIn(db, `${prefix}:joined:${key}`, () => work(key)), `crème ${key}`);
      await db.query('COMMIT');
    }
  }
}

async function checkOneTransactionAtATime(db: Driver): Promise<void> {
  const calls = [1, 2].map(() => transaction(db, () => 'ran', { key: newName() }).catch((error) => error.code));
  assert.deepEqual(await Promise.all(calls), ['ran', 'HF_ETRANSACTION']);
  await db.query('BEGIN');
  await refused(transaction(db, never, { key: newName() }), 'HF_ETRANSACTION', /open transaction/);
  await db.query('ROLLBACK');
  const name = newName();
  await Promise.all([1, 2, 3].map(() => store.transaction(name, db, () => db.query('SELECT 1'))));
}

/** The drivers' older versions have only `query()`, and do not tell whether a transaction is open. */
function withoutStatus(db: Driver, mark: 'beginTransaction' | 'escapeLiteral'): Driver {
  return { query: db.query.bind(db), on() {}, off() {}, [mark]() {} } as unknown as Driver;
}

function closedAfter<T extends { end(): Promise<unknown> }>(t: TestContext, connection: T): T {
  t.after(() => connection.end());
  return connection;
}

for (const target of targets.filter(({ isMysql }) => isMysql)) {
  describe(`the drivers of ${target.url}`, () => {
    const address = mysqlAddress(target);
    const common = [{ charset: 'latin1' }, { rowsAsArray: true }, { nestTables: true }, { namedPlaceholders: true }];
    const typeCast = (field: { string(): string | null }) => field.string()?.toUpperCase() ?? null;

    test('no option of mysql2 changes a key or a result', async (t) => {
      for (const options of [...common, { typeCast }, { typeCast: false }] satisfies ConnectionOptions[]) {
        await checkKeysAndResults(closedAfter(t, await createConnection({ ...address, ...options })));
      }
    });

    test('no option of mariadb changes a key or a result', async (t) => {
      for (const options of [...common, { typeCast }, { metaAsArray: true }]) {
        await checkKeysAndResults(closedAfter(t, await mariadb.createConnection({ ...address, ...options })));
      }
    });

    test('a connection runs one transaction at a time', async (t) => {
      const connection = closedAfter(t, await createConnection(address));
      await checkOneTransactionAtATime(connection);
      await checkOneTransactionAtATime(withoutStatus(connection, 'beginTransaction'));
      await checkOneTransactionAtATime(closedAfter(t, await mariadb.createConnection(address)));
    });

    test("an ORM's own transaction on the guarded connection is no success", async (t) => {
      const connection = closedAfter(t, await createConnection(address));
      const call = store.transaction(newName(), connection, (db) => drizzle(db).transaction(async () => {}));
      await refused(call, 'HF_ETRANSACTION', /LK010/);
    });

    test('the package mysql, which returns no promises, is refused', async (t) => {
      const connection = createRequire(import.meta.url)('mysql').createConnection(target.url);
      t.after(() => connection.destroy());
      await refused(store.withLock(newName(), (grant) => grant.guard(connection)), 'HF_ETRANSACTION', /no promise/);
      await refused(onceIn(connection, newName(), never), 'HF_ETRANSACTION', /no promise/);
      await refused(store.transaction(newName(), connection, never), 'HF_ETRANSACTION', /no promise/);
    });
  });
}

for (const target of targets.filter(({ isMysql }) => !isMysql)) {
  describe(`pg at ${target.url}`, () => {
    async function connect(t: TestContext): Promise<Driver> {
      const client = closedAfter(t, new Client(target.url));
      await client.connect();
      return client as unknown as Driver;
    }

    test('no encoding changes a key or a result', async (t) => {
      const client = await connect(t);
      await client.query("SET client_encoding = 'latin1'");
      await checkKeysAndResults(client);
    });

    test('a connection runs one transaction at a time', async (t) => {
      const client = await connect(t);
      await checkOneTransactionAtATime(client);
      await checkOneTransactionAtATime(withoutStatus(client, 'escapeLiteral'));
    });

    test('a COMMIT that is answered by ROLLBACK is no success', async (t) => {
      const pool = closedAfter(t, new Pool({ connectionString: target.url }));
      const call = store.transaction(newName(), pool, (db) => {
        // The second statement is not awaited, and runs between the close and the commit.
        void db.query('SELECT 1').then(() => db.query('SELECT nothing')).catch(() => {});
      });
      await refused(call, 'HF_ETRANSACTION', /answered COMMIT with a rollback/);
    });

    test('the error says why the server has ended the session', async (t) => {
      const pool = closedAfter(t, new Pool({ connectionString: target.url, idle_in_transaction_session_timeout: 500 }));
      await assert.rejects(store.transaction(newName(), pool, async (db) => {
        let hasEnded = false;
        db.on('end', () => (hasEnded = true));
        await until(() => hasEnded);
      }), { code: '25P03' });
    });
  });
}

withLibraries((library, target) => {
  test("an error of the COMMIT stays the driver's own", async () => {
    const trap = `CREATE TEMPORARY TABLE denied (id int);
      CREATE FUNCTION pg_temp.deny() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE SQLSTATE ''42501''; END';
      CREATE CONSTRAINT TRIGGER deny AFTER INSERT ON denied INITIALLY DEFERRED
        FOR EACH ROW EXECUTE FUNCTION pg_temp.deny();
      INSERT INTO denied VALUES (1)`;
    const call = store.transaction(newName(), beginOf(library), (tx) => library.sql(tx, trap));
    await assert.rejects(call, { code: '42501' });
  });

  test('the COMMIT does not overtake what follows a running statement', async () => {
    const call = store.transaction(newName(), beginOf(library), (tx) => {
      const client = tx as Client;
      client.query('SELECT 1').then(() => client.query('SELECT 1 / 0')).catch(() => {});
    });
    await refused(call, 'HF_ETRANSACTION');
  });

  test("an application's wrapper of query() gets only text", async (t) => {
    const client = new Client(target.url);
    await client.connect();
    t.after(() => client.end());
    const { mock } = t.mock.method(client, 'query');
    await store.transaction(newName(), client, () => {});
    assert.deepEqual(new Set(mock.calls.map((call) => typeof call.arguments[0])), new Set(['string']));
  });
}, 'pg');
