// SPDX-License-Identifier: MIT
/** The transaction lock, through each library and on a protected table. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { describe, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EntityManager } from '@mikro-orm/core';
import { hasCode, installGuards, lockIn, onceIn, transaction, type LockInOptions } from 'holdfast-locks';
import type { Knex } from 'knex';
import * as mariadb from 'mariadb';
import * as mysql2 from 'mysql2';
import { createConnection, createPool } from 'mysql2/promise';
import { Client } from 'pg';
import type { PrismaClient } from 'prisma-mysql';
import type { Sequelize } from 'sequelize';
import type { DataSource } from 'typeorm';
import { Account } from '../libraries/mikroorm.mjs';
import { connect, POOL_SIZE, targetOf, type Library, type Target } from '../library.mjs';
import { mysqlAddress } from '../settings.mjs';
import { beginOf, never, newName, query, refused, store, targets, until, withLibrariesAt } from './bank.mjs';

const PATIENT = { wait: 60_000 };

const routine = ({ isMysql }: Target, call: string) => `${isMysql ? 'CALL' : 'SELECT'} holdfast_${call}`;
const driverOf = (target: Target) => connect(target.isMysql ? 'mysql2' : 'pg', target);
const times = <T,>(count: number, call: (i: number) => T) => Array.from({ length: count }, (_, i) => call(i));

async function emptyDatabase(server: Target): Promise<Target> {
  const name = `lock_${newName().slice(0, 8)}`;
  await query(server, `CREATE DATABASE ${name}`);
  return targetOf(new URL(name, server.url).href);
}

/** Each account needs the lock that its id names. */
async function protectedDatabase(server: Target): Promise<Target> {
  const target = await emptyDatabase(server);
  const driver = await driverOf(target);
  await installGuards(driver.database);
  await query(target, 'CREATE TABLE account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)');
  await query(target, `INSERT INTO account VALUES ${times(500, (id) => `('${id}', 0)`)}`);
  const words = ['schema', '--protect', 'account', '--lock', 'ROW.id', 'mysql'];
  const statements = target.isMysql
    ? String(execFileSync(process.env.HOLDFAST_AGENT as string, words)).split(' //\n').slice(1, -1)
    : ["SELECT holdfast_protect('account', 'ROW.id')"];
  await driver.transact(async (db) => {
    for (const sql of statements) await driver.sql(db, sql);
  });
  await driver.close();
  return target;
}

let lastId = 0;

function accountIn(library: Library, target: Target) {
  const id = String(lastId++);
  const deposit = async (tx: object) => {
    await library.sql(tx, `UPDATE account SET balance = balance + 1 WHERE id = '${id}'`);
  };
  const isRefusal = (error: Error) => /LK012/.test(`${error} ${error.cause}`);
  const refuses = (tx: object) => assert.rejects(deposit(tx), isRefusal);
  /** It also checks that no connection of the pool may still write. */
  async function expect(balance: number): Promise<void> {
    if (target.isMysql) await Promise.all(times(POOL_SIZE, () => library.transact(refuses)));
    assert.deepEqual(await query(target, `SELECT balance FROM account WHERE id = '${id}'`), [[balance]]);
  }
  return { id, deposit, refuses, expect };
}

async function connection(t: TestContext, { url, isMysql }: Target): Promise<Client> {
  const db = isMysql ? ((await createConnection(url)) as never) : new Client(url);
  if (!isMysql) await db.connect();
  db.on('error', () => {});
  t.after(() => db.end().catch(() => {}));
  return db;
}

/** Locks the name in plain SQL, and returns a function that commits. */
async function hold(t: TestContext, target: Target, name: string): Promise<() => Promise<unknown>> {
  const db = await connection(t, target);
  const lock = routine(target, `lock('${name}', 60000)`);
  for (const sql of ['BEGIN', lock, 'COMMIT', 'BEGIN', lock]) await db.query(sql);
  return () => db.query('COMMIT');
}

const banks = await Promise.all(targets.map(protectedDatabase));
const mysqlBanks = banks.filter(({ isMysql }) => isMysql);
const chosen = process.env.HF_QUICK ? ['pg', 'mysql2', 'send'] : [];

withLibrariesAt(banks, (library, target) => {
  test('lockIn loses no update of a crowd, with or without a key, and re-enters', async () => {
    const { id, expect } = accountIn(library, target);
    const add = (tx: object) => lockIn(tx, [id, `${id}b`, id], async () => {
      const balance = await library.read(tx, id);
      await lockIn(tx, id, () => library.write(tx, id, balance + 1));
    }, PATIENT);
    const once = (i: number) => transaction(beginOf(library), add, { key: `${id}/${i % 4}` });
    await Promise.all(times(8, (i) => [library.transact(add), once(i)]).flat());
    await expect(12);
  });

  test('lockIn refuses a pool', async () => {
    const { id, expect } = accountIn(library, target);
    await refused(lockIn(library.database, id, never), 'HF_ETRANSACTION');
    await expect(0);
  });

  test('a busy lockIn keeps the writes before it and beside it', async (t) => {
    const [free, busy] = times(2, () => accountIn(library, target));
    await hold(t, target, busy.id);
    await library.transact((tx) => lockIn(tx, free.id, async () => {
      await free.deposit(tx);
      const waiting = refused(lockIn(tx, busy.id, never, { wait: 0 }), 'HF_BUSY', new RegExp(`"${busy.id}"`));
      await Promise.all([waiting, free.deposit(tx).then(() => free.deposit(tx))]);
    }));
    await free.expect(3);
    await busy.expect(0);
  });

  test('overlapping calls of lockIn each keep their permission', async () => {
    const [a, b] = times(2, () => accountIn(library, target));
    await library.transact(async (tx) => {
      const first = lockIn(tx, a.id, () => a.deposit(tx).then(() => 'first'));
      await lockIn(tx, [a.id, b.id], () => first.then(() => a.deposit(tx)).then(() => b.deposit(tx)));
      assert.equal(await first, 'first');
    });
    await a.expect(2);
    await b.expect(1);
  });

  test('lockIn without work permits writes until transaction() ends', async () => {
    const { id, deposit, expect } = accountIn(library, target);
    const stopping = new AbortController();
    const work = (tx: object) => lockIn(tx, id).then(() => deposit(tx));
    const stop = (tx: object) => work(tx).then(() => stopping.abort());
    const interrupted = transaction(beginOf(library), stop, { key: id, signal: stopping.signal });
    await assert.rejects(interrupted, { name: 'AbortError' });
    await expect(0);
    await transaction(beginOf(library), work, { key: id });
    await expect(1);
  });
}, ...chosen);

withLibrariesAt(mysqlBanks, (library, target, name) => {
  test('a call that fails lets its sibling end before the rollback', async () => {
    const { id, deposit, expect } = accountIn(library, target);
    let hasWritten = false;
    await assert.rejects(library.transact((tx) => Promise.all([
      lockIn(tx, newName(), () => Promise.reject(new RangeError())),
      lockIn(tx, id, () => sleep(200).then(() => deposit(tx)).then(() => (hasWritten = true))),
    ])), RangeError);
    assert.ok(hasWritten);
    await expect(0);
  });

  test('a rollback during the work leaves no permission in the pool', async () => {
    const { id, deposit, expect } = accountIn(library, target);
    let [isWorking, isOver] = [false, false];
    let call: Promise<unknown> | undefined;
    await assert.rejects(library.transact((tx) => {
      call = assert.rejects(lockIn(tx, id, () => ((isWorking = true), until(() => isOver).then(() => deposit(tx)))));
      return until(() => isWorking).then(() => Promise.reject(new RangeError()));
    }), RangeError);
    // The server closes a hidden connection, which its pool may hand out once more before it sees that.
    const isHidden = ['kysely', 'mikroorm', 'prisma', 'send'].includes(name);
    const tryAgain = (error: unknown) => {
      if (error instanceof assert.AssertionError || !isHidden) throw error;
      return false;
    };
    await until(() => expect(0).then(() => true, tryAgain)).finally(() => (isOver = true));
    await call;
    await expect(0);
  });

  test("overlapping calls share a lock's deadlock", async (t) => {
    const [own, other] = times(2, () => accountIn(library, target));
    const rival = await connection(t, target);
    // The server rolls back the transaction that has written less.
    const names = JSON.stringify([other.id, ...times(50, newName)]);
    for (const sql of ['BEGIN', `CALL holdfast_lock('${names}', 0)`]) await rival.query(sql);
    let codes: unknown;
    await assert.rejects(library.transact(async (tx) => {
      const codeOf = (call: Promise<unknown>) => call.then(() => 'success', (error) => error.code);
      const first = lockIn(tx, own.id, () => rival.query(`CALL holdfast_lock('${own.id}', 60000)`));
      codes = await Promise.all([codeOf(first), codeOf(lockIn(tx, other.id, never, PATIENT))]);
      throw new RangeError();
    }), RangeError);
    assert.deepEqual(codes, ['HF_RETRY', 'HF_RETRY']);
    await rival.query('ROLLBACK');
    await own.expect(0);
  });

  test('no permission outlasts failed work, or a lockIn whose end nobody sees', async () => {
    const { id, refuses } = accountIn(library, target);
    const fail = () => Promise.reject(new RangeError());
    await library.transact((tx) => lockIn(tx, id).then(() => refuses(tx)));
    await transaction(beginOf(library), async (tx) => {
      await assert.rejects(lockIn(tx, id, fail), RangeError);
      await assert.rejects(onceIn(tx, newName(), () => lockIn(tx, id).then(fail)), RangeError);
      await refuses(tx);
    }, { key: id });
  });
}, ...chosen);

withLibrariesAt(banks, (library, target) => {
  function crossing(accounts: ReturnType<typeof accountIn>[]) {
    let holders = 0;
    return (tx: object, side: number) => lockIn(tx, accounts[side].id, async () => {
      holders++;
      await until(() => holders >= 2);
      await lockIn(tx, accounts[1 - side].id, () => accounts[0].deposit(tx), PATIENT).catch(async (error) => {
        if (target.isMysql) await accounts[side].deposit(tx).catch(() => {}); // it must not commit by itself
        throw error;
      });
    });
  }

  test('retries cover crossed calls of lockIn', async () => {
    const accounts = times(2, () => accountIn(library, target));
    const work = crossing(accounts);
    const call = (side: number) =>
      transaction(beginOf(library), (tx) => work(tx, side), { key: newName(), retries: 5 });
    await Promise.all(times(2, call));
    await accounts[0].expect(2);
    await accounts[1].expect(0);
  });
}, 'pg', 'mysql2', 'prisma', 'sequelize');

withLibrariesAt(mysqlBanks, (library, target, name) => {
  test('overlapping calls that cross each other double nothing', async () => {
    const accounts = times(2, () => accountIn(library, target));
    async function all(tx: object, list: typeof accounts): Promise<void> {
      await Promise.all(list.map(({ id, deposit }) => lockIn(tx, id, async () => {
        for (let i = 0; i < 3; i++) await deposit(tx); // one of them queues behind the other call's lock
      }, PATIENT)));
    }
    const order = (list: typeof accounts) =>
      transaction(beginOf(library), (tx) => all(tx, list), { key: newName(), retries: 20 });
    await order(accounts);
    for (let i = 0; i < 3; i++) await Promise.all([order(accounts), order([accounts[1], accounts[0]])]);
    for (const { expect } of accounts) await expect(3 * 7);
  });

  test("a deadlock of one work does not double another's write", async (t) => {
    const [own, other] = times(2, () => accountIn(library, target));
    const rival = await connection(t, target);
    const table = `rows_${own.id}`;
    const update = (id: number) => `UPDATE ${table} SET n = n + 1 WHERE id = ${id}`;
    await rival.query(`CREATE TABLE ${table} (id INT PRIMARY KEY, n INT) SELECT 0 AS id, 0 AS n`);
    // The server rolls back the transaction that has written less.
    for (const sql of ['BEGIN', `INSERT INTO ${table} VALUES ${times(100, (i) => `(${i + 1}, 0)`)}`]) {
      await rival.query(sql);
    }
    let [runs, works, isWaiting] = [0, 0, false];
    async function deadlock(tx: object): Promise<void> {
      await until(() => works > 0);
      await library.sql(tx, update(0));
      const blocked = library.sql(tx, update(1)).then(() => {});
      isWaiting = true;
      await blocked;
    }
    async function queueBehind(tx: object): Promise<void> {
      works++;
      await until(() => isWaiting);
      await other.deposit(tx);
    }
    const call = transaction(beginOf(library), async (tx) => {
      runs++;
      await Promise.all([lockIn(tx, own.id, () => deadlock(tx)), lockIn(tx, other.id, () => queueBehind(tx))]);
    }, { key: newName(), retries: 1 });
    const outcome = name === 'knex' ? refused(call, 'HF_ETRANSACTION', /may have committed/) : call;
    await until(() => isWaiting);
    await sleep(100);
    for (const sql of [update(0), 'COMMIT']) await rival.query(sql);
    await outcome;
    assert.equal(runs, name === 'knex' ? 1 : 2);
    if (name === 'knex') return;
    await other.expect(1);
    const autocommits = async (tx: object) => library.sql(tx, `DO IF(@@autocommit, 1, (SELECT n FROM ${table}))`);
    await Promise.all(times(POOL_SIZE, () => library.transact(autocommits)));
  });
}, 'knex', 'mysql2', 'mariadb');

withLibrariesAt(banks, (library, target) => {
  test('transaction() retries only after the calls that its work has left running', async () => {
    const { id, deposit, expect } = accountIn(library, target);
    const conflict = target.isMysql
      ? "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213"
      : "DO 'BEGIN RAISE serialization_failure; END'";
    let runs = 0;
    await transaction(beginOf(library), async (tx) => {
      let hasBegun = false;
      const slow = lockIn(tx, id, () => ((hasBegun = true), sleep(300).then(() => deposit(tx))));
      const failOnce = () => until(() => hasBegun).then(() => runs++ || library.sql(tx, conflict));
      await Promise.all([slow, lockIn(tx, newName(), failOnce)]);
    }, { key: id, retries: 1 });
    await expect(1);
  });
}, 'pg', 'mysql2');

withLibrariesAt(banks, (library, target, name) => {
  async function begin(): Promise<[tx: object, commit: () => Promise<unknown>]> {
    if (name !== 'typeorm') {
      const tx = await (library.database as Sequelize).transaction();
      return [tx, () => tx.commit()];
    }
    const runner = (library.database as DataSource).createQueryRunner();
    await runner.startTransaction();
    return [runner.manager, () => runner.commitTransaction().then(() => runner.release())];
  }

  test('work that commits through its library is no success', async () => {
    const { id, deposit, expect } = accountIn(library, target);
    const [tx, commit] = await begin();
    await refused(lockIn(tx, id, () => deposit(tx).then(commit)), 'HF_ETRANSACTION', /has ended during the work/);
    await expect(1);
  });
}, 'knex', 'sequelize', 'typeorm');

withLibrariesAt(banks, (library, target) => {
  test('lockIn keeps the stamp of its own guard', () => store.withLock('guarded', async (grant) => {
    for (let i = 0; i < 2; i++) await library.transact((tx) => grant.guard(tx).then(() => lockIn(tx, 'guarded')));
    await library.transact((tx) => lockIn(tx, 'guarded'));
    await refused(library.transact((tx) => grant.guard(tx)), 'HF_STALE');
  }));

  test('a rollback during the work of lockIn leaves no permission', async () => {
    const { id, expect } = accountIn(library, target);
    const trx = await (library.database as Knex).transaction();
    await refused(lockIn(trx, id, () => trx.rollback()), 'HF_ETRANSACTION');
    await refused(lockIn(trx, id, never), 'HF_ETRANSACTION');
    await expect(0);
  });
}, 'knex');

withLibrariesAt(banks, (library, target) => {
  test('lockIn renews the entities that were loaded before it, and a re-entry keeps them', async (t) => {
    const { id, expect } = accountIn(library, target);
    const rival = await driverOf(target);
    t.after(() => rival.close());
    await library.inRequest?.(async () => {
      await library.peek(id);
      await rival.transact((db) => lockIn(db, id, () => rival.write(db, id, 1)));
      await library.transact((em) => lockIn(em, id, async () => {
        const account = await (em as EntityManager).findOneOrFail(Account, { id });
        await lockIn(em, id);
        account.balance++;
      }));
    });
    await expect(2);
  });
}, 'mikroorm');

withLibrariesAt(process.env.HF_QUICK ? [] : mysqlBanks, (library, target) => {
  const prisma = library.database as PrismaClient;

  for (const form of ['lockIn', 'transaction()']) {
    test(`Prisma's timeout in the work of ${form} leaves no permission`, async () => {
      const { id, expect } = accountIn(library, target);
      const options = { timeout: 1000 };
      const lock = (tx: object) => lockIn(tx, id, () => sleep(1500).then(() => expect(0)));
      const call = form === 'lockIn'
        ? prisma.$transaction(lock, options)
        : transaction((fn) => prisma.$transaction(fn, options), lock, { key: id });
      await assert.rejects(call, { code: 'P2028' });
      await expect(0);
    });
  }

  test("Prisma's timeout during the wait leaves no permission", async (t) => {
    const { id, expect } = accountIn(library, target);
    const commit = await hold(t, target, id);
    const call = assert.rejects(prisma.$transaction((tx) => lockIn(tx, id, never, PATIENT), { timeout: 500 }));
    await sleep(1500);
    await commit();
    await call;
    await sleep(200); // the pool needs a moment to see that the server has closed the connection
    await expect(0);
  });
}, 'prisma');

for (const target of mysqlBanks) {
  test(`take-over comes behind a full pool at ${target.url}`, async (t) => {
    await query(target, routine(target, 'take_over(1)'));
    t.after(() => query(target, routine(target, 'take_over(0)')));
    const inOpen = process.env.HF_QUICK ? [] : ['typeorm', 'sequelize', 'mikroorm'];
    const inOwn = process.env.HF_QUICK ? ['knex'] : 'mysql2 mariadb knex prisma kysely drizzle send'.split(' ');
    const crowds = [
      ...['mysql2', 'mariadb'].map((name) => [name, 'through its pool']),
      ...inOpen.map((name) => [name, 'open']),
      ...inOwn.map((name) => [name, 'transaction()']),
    ];
    const libraries = [];
    for (const [name] of crowds) libraries.push(await connect(name, target));
    await allEnded(libraries.map((library, i) => passCrowd(t, target, library, crowds[i])));
  });
}

/** A call that outlives its test makes Prisma open a new pool, which keeps the process alive. */
async function allEnded(calls: Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(calls);
  await Promise.all(calls);
}

/** The crowd keeps the pool full until its first call has passed. */
async function passCrowd(t: TestContext, target: Target, library: Library, [label, form]: string[]): Promise<void> {
  t.after(() => library.close());
  const name = newName();
  const commit = await hold(t, target, name);
  const takeOverThrough = form === 'through its pool' ? (library.database as mysql2.Pool) : undefined;
  const lock = (tx: object) => lockIn(tx, name, { wait: 1000, takeOverThrough });
  const call = () =>
    form === 'transaction()' ? transaction(beginOf(library), lock, { key: newName() }) : library.transact(lock);
  await allEnded(times(3 * POOL_SIZE, () => repeating(call)(name))).catch((cause) => {
    throw new Error(`a call has failed with ${label}, ${form}`, { cause });
  });
  await assert.rejects(commit());
}

/** A driver's `end()` either takes a callback or returns a promise. */
interface Closable {
  end(done: (value: unknown) => void): Promise<void> | undefined;
}

/** Connections without a listener for errors, each with a function that sends a statement. */
async function bareConnections(target: Target): Promise<[db: object, send: (sql: string) => Promise<unknown>][]> {
  if (!target.isMysql) {
    const client = new Client(target.url);
    await client.connect();
    return [[client, (sql) => client.query(sql)]];
  }
  const [first, second] = [mysql2.createConnection(target.url), await mariadb.createConnection(mysqlAddress(target))];
  return [[first, (sql) => first.promise().query(sql)], [second, (sql) => second.query(sql)]];
}

for (const server of targets) {
  test(`a holder that the server ends gets an error, and its process lives, at ${server.url}`, async () => {
    const target = await emptyDatabase(server);
    const driver = await driverOf(target);
    await installGuards(driver.database).finally(() => driver.close());
    const database = new URL(target.url).pathname.slice(1);
    const list = server.isMysql
      ? `SELECT CONCAT('KILL ', id) FROM information_schema.processlist WHERE db = '${database}'`
      : `SELECT 'SELECT pg_terminate_backend(' || pid || ')' FROM pg_stat_activity WHERE datname = '${database}'`;
    const joins = [
      (db: object) => lockIn(db, newName()),
      (db: object) => onceIn(db, newName(), () => {}),
      (db: object) => store.withLock(newName(), (grant) => grant.guard(db)),
    ];
    const senders = [];
    for (const join of joins) {
      for (const [db, send] of await bareConnections(target)) {
        await send('BEGIN').then(() => join(db));
        senders.push(send);
      }
    }
    for (const [end] of await query(server, list)) await query(server, String(end));
    await until(async () => (await query(server, list)).length === 0);
    for (const send of senders) await assert.rejects(send('COMMIT'));
  });
}

test('a proof of lockIn without an answer is no success', async (t) => {
  await Promise.all(banks.map(async (target) => {
    const db = await connection(t, target);
    await db.query('BEGIN');
    const stall = () => void db.query(target.isMysql ? 'DO SLEEP(11)' : 'SELECT pg_sleep(11)').catch(() => {});
    await refused(lockIn(db, newName(), stall), 'HF_EUNREACHABLE', /within 10 s/);
  }));
});

for (const target of banks) {
  describe(`lockIn at ${target.url}`, () => {
    test('it refuses bad arguments, and a connection outside a transaction', async (t) => {
      const db = await connection(t, target);
      for (const names of [[], '', ['a', 7], '#holdfast-a', '\0', '\ud800', 'é'.repeat(513), undefined]) {
        await refused(lockIn(db, names as string), 'HF_EINVALID');
      }
      for (const options of ['b', Promise.resolve(), { wait: NaN }, { fair: true }, { takeOverThrough: db }]) {
        await refused(lockIn(db, 'a', options as LockInOptions), 'HF_EINVALID');
      }
      await refused(lockIn(db, 'a', never), 'HF_ETRANSACTION');
    });

    test('work that ends its transaction or closes its connection is no success', async () => {
      for (const last of ['COMMIT', 'ROLLBACK', 'ROLLBACK AND CHAIN', 'SELECT 1']) {
        for (const [db, send] of await bareConnections(target)) {
          const close = () => new Promise((done) => void (db as Closable).end(done)?.then(done));
          await send('BEGIN');
          if (last !== 'SELECT 1') await refused(lockIn(db, newName(), () => send(last)), 'HF_ETRANSACTION');
          await send('ROLLBACK').then(() => send('BEGIN'));
          await assert.rejects(lockIn(db, newName(), () => send(last).then(close)));
        }
      }
    });

    test('it says how to get a missing routine', async (t) => {
      const db = await connection(t, await emptyDatabase(target));
      await db.query('BEGIN');
      await refused(lockIn(db, 'a', never), 'HF_ETRANSACTION', /holdfast_(try|begin)_work.*installGuards/);
    });

    test('it waits for plain SQL in any charset', async (t) => {
      const db = await connection(t, target);
      await hold(t, target, 'é東京😀');
      await db.query('BEGIN');
      for (const charset of ['latin1', 'gbk']) {
        await db.query(`SET NAMES '${charset}'`);
        await refused(lockIn(db, 'é東京😀', never, { wait: 0 }), 'HF_BUSY');
      }
    });

    test('it refuses a snapshot that has missed a holder', async (t) => {
      const db = await connection(t, target);
      await db.query(target.isMysql ? 'BEGIN' : 'BEGIN ISOLATION LEVEL REPEATABLE READ');
      await db.query('SELECT COUNT(*) FROM account');
      await hold(t, target, 'missed').then((commit) => commit());
      await refused(lockIn(db, 'missed', never), 'HF_RETRY', /snapshot/);
    });

    test('it ends a silent holder that it waits for', async (t) => {
      await query(target, routine(target, 'take_over(1)'));
      t.after(() => query(target, routine(target, 'take_over(0)')));
      const commitUnwanted = await hold(t, target, newName());
      await Promise.all((await waitersAt(t, target)).map(async (wait) => {
        const name = newName();
        const commit = await hold(t, target, name);
        await wait(name);
        await assert.rejects(commit());
      }));
      await commitUnwanted();
    });
  });
}

type Waiter = (name: string) => Promise<unknown>;

function repeating(wait: Waiter): Waiter {
  const unlessBusy = (error: unknown) => (hasCode(error, 'HF_BUSY') ? false : Promise.reject(error));
  return (name) => until(() => wait(name).then(() => true, unlessBusy));
}

/** One waiter for each way to a second connection. */
async function waitersAt(t: TestContext, target: Target): Promise<Waiter[]> {
  async function open(name: string): Promise<Library> {
    const library = await connect(name, target);
    t.after(() => library.close());
    return library;
  }
  const inOpen = (library: Library, options: LockInOptions): Waiter =>
    (name) => library.transact((tx) => lockIn(tx, name, options));
  const inOwn = (begin: unknown, wait: number): Waiter =>
    (name) => transaction(begin as Client, (tx) => lockIn(tx, name, { wait }), { key: name });

  const knex = await open('knex');
  if (!target.isMysql) return [inOpen(knex, PATIENT)];
  await hold(t, target, 'silent');
  await refused(inOpen(knex, { wait: 0 })('silent'), 'HF_BUSY', /takeOverThrough/);
  const [spare, full] = times(2, () => createPool({ uri: target.url, connectionLimit: 1 }));
  t.after(() => Promise.all([spare.end(), full.end()]));
  const waiters = [
    inOpen(knex, { wait: 3000, takeOverThrough: spare }),
    repeating(inOwn((await open('mariadb')).begin, 1000)),
    repeating(inOwn(knex.begin, 1000)),
    repeating(inOwn(full, 1000)),
  ];
  if (process.env.HF_QUICK) return waiters;
  for (const name of ['typeorm', 'sequelize', 'mikroorm']) {
    waiters.push(repeating(inOpen(await open(name), { wait: 1000 })));
  }
  for (const name of ['prisma', 'kysely', 'drizzle', 'send']) {
    waiters.push(repeating(inOwn((await open(name)).begin, 1000)));
  }
  return waiters;
}
