// SPDX-License-Identifier: MIT
/** The mistakes that an application can make in `begin`, or in a function that sends SQL. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { adapt, transaction, type Begin } from 'holdfast-locks';
import type { Knex } from 'knex';
import { never, newAccount, newName, refused, store, until, withLibraries } from './bank.mjs';

type Fn = (tx: object) => Promise<unknown>;

withLibraries((library, target) => {
  const db = library.database as Knex;
  const dialect = target.isMysql ? 'mysql' : 'postgresql';

  /** Makes a deposit, and then does `more`. The types would refuse most of these `begin`s. */
  async function deposit(begin: (fn: Fn) => unknown, more = (): unknown => 'paid') {
    const account = await newAccount(target);
    const work = (tx: object) => library.sql(tx, account.deposit).then(more);
    const call = store.transaction(account.id, begin as Begin<object>, work, { key: account.id });
    await call.catch(() => {});
    await store.withLock(account.id, () => {}, { wait: 0 });
    return { call, ...account };
  }

  test("the work's error comes back, whatever begin makes of it", async () => {
    const failure = Object.assign(new Error('declined'), { code: '40001', errno: 1213 });
    const begins: ((fn: Fn) => unknown)[] = [
      (fn) => db.transaction(fn).catch(() => {}),
      (fn) => db.transaction(fn).catch(() => Promise.reject(new Error('another one'))),
      (fn) => db.transaction((trx) => fn(trx).catch(() => {})),
    ];
    for (const begin of begins) {
      const { call, balance, id } = await deposit(begin, () => Promise.reject(failure));
      await assert.rejects(call, (error) => error === failure);
      assert.equal(await balance(), 0);
      assert.equal(await transaction((fn) => db.transaction(fn), () => 'ran', { key: id }), 'ran');
    }
  });

  test('a begin that never calls its function is no success', async () => {
    await refused((await deposit(() => db.transaction(async () => {}))).call, 'HF_ETRANSACTION', /without calling/);
  });

  test('a begin that does not await its transaction runs no work', async () => {
    let late: Promise<unknown> | undefined;
    const { call, balance } = await deposit((fn) => void (late = db.transaction(fn).catch(() => {})));
    await refused(call, 'HF_ETRANSACTION');
    await late;
    assert.equal(await balance(), 0);
  });

  test('a begin that does not await its function is no success', async () => {
    const { call } = await deposit((fn) => db.transaction(async (trx) => void fn(trx)));
    await assert.rejects(call, { code: /^HF_E(TRANSACTION|INDOUBT)$/ });
  });

  test('the lock outlasts a work that begin has given up', async () => {
    const name = newName();
    let giveUp = () => {};
    let inner: Promise<unknown> | undefined;
    const begin = (fn: Fn) => new Promise((_, reject) => {
      giveUp = () => reject(new Error('too slow'));
      inner = db.transaction(fn).catch(() => {});
    });
    let rival: unknown;
    await assert.rejects(store.transaction(name, begin as Begin<object>, async () => {
      giveUp();
      rival = await store.lock(name, { wait: 100 }).catch((error) => error.code);
    }), /too slow/);
    assert.equal(rival, 'HF_BUSY');
    await inner;
  });

  test('a second call of the function runs no work', async () => {
    const { call, balance } = await deposit((fn) => db.transaction(fn).then(() => db.transaction(fn)));
    await refused(call, 'HF_ETRANSACTION', /twice/);
    assert.equal(await balance(), 1);
  });

  test('a begin that hides a rollback is no success', async () => {
    const { call, balance } = await deposit((fn) => db.transaction((trx) => fn(trx).then(() => trx.rollback())));
    await refused(call, 'HF_EINDOUBT', /has not returned/);
    assert.equal(await balance(), 0);
  });

  test('a begin that does not commit is no success', async () => {
    const trx = await db.transaction();
    const { call } = await deposit((fn) => Promise.resolve(trx).then(fn));
    await trx.rollback();
    await refused(call, 'HF_ETRANSACTION', /left its transaction open/);
  });

  test('a sender must return the answer in a promise', async () => {
    const sendTo = (send: (trx: Knex, sql: string) => unknown) => (fn: Fn) =>
      db.transaction((trx) => fn(adapt({}, dialect, (sql) => send(trx, sql) as Promise<unknown>)));
    const senders = [
      sendTo(() => undefined),
      sendTo((trx, sql) => trx.raw(sql).then(() => {})),
      sendTo((trx, sql) => trx.raw(sql.replace('hs1-', 'bad-')).catch(() => {})),
    ];
    for (const begin of senders) {
      await refused(store.transaction(newName(), begin as Begin<object>, never), 'HF_ETRANSACTION');
      await refused(store.withLock(newName(), (grant) => begin((tx) => grant.guard(tx))), 'HF_ETRANSACTION');
    }
  });

  test('a task that the work has started may begin a transaction after it', async () => {
    const begin: Begin<Knex.Transaction> = (fn) => db.transaction(fn);
    let isOver = false;
    const { later } = await store.transaction(newName(), begin, () => ({
      later: until(() => isOver).then(() => transaction(begin, () => 'ran', { key: newName() })),
    }));
    isOver = true;
    assert.equal(await later, 'ran');
  });
}, 'knex');
