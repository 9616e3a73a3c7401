// SPDX-License-Identifier: MIT
/** The parts of `transaction()` that do not depend on the library. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { open, transaction } from 'holdfast-locks';
import { beginOf, never, newAccount, newName, refused, store, until, withLibraries } from './bank.mjs';

withLibraries((library, target) => {
  const begin = beginOf(library);

  test('a result that cannot be stored rolls the work back', async () => {
    const { id, deposit, balance } = await newAccount(target);
    const returning = (result: unknown) => (tx: object) => library.sql(tx, deposit).then(() => result);
    await refused(transaction(begin, returning({ total: NaN }), { key: id }), 'HF_EINVALID', /result\.total/);
    const large = returning(Buffer.alloc(65537));
    await refused(store.transaction([], begin, large, { key: id, every: 'day' }), 'HF_EINVALID', /65537 bytes/);
    assert.equal(await balance(), 0);
  });

  test('without a key, the result is not stored and can be anything', async () => {
    const result = new Map();
    assert.equal(await store.transaction(newName(), begin, () => result), result);
  });

  test('the work learns of a lost lock, and is then rolled back', async () => {
    const { id, deposit, balance } = await newAccount(target);
    const own = await open('memory:');
    const call = own.transaction(id, begin, async (tx, { signal }) => {
      assert.equal(signal.aborted, false);
      own.close();
      await until(() => signal.aborted);
      await library.sql(tx, deposit);
    });
    await refused(call, 'HF_RETRY', /lost/);
    assert.equal(await balance(), 0);
  });

  test('each period has one run, also for a store that has no mark of it', async () => {
    const key = newName();
    const options = (period: string) => ({ key, every: 'day', period, zone: 'UTC' });
    const [today, tomorrow] = [0, 1].map((days) => new Date(Date.now() + days * 864e5).toISOString().slice(0, 10));
    for (const period of [today, tomorrow]) {
      const result = await store.transaction([key, newName()], begin, (_, context) => context.period, options(period));
      assert.equal(result, period);
    }
    using other = await open('memory:');
    assert.equal(await other.transaction([], begin, never, options(today)), today);
    assert.equal(await other.once(key, never, { every: 'day', period: today, zone: 'UTC' }), today);
  });

  test('the database must confirm a period that the store has as done', async () => {
    const [mail, fee, name] = [newName(), newName(), newName()];
    const tomorrow = new Date(Date.now() + 864e5).toISOString().slice(0, 10);
    const options = { every: 'day', period: tomorrow, zone: 'UTC', request: 'fee' };
    await store.once(mail, () => 'mailed', options);
    const charge = () => store.transaction(name, begin, never, { ...options, key: mail });
    await refused(charge(), 'HF_MISMATCH', /this database has no mark/);
    await refused(charge(), 'HF_MISMATCH', /this database has no mark/); // the first refusal has left none

    await store.transaction(name, begin, () => 'paid', { ...options, key: fee });
    const repeat = () => store.transaction(name, begin, never, { ...options, key: fee, wait: 1000 });
    assert.equal(await store.withLock(name, repeat), 'paid');
  });

  test('a period that was made up is done once', async () => {
    const options = { key: newName(), every: 'day', period: '2020-02-29', keep: 366 * 86_400_000 };
    await store.transaction([], begin, () => 'mailed', options);
    assert.equal(await store.transaction([], begin, never, options), 'mailed');
  });

  test('retries are bounded', async () => {
    const conflict = target.isMysql
      ? "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213"
      : "DO $$ BEGIN RAISE SQLSTATE '40001'; END $$";
    let runs = 0;
    const work = (tx: object) => {
      runs++;
      return library.sql(tx, conflict);
    };
    await assert.rejects(store.transaction(newName(), begin, work, { retries: 2 }), (error: Error) => {
      assert.ok(error.cause instanceof Error);
      return 'code' in error && error.code === 'HF_RETRY';
    });
    assert.equal(runs, 3);
  });
}, 'pg', 'mysql2');

withLibraries((library, target) => {
  test('a conflict at the commit is HF_RETRY', { skip: target.isMysql }, async () => {
    const steps = [
      'CREATE TEMPORARY TABLE conflicts (id int) ON COMMIT DROP',
      "CREATE FUNCTION pg_temp.fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE SQLSTATE ''40001''; END'",
      `CREATE CONSTRAINT TRIGGER fail AFTER INSERT ON conflicts INITIALLY DEFERRED
       FOR EACH ROW EXECUTE FUNCTION pg_temp.fail()`,
      'INSERT INTO conflicts VALUES (1)',
    ];
    const work = async (tx: object) => {
      for (const step of steps) await library.sql(tx, step);
    };
    await refused(store.transaction(newName(), beginOf(library), work), 'HF_RETRY');
  });
});
