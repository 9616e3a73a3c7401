// SPDX-License-Identifier: MIT
/** Each outcome of a transaction counts once, and so does a take-over. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  hasCode, installGuards, isInDoubt, lockIn, metrics, onceIn, transaction,
  type Begin, type Store, type TransactionContext,
} from 'holdfast-locks';
import { createPool, type Pool as MysqlPool } from 'mysql2/promise';
import { Pool } from 'pg';
import { beginOf, never, newName, query, refused, store, targets, until, withLibraries } from './bank.mjs';

const ofProcess = { metrics };

/** Gives the outcomes that the action has added. */
async function countedBy(source: Pick<Store, 'metrics'>, action: () => Promise<unknown>): Promise<object> {
  const before = await source.metrics();
  await action();
  const family = (await source.metrics()).families.find(({ name }) => name === 'holdfast_client_transactions');
  const added = family?.samples.map(({ name, labels, value }) =>
    [labels.outcome, value - Number(before.value(name, labels))]);
  return Object.fromEntries(added?.filter(([, count]) => count !== 0) ?? []);
}

withLibraries((library) => {
  const begin = beginOf(library);

  test('a call counts by its end, under its store', async () => {
    const key = newName();
    assert.deepEqual(await countedBy(store, async () => {
      await assert.rejects(store.transaction(key, begin, () => Promise.reject(new Error('declined')), { key }));
      await store.transaction(key, begin, () => {}, { key });
      await store.transaction(key, begin, never, { key });
      await store.withLock(key, () => refused(store.transaction(key, begin, never, { wait: 0 }), 'HF_BUSY'));
      await transaction(begin, never, { key });
    }), { failed: 1, committed: 1, repeated: 1, busy: 1 });
  });

  test('calls without a store count for the process', async () => {
    const key = newName();
    assert.deepEqual(await countedBy(ofProcess, async () => {
      await transaction(begin, () => {}, { key });
      await library.transact((tx) => onceIn(tx, key, never));
      await library.transact((tx) => onceIn(tx, newName(), () => {}));
    }), { committed: 1, repeated: 1 });
  });

  test('a refusal counts once, even if it ends an enclosing call', async () => {
    const name = newName();
    const earlier = await store.withLock(name, (grant) => grant);
    await store.transaction(name, begin, () => {});
    assert.deepEqual(await countedBy(store, async () => {
      await refused(library.transact((tx) => earlier.guard(tx)), 'HF_STALE');
      await refused(store.transaction(newName(), begin, (tx) => earlier.guard(tx), { retries: 1 }), 'HF_STALE');
      const lockAtOnce = (tx: object) => onceIn(tx, name, () => lockIn(tx, name, { wait: 0 }));
      const rival = () => refused(store.transaction(newName(), begin, lockAtOnce), 'HF_BUSY');
      await library.transact((tx) => lockIn(tx, name, rival));
    }), { stale: 3, retried: 1, busy: 1 });
  });

  test('a busy lockIn counts once, and so does each wait of one', async () => {
    const name = newName();
    const sumOf = async (metric: string) => (await metrics()).families
      .filter((family) => family.name === `holdfast_client_${metric}`)
      .flatMap(({ samples }) => samples).reduce((sum, { value }) => sum + value, 0);
    const [waits, seconds] = [await sumOf('prefix_waits'), await sumOf('prefix_wait_seconds')];
    const rival = () => refused(library.transact((tx) => lockIn(tx, name, never, { wait: 50 })), 'HF_BUSY');
    assert.deepEqual(await countedBy(ofProcess, () => library.transact((tx) => lockIn(tx, name, rival))), { busy: 1 });
    assert.equal(await sumOf('prefix_waits'), waits + 2);
    assert.ok(await sumOf('prefix_wait_seconds') >= seconds + 0.04);
    assert.equal(await sumOf('prefix_waiting'), 0);
  });

  test('the wait of a transaction lock shows', async () => {
    const name = newName();
    const waiting = async () => /^holdfast_client_prefix_waiting.* 1$/m.test(String(await metrics()));
    let rival: Promise<void> | undefined;
    await library.transact((tx) => lockIn(tx, name, () => {
      rival = library.transact((other) => lockIn(other, name));
      return until(waiting);
    }));
    await rival;
    assert.equal(await waiting(), false);
  });
}, 'pg', 'mysql2', 'knex');

withLibraries((library) => {
  test('a stale attempt counts although its retry commits', async () => {
    const name = newName();
    let rival: Promise<void> | undefined;
    const lateBegin: Begin<object> = async (fn) => {
      await (rival ??= store.transaction(name, beginOf(library), () => {}));
      return beginOf(library)(fn);
    };
    const call = () => store.transaction(name, lateBegin, () => {}, { lease: 500, retries: 1 });
    assert.deepEqual(await countedBy(store, call), { stale: 1, retried: 1, committed: 2 });
  });

  test('work that a loss has stopped is stale', async () => {
    const work = (_: object, { signal }: TransactionContext) => until(() => signal.aborted);
    const call = () => refused(store.transaction(newName(), beginOf(library), work, { lease: 300 }), 'HF_RETRY');
    assert.deepEqual(await countedBy(store, call), { stale: 1 });
  });

  test('a commit in doubt is unknown', async () => {
    const cause = new Error('no reply');
    const failsLate: Begin<object> = (fn) => beginOf(library)(fn).then(() => Promise.reject(cause));
    const isOwn = (error: Error) => isInDoubt(error) && hasCode(error, 'HF_EINDOUBT') && error.cause === cause;
    const call = () => assert.rejects(store.transaction(newName(), failsLate, () => {}), isOwn);
    assert.deepEqual(await countedBy(store, call), { unknown: 1 });
  });
}, 'knex');

for (const target of targets) {
  test(`a take-over counts, and its warning names the lock, at ${target.url}`, async (t) => {
    const database = `metrics_${newName().slice(0, 8)}`;
    await query(target, `CREATE DATABASE ${database}`);
    const url = new URL(database, target.url).href;
    const pool = target.isMysql ? createPool(url) : new Pool({ connectionString: url });
    t.after(() => pool.end());
    await installGuards(pool, { takeOver: 1000 });
    const warnings: string[] = [];
    t.mock.method(process, 'emitWarning', (line: string) => warnings.push(line));
    const count = async () => Number((await store.metrics()).value('holdfast_client_take_overs_total'));
    const before = await count();

    async function takeOver(hold: (work: () => unknown) => Promise<unknown>): Promise<void> {
      let [isHeld, isTaken] = [false, false];
      const silent = assert.rejects(hold(() => {
        isHeld = true;
        return until(() => isTaken);
      }));
      await until(() => isHeld);
      await hold(() => (isTaken = true));
      await silent;
    }
    const options = target.isMysql ? { wait: 3000, takeOverThrough: pool as MysqlPool } : {};
    await Promise.all([
      takeOver((work) => store.transaction('of the store', pool, work, { lease: 500 })),
      takeOver((work) => store.transaction(newName(), pool, (tx) => lockIn(tx, 'of the database', work, options))),
    ]);
    await until(() => warnings.length >= 2);
    assert.equal(await count(), before + 2);
    const names = warnings.map((line) => /^take-over has ended .*\["(.*)"]/.exec(line)?.[1] ?? line);
    assert.deepEqual(names.sort(), ['of the database', 'of the store']);
  });
}
