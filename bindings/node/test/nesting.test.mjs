// SPDX-License-Identifier: MIT
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'holdfast-locks';
import { PATIENCE } from './support.mjs';

const store = await open('memory:');
const options = { concurrency: true, timeout: PATIENCE };
const LONGER_THAN_A_CHECK = 400;

async function deeply(depth, call) {
  await sleep(0);
  return depth === 0 ? call() : await deeply(depth - 1, call);
}

describe('work that awaits its own lock gets an error', options, () => {
  const cases = {
    directly: (name) => store.lock(name),
    'among several names': (name) => store.withLock(['other', name], assert.fail),
    'thirty calls deep': (name) => deeply(30, () => store.lock(name)),
    'through then()': (name) => sleep(1).then(() => store.lock(name).then(assert.fail)),
    'through Promise.all()': (name) => Promise.all([sleep(1), store.lock(name)]),
    'inside another lock': (name) => store.withLock('between', () => store.lock(name)),
    'in a transaction': (name) => store.transaction(name, assert.fail, assert.fail),
    'as a leader': (name) => store.lead(name, assert.fail),
    'only later': async (name) => {
      const wait = store.lock(name);
      await sleep(LONGER_THAN_A_CHECK);
      await wait;
    },
  };
  for (const [name, inner] of Object.entries(cases)) {
    test(name, async () => {
      const outer = store.withLock(name, () => inner(name));
      await assert.rejects(outer, (error) => error.code === 'HF_WOULD_DEADLOCK' && error.message.includes(name));
      await store.withLock(name, () => {});
    });
  }

  test('in once()', async () => {
    const outer = store.once('once', () => store.once('once', assert.fail, { keep: 60_000 }), { keep: 60_000 });
    await assert.rejects(outer, { code: 'HF_WOULD_DEADLOCK' });
  });
});

describe('a call that will end by itself is left alone', options, () => {
  const cases = {
    'it is started, but not awaited': (name) => store.withLock(name, () => 'ran'),
    'it comes from a timer': (name) => sleep(1).then(() => store.withLock(name, () => 'ran')),
    'it is inside its own other lock': (name) => store.withLock('own', () => store.withLock(name, () => 'ran')),
  };
  for (const [name, start] of Object.entries(cases)) {
    test(name, async () => {
      let task;
      await store.withLock(name, async () => {
        task = start(name);
        await sleep(LONGER_THAN_A_CHECK);
      });
      assert.equal(await task, 'ran');
    });
  }

  for (const first of ['any', 'race']) {
    test(`Promise.${first}() has another way`, async () => {
      let task;
      await store.withLock(first, () => {
        task = store.withLock(first, () => 'ran');
        return Promise[first]([task, sleep(LONGER_THAN_A_CHECK)]);
      });
      assert.equal(await task, 'ran');
    });
  }

  test('it has a limit', async () => {
    const inner = () => store.lock('limit', { wait: LONGER_THAN_A_CHECK });
    await assert.rejects(store.withLock('limit', inner), { code: 'HF_BUSY' });
  });

  test('the outer grant has a limit', async () => {
    let inner;
    const outer = store.withLock('lease', async () => (inner = await store.lock('lease')), { lease: 1000 });
    await assert.rejects(outer, { code: 'HF_LOST' });
    await inner.release();
  });

  test('the outer grant was released', async () => {
    await store.withLock('released', async (grant) => {
      await grant.release();
      const other = await store.lock('released');
      setTimeout(() => other.release(), LONGER_THAN_A_CHECK);
      await store.withLock('released', () => {});
    });
  });
});
