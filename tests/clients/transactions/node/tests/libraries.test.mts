// SPDX-License-Identifier: MIT
/** Each library is recognised in each of its roles. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { installGuards, onceIn, pruneGuards, transaction, type Begin } from 'holdfast-locks';
import { beginOf, never, newAccount, newName, refused, store, withLibraries } from './bank.mjs';

withLibraries((library, target) => {
  test('a result comes back equal', async () => {
    const result = { text: "Größe ? $1 :name \\ '", at: new Date(), id: 2n ** 63n, long: 'x'.repeat(200_000) };
    const options = { key: `${newName()} ? $1 :name \\ ' \0 東京` };
    assert.deepEqual(await transaction(beginOf(library), () => result, options), result);
    assert.deepEqual(await transaction(beginOf(library), never, options), result);
  });

  test('a pool is no transaction', async () => {
    const handOverPool: Begin<object> = (fn) => Promise.resolve(library.database).then(fn);
    await refused(store.transaction(newName(), handOverPool, never), 'HF_ETRANSACTION');
    await refused(store.withLock(newName(), (grant) => grant.guard(library.database)), 'HF_ETRANSACTION');
    await refused(onceIn(library.database, newName(), never), 'HF_ETRANSACTION');
  });

  test('an open transaction is refused as begin, without a wait for the lock', async () => {
    const name = newName();
    await store.withLock(name, () => library.transact(async (tx) => {
      await refused(store.transaction(name, tx as Begin<object>, never), 'HF_ETRANSACTION');
    }));
  });

  test('a refusal inside a transaction leaves that transaction as it was', async () => {
    const account = await newAccount(target);
    const key = newName();
    await library.transact(async (tx) => {
      await library.sql(tx, account.deposit);
      await refused(transaction(library.beginInside(tx) as Begin<object>, never, { key }), 'HF_ETRANSACTION');
    });
    assert.equal(await account.balance(), 1);
    assert.equal(await transaction(beginOf(library), () => 'ran', { key }), 'ran');
  });

  test('failed work of onceIn is undone, and the transaction goes on', async () => {
    const account = await newAccount(target);
    const [key, failure] = [newName(), new Error('declined')];
    await store.withLock(account.id, (grant) => library.transact(async (tx) => {
      await grant.guard(tx);
      const fail = () => library.sql(tx, account.deposit).then(() => Promise.reject(failure));
      await assert.rejects(onceIn(tx, key, fail), (error) => error === failure);
      await onceIn(tx, key, () => library.sql(tx, account.deposit).then(() => 'paid'));
    }));
    assert.equal(await transaction(beginOf(library), never, { key }), 'paid');
    assert.equal(await account.balance(), 1);
  });

  test('guard and onceIn can be a part of the work', async () => {
    const [key, inner] = [newName(), await store.lock(newName())];
    const work = (tx: object) => inner.guard(tx).then(() => onceIn(tx, key, () => 'inner'));
    assert.equal(await transaction(beginOf(library), work, { key: newName() }), 'inner');
    assert.equal(await transaction(beginOf(library), never, { key }), 'inner');
    await inner.release();
  });

  test('pruning refuses a transaction', async () => {
    await refused(library.transact(pruneGuards), 'HF_ETRANSACTION', /inside a transaction/);
  });

  test('installing commits no transaction of the caller', { skip: !target.isMysql }, async () => {
    const account = await newAccount(target);
    const install = async (tx: object) => library.sql(tx, account.deposit).then(() => installGuards(tx));
    await refused(library.transact(install), 'HF_ETRANSACTION', /inside a transaction/);
    assert.equal(await account.balance(), 0);
  });
});

/** Each gives a view of a transaction that lacks the member which tells whether it is nested. */
const WITHOUT_NESTING: Record<string, (tx: object) => object> = {
  knex: (tx) => without(tx, 'commit', 'rollback'),
  prisma: (tx) => without(tx, Symbol.for('prisma.client.transaction.scope_context')),
  drizzle: (tx) => without(tx, 'nestedIndex'),
  typeorm: (tx) => Object.create(tx, {
    queryRunner: { value: without(Reflect.get(tx, 'queryRunner'), 'transactionDepth') },
  }),
};

function without(object: object, ...keys: PropertyKey[]): object {
  return new Proxy({}, { get: (_, key) => (keys.includes(key) ? undefined : Reflect.get(object, key)) });
}

withLibraries((library, _target, name) => {
  test('a transaction whose nesting is unknown is refused', () => library.transact(async (tx) => {
    await refused(onceIn(WITHOUT_NESTING[name](tx), newName(), never), 'HF_EUNSUPPORTED', /is nested.*adapt/);
  }));
}, ...Object.keys(WITHOUT_NESTING));
