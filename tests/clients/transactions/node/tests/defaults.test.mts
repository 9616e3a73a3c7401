// SPDX-License-Identifier: MIT
/** What a call does without any option but its wait. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { drizzle } from 'drizzle-orm/node-postgres';
import { adapt, lockIn, onceIn, transaction, type Begin } from 'holdfast-locks';
import { Client } from 'pg';
import {
  beginOf, never, newAccount, newName, query, refused, store, targets, until, withLibraries, withLibrariesAt,
} from './bank.mjs';

const CROWD = 48;
const WAIT = 600_000;
const mysqlTargets = targets.filter(({ isMysql }) => isMysql);

withLibraries((library, target) => {
  const increment = async (tx: object, id: string) => {
    await library.write(tx, id, 1 + (await library.read(tx, id)));
  };
  const forms: Record<string, (id: string, payment: string) => Promise<unknown>> = {
    'a transaction lock': (id) => library.transact((tx) => lockIn(tx, id, () => increment(tx, id), { wait: WAIT })),
    'a guarded transaction': (id, key) =>
      store.transaction(id, beginOf(library), (tx) => increment(tx, id), { key, wait: WAIT }),
    'a key and a transaction lock': (id, key) =>
      transaction(beginOf(library), (tx) => lockIn(tx, id, () => increment(tx, id), { wait: WAIT }), { key }),
  };

  for (const [form, call] of Object.entries(forms)) {
    test(`a crowd with ${form} loses nothing, and nobody is refused`, async () => {
      const { id, balance } = await newAccount(target);
      await Promise.all(Array.from({ length: CROWD }, (_, payment) => call(id, `${id}:${payment}`)));
      assert.equal(await balance(), CROWD);
    });
  }

  test('a period that another database has made up is not skipped', async () => {
    const [key, terms] = [newName(), { every: 'year', period: '2020', keep: 366 * 86_400_000 }];
    await store.once(key, () => {}, terms);
    await refused(store.transaction([], beginOf(library), never, { key, ...terms }), 'HF_MISMATCH');
  });
}, 'pg', 'mysql2');

withLibraries((library, target) => {
  /** Notes the wait of each opening. Only `sql()` of a driver gives the rows that an adapter needs. */
  function watching(waits: number[]): Begin<object> {
    const send = (tx: object, sql: string) => {
      const wait = /holdfast_(?:open|begin)\(.*', \d+, (\d+)/.exec(sql)?.[1];
      if (wait) waits.push(Number(wait));
      return library.sql(tx, sql);
    };
    const dialect = target.isMysql ? 'mysql' : 'postgresql';
    return (fn) => library.transact((tx) => fn(adapt({}, dialect, (sql) => send(tx, sql))));
  }

  test('the wait for the lock is taken off that in the database, also after a retry', async () => {
    const [name, waits] = [newName(), [] as number[]];
    const holder = await store.lock(name);
    const conflict = Object.assign(new Error('deadlock'), { code: '40P01', severity: 'ERROR' });
    const work = () => (waits.length === 1 ? Promise.reject(conflict) : undefined);
    const call = store.transaction(name, watching(waits), work, { wait: WAIT, retries: 1 });
    await sleep(300).then(() => holder.release());
    await call;
    assert.ok(waits.length === 2 && waits[0] <= WAIT - 250 && waits[1] <= waits[0], `${waits}`);
  });

  test('the wait in the database always has a limit', async () => {
    const waits: number[] = [];
    for (const wait of [undefined, Infinity]) await store.transaction(newName(), watching(waits), () => {}, { wait });
    assert.deepEqual(waits, [10_000, 10_000]);
  });
}, 'pg', 'mysql2');

withLibrariesAt(mysqlTargets, (library, target, name) => {
  const calls: Record<string, () => Promise<unknown>> = {
    transaction: () => store.transaction(newName(), beginOf(library), () => {}),
    lockIn: () => library.transact((tx) => lockIn(tx, newName(), () => {})),
    onceIn: () => library.transact((tx) => onceIn(tx, newName(), () => {})),
  };
  const hidesConnection = name === 'prisma';

  for (const [form, call] of Object.entries(calls).slice(0, hidesConnection ? 1 : undefined)) {
    test(`${form}() prunes by itself`, async (t) => {
      const key = newName();
      await query(target, `INSERT INTO holdfast_done VALUES ('${key}', '', '-', 0, '2000-01-01')`);
      t.mock.method(Math, 'random', () => 0);
      await until(async () => {
        await call();
        return (await query(target, `SELECT 1 FROM holdfast_done WHERE name = '${key}'`)).length === 0;
      });
    });
  }

  if (hidesConnection || process.env.HF_QUICK) return;
  test('a joined guard ends a silent holder, so that the next try passes', async () => {
    const lock = newName();
    const [guarded, woken] = [signal(), signal()];
    const frozen = library.transact(async (tx) => {
      await store.withLock(lock, (grant) => grant.guard(tx));
      guarded.send();
      await woken.received;
      await library.sql(tx, 'SELECT 1');
    });
    await guarded.received;
    const guard = () => store.withLock(lock, (grant) => library.transact((tx) => grant.guard(tx)));
    await refused(guard(), 'HF_BUSY').then(guard).finally(woken.send);
    await assert.rejects(frozen);
  });
}, 'mysql2', 'mariadb', 'knex', 'prisma');

function signal(): { send(): void; received: Promise<void> } {
  let send = (): void => {};
  const received = new Promise<void>((resolve) => (send = resolve));
  return { send, received };
}

for (const target of targets.filter(({ isMysql }) => !isMysql)) {
  test(`Drizzle on one connection does not commit the caller's transaction at ${target.url}`, async (t) => {
    const { deposit, balance } = await newAccount(target);
    const client = new Client(target.url);
    await client.connect();
    t.after(() => client.end());
    const db = drizzle(client);
    const call = () => transaction((fn) => db.transaction(fn), () => 1, { key: newName() });
    await client.query(`BEGIN; ${deposit}; SELECT pg_sleep(1)`);
    await refused(call(), 'HF_ETRANSACTION', /open transaction/);
    assert.equal(await balance(), 0);
    assert.equal(await call(), 1);
  });

  test(`a connection of Drizzle that is cut in the work does not end the process at ${target.url}`, async (t) => {
    const db = drizzle(target.url);
    t.after(() => db.$client.end());
    const call = store.transaction(newName(), (fn) => db.transaction(fn), async (tx) => {
      const [{ pid }] = (await tx.execute('SELECT pg_backend_pid() AS pid')).rows;
      await query(target, `SELECT pg_terminate_backend(${pid})`);
      await until(async () => (await query(target, `SELECT 1 FROM pg_stat_activity WHERE pid = ${pid}`)).length === 0);
    });
    await assert.rejects(call);
  });
}
