// SPDX-License-Identifier: MIT
/** Work that may have stopped early is rolled back, and its key is not marked. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { onceIn, open, transaction, type TransactionContext } from 'holdfast-locks';
import { beginOf, never, newAccount, newName, refused, store, until, withLibraries } from './bank.mjs';

type Work = (tx: object, context?: TransactionContext) => Promise<unknown>;

withLibraries((library, target) => {
  const begin = beginOf(library);
  const forms: Record<string, (key: string, work: Work, interrupt?: AbortSignal) => Promise<unknown>> = {
    'a lock': (name, work, interrupt) => store.transaction(name, begin, work, { signal: interrupt }),
    'a lock and a key': (key, work, interrupt) => store.transaction(key, begin, work, { key, signal: interrupt }),
    'a period': (key, work, interrupt) => store.transaction([], begin, work, { key, every: 'day', signal: interrupt }),
    'a key alone': (key, work, interrupt) => transaction(begin, work, { key, signal: interrupt }),
    // The error is caught inside, so the enclosing transaction commits.
    'onceIn': async (key, work, interrupt) => {
      const inner = (tx: object) => Promise.allSettled([onceIn(tx, key, () => work(tx), { signal: interrupt })]);
      const [outcome] = await store.transaction(key, begin, inner);
      if (outcome.status === 'rejected') throw outcome.reason;
    },
  };

  for (const [form, call] of Object.entries(forms)) {
    test(`interrupted work with ${form} is rolled back, and runs again`, async () => {
      const { id, deposit, balance } = await newAccount(target);
      const stopping = new AbortController();
      const stopEarly: Work = async (tx, context) => {
        await library.sql(tx, deposit);
        stopping.abort();
        if (context) assert.equal(context.signal.reason, stopping.signal.reason);
      };
      await assert.rejects(call(id, stopEarly, stopping.signal), (error) => error === stopping.signal.reason);
      await assert.rejects(call(id, never, stopping.signal), { name: 'AbortError' });
      assert.equal(await balance(), 0);
      await call(id, async (tx) => void (await library.sql(tx, deposit)));
      assert.equal(await balance(), 1);
    });
  }

  for (const hasKey of [true, false]) {
    test(`after a loss, work ${hasKey ? 'with' : 'without'} a key commits unless it took the signal`, async () => {
      const { id, deposit, balance } = await newAccount(target);
      const depositAndLose = async (takesSignal: boolean) => {
        const own = await open('memory:');
        const work = async (tx: object, context: TransactionContext) => {
          await library.sql(tx, deposit);
          own.close();
          return takesSignal && context.signal.aborted ? 'stopped early' : 'complete';
        };
        return own.transaction(newName(), begin, work, hasKey ? { key: id } : {});
      };
      await refused(depositAndLose(true), 'HF_RETRY', /lost/);
      assert.equal(await balance(), 0);
      assert.equal(await depositAndLose(false), 'complete');
      assert.equal(await balance(), 1);
    });
  }

  test('work that outlasts its own limit is repeated', async () => {
    let runs = 0;
    const work = async (_: object, { signal }: TransactionContext) => {
      runs++;
      await sleep(1000);
      await until(() => signal.aborted);
    };
    await refused(store.transaction(newName(), begin, work, { maxHold: 1000, retries: 2 }), 'HF_RETRY', /maxHold/);
    assert.equal(runs, 3);
  });

  test('work that awaits the lock of its transaction gets an error', async () => {
    const name = newName();
    await refused(store.transaction(name, begin, () => store.lock(name)), 'HF_WOULD_DEADLOCK');
  });
}, 'pg', 'mysql2', 'knex', 'prisma', 'prisma-8');
