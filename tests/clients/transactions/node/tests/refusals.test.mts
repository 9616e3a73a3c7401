// SPDX-License-Identifier: MIT
/** The refusals of the calls that join a transaction, and of the installer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { installGuards, lockIn, onceIn, type LockInOptions } from 'holdfast-locks';
import { connect, targetOf } from '../library.mjs';
import { never, newAccount, newName, query, refused, store, targets, withLibraries } from './bank.mjs';

const BAD_OPTIONS_OF_LOCK: [object, RegExp][] = [
  [{ lockOnly: 1 }, /lockOnly must be true or false/],
  [{ refresh: 'all' }, /refresh must be an array/],
  [{ refresh: [{}] }, /refresh needs MikroORM/],
  [{ shared: [''] }, /name/],
  [{ wait: -1 }, /wait/],
  [{ signal: AbortSignal.abort() }, /only the options/],
];

withLibraries((library, target) => {
  test('lockIn refuses bad options before its work, and the transaction goes on', async () => {
    const { id, deposit, balance } = await newAccount(target);
    await library.transact(async (tx) => {
      for (const [options, message] of BAD_OPTIONS_OF_LOCK) {
        await refused(lockIn(tx, id, never, options as LockInOptions), 'HF_EINVALID', message);
      }
      await refused(lockIn(tx, id, {} as never, never as never), 'HF_EINVALID', /must be a function/);
      await refused(lockIn(tx, [], never), 'HF_EINVALID', /at least one name/);
      await library.sql(tx, deposit);
    });
    assert.equal(await balance(), 1);
  });

  test('onceIn refuses bad arguments, and a call inside its own work', () => library.transact(async (tx) => {
    for (const options of [{ interrupt: AbortSignal.abort() }, { keep: 0 }, { keep: 1e15 }]) {
      await refused(onceIn(tx, newName(), never, options as object), 'HF_EINVALID');
    }
    await assert.rejects(onceIn(tx, 7 as never, never), TypeError);
    await assert.rejects(onceIn(tx, newName(), never, { request: {} as never }), TypeError);
    await onceIn(tx, newName(), () => refused(onceIn(tx, newName(), never), 'HF_ETRANSACTION', /only one onceIn/));
  }));

  test('a reader cannot be guarded', async () => {
    await using reader = await store.readLock(newName());
    await refused(library.transact((tx) => reader.guard(tx)), 'HF_EUNSUPPORTED', /readers/);
  });

  test('the installer refuses bad options, and an open transaction', async () => {
    for (const options of [{ takeover: 1000 }, { takeOver: 1500 }, { takeOver: 86_401_000 }, { takeOver: '1s' }]) {
      await refused(installGuards(library.database, options as object), 'HF_EINVALID', /takeOver/);
    }
    await refused(library.transact((tx) => installGuards(tx)), 'HF_ETRANSACTION', /inside a transaction/);
  });
}, 'knex');

for (const server of targets) {
  test(`the installer refuses to replace a dropped table, at ${server.url}`, async (t) => {
    const name = `dropped_${newName().slice(0, 8)}`;
    await query(server, `CREATE DATABASE ${name}`);
    const target = targetOf(new URL(name, server.url).href);
    const driver = await connect(target.isMysql ? 'mysql2' : 'pg', target);
    t.after(() => driver.close());
    await installGuards(driver.database);
    await query(target, 'DROP TABLE holdfast_done');
    await refused(installGuards(driver.database), 'HF_ETRANSACTION', /LK014/);
  });
}
