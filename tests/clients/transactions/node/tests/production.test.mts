// SPDX-License-Identifier: MIT
/** The steps of docs/operation/production.md, and a commit that is not in doubt. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { installGuards, isInDoubt, onceIn, type InstallOptions } from 'holdfast-locks';
import { createPool } from 'mysql2/promise';
import { Pool } from 'pg';
import { beginOf, newName, query, refused, store, targets, withLibraries } from './bank.mjs';

withLibraries((library, target) => {
  test('a mark is kept for ever', async () => {
    const key = newName();
    await store.transaction([], beginOf(library), () => 1, { key });
    await store.transaction([], beginOf(library), () => 1, { key, keep: Infinity, every: 'year' });
    await library.transact((tx) => onceIn(tx, `${key}-joined`, () => 1));
    await store.transaction([], beginOf(library), () => 1, { key: `${key}-daily`, every: 'day' });
    const lasting = `SELECT 1 FROM holdfast_done WHERE name LIKE '${key}%' AND expires_at > '5000-01-01'`;
    assert.equal((await query(target, lasting)).length, 3);
  });

  if (target.isMysql) return;
  test('a refused commit is not in doubt', async () => {
    const twice = 'CREATE TEMP TABLE twice (n int UNIQUE INITIALLY DEFERRED); INSERT INTO twice VALUES (1), (1)';
    const call = store.transaction(newName(), beginOf(library), (tx) => library.sql(tx, twice));
    await assert.rejects(call, (error) => /duplicate/.test(`${error}`) && !isInDoubt(error));
  });
}, 'pg', 'mysql2', 'knex');

for (const target of targets) {
  test(`the installer turns take-over on at ${target.url}`, async (t) => {
    const name = `bank${newName().replaceAll('-', '')}`;
    await query(target, `CREATE DATABASE ${name}`);
    const url = new URL(name, target.url).href;
    const pool = target.isMysql ? createPool(url) : new Pool({ connectionString: url });
    t.after(() => pool.end());
    await installGuards(pool, { takeOver: 30_000 });
    await installGuards(pool);
    for (const wrong of [0, 30_000, { takeover: 30_000 }, { takeOver: 30 }, { takeOver: 0 }]) {
      await refused(installGuards(pool, wrong as InstallOptions), 'HF_EINVALID');
    }
    const silence = target.isMysql ? 'SELECT seconds FROM holdfast_take_over' : 'SELECT holdfast_silence()';
    assert.deepEqual(await query({ ...target, url }, silence), [[30]]);
  });
}

for (const target of targets.filter(({ isMysql }) => !isMysql)) {
  test(`only the owner can upgrade the schema at ${target.url}`, async (t) => {
    const name = `bank${newName().replaceAll('-', '')}`;
    for (const sql of [`CREATE DATABASE ${name}`, `CREATE USER ${name}`]) await query(target, sql);
    const url = new URL(name, target.url).href;
    const owner = new Pool({ connectionString: url });
    const user = new Pool({ connectionString: Object.assign(new URL(url), { username: name }).href });
    t.after(() => Promise.all([owner.end(), user.end()]));
    await installGuards(owner);
    await installGuards(user);
    await owner.query('DROP FUNCTION holdfast_open');
    await refused(installGuards(user), 'HF_ETRANSACTION', /owner must install.*--guards postgresql/);
  });
}
