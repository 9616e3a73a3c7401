// SPDX-License-Identifier: MIT
/** PostgreSQL answers the COMMIT of a failed transaction with a rollback, and with no error. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Begin } from 'holdfast-locks';
import type { Knex } from 'knex';
import { beginOf, newAccount, refused, store, withLibraries } from './bank.mjs';

const DIVISION_BY_ZERO = '22012';

withLibraries((library, target) => {
  /** Makes a deposit. Between the close and the commit, `begin` sends the statements and ignores their errors. */
  async function depositBefore(...statements: string[]) {
    const { id, deposit, balance } = await newAccount(target);
    const begin: Begin<object> = (fn) => library.transact(async (tx) => {
      const receipt = await fn(tx);
      for (const sql of statements) await library.sql(tx, sql).then(undefined, () => {});
      return receipt;
    });
    const work = (tx: object) => library.sql(tx, deposit).then(() => {});
    return { call: store.transaction(id, begin, work, { key: id }), balance };
  }

  describe('after the close', { skip: target.isMysql }, () => {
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
}, 'pg', 'knex', 'kysely', 'drizzle', 'typeorm', 'sequelize');

withLibraries((library, target, name) => {
  test('a statement that is not awaited and fails is no success', { skip: target.isMysql }, async () => {
    const { id, deposit, balance } = await newAccount(target);
    const call = store.transaction(id, beginOf(library), async (tx) => {
      await library.sql(tx, deposit);
      // The second statement usually runs between the close and the commit.
      library.sql(tx, 'SELECT pg_sleep(0.1)').then(() => library.sql(tx, 'SELECT 1 / 0')).then(undefined, () => {});
    });
    const outcome = await call.then(() => 'success', (error) => error.code);
    const expected = ['success', 'HF_ETRANSACTION', ...(name === 'postgres.js-4' ? [DIVISION_BY_ZERO] : [])];
    assert.ok(expected.includes(outcome), outcome);
    assert.equal(await balance(), outcome === 'success' ? 1 : 0);
  });
}, 'knex', 'kysely', 'drizzle', 'typeorm', 'sequelize', 'postgres.js-4');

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
