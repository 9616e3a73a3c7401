// SPDX-License-Identifier: MIT
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { onceIn, open } from 'holdfast-locks';

const store = await open('memory:');
const rejects = (promise, code) => assert.rejects(promise, { code });

test('each kind excludes what it should', async () => {
  await store.readLock('rw');
  await store.readLock('rw', { fair: true, note: 'second', maxHold: 1e6, wait: Infinity });
  await rejects(store.writeLock('rw', { wait: 0 }), 'HF_BUSY');
  await store.semaphore('permits', 3, { weight: 2 });
  await store.semaphore('permits', 3);
  await rejects(store.semaphore('permits', 3, { wait: 0.5 }), 'HF_BUSY');
  assert.equal(await store.withLock(['a', 'b', 'a'], (grant) => grant.stamps.length, { minHold: 1e6 }), 2);
  await rejects(store.lock('b', { wait: 0 }), 'HF_BUSY');
});

test('bad arguments are refused', async () => {
  for (const name of ['', 'a#holdfast-queue-0', 'a\0b', '\ud800', 'x'.repeat(2e6), undefined, 7]) {
    await rejects(store.lock(name), 'HF_EINVALID');
  }
  for (const options of [{ timeout: 1 }, { wait: NaN }, { wait: '1s' }]) {
    await rejects(store.lock('bad', options), 'HF_EINVALID');
  }
  await assert.rejects(
    store.lock('bad', () => {}),
    /withLock/,
  );
  await rejects(open(''), 'HF_EINVALID');
  await assert.rejects(onceIn({ query() {} }, 'key', assert.fail), /no pool/);
});

test('a signal ends only the wait', async () => {
  await Promise.all(
    Array.from({ length: 300 }, (_, i) =>
      store
        .withLock('signal', () => sleep(1), { signal: AbortSignal.timeout(i) })
        .catch((error) => assert.equal(error.name, 'TimeoutError')),
    ),
  );
  await store.lock('signal', { wait: 15000 });
});

test('once keeps the result of a success', async () => {
  await rejects(
    store.once('fails', () => assert.fail(), { keep: 60_000, tries: 1 }),
    'ERR_ASSERTION',
  );
  await rejects(store.once('fails', assert.fail, { keep: 60_000, tries: 1 }), 'HF_GAVE_UP');
  const values = [undefined, null, '', { a: [1] }, Buffer.from('\x1eholdfast:json\n1')];
  for (const [i, value] of values.entries()) {
    for (const work of [() => value, assert.fail])
      assert.deepEqual(await store.once(`value-${i}`, work, { keep: 60_000 }), value);
  }
  for (const work of [() => new Map(), assert.fail])
    await rejects(store.once('map', work, { keep: 60_000 }), 'HF_RESULT_LOST');
  const old = { every: 'day', period: '2020-02-29' };
  await assert.rejects(store.once('day', assert.fail, old), { code: 'HF_EINVALID' });
  assert.equal(await store.once('day', (grant) => grant.period, { ...old, keep: 366 * 86_400_000 }), '2020-02-29');
});

test('work that a loss has cut short is not done', async () => {
  const work = ({ signal }) => sleep(1e6, 0, { signal }).catch(() => {});
  await rejects(store.once('cut', work, { keep: 60_000, lease: 1000 }), 'HF_LOST');
  assert.equal(await store.once('cut', () => 1, { keep: 60_000 }), 1);
});

test('close ends waits and grants', async () => {
  const own = await open('memory:');
  const grant = await own.lock('a');
  const waiter = own.lock('a');
  own.close();
  await rejects(waiter, 'HF_ECLOSED');
  assert.ok(grant.signal.aborted);
});

test('only a call keeps the process alive', () => {
  const script = `require('holdfast-locks').open('memory:').then(async (store) => {
    await store.lock('a', { lease: 500 }); await store.lock('a'); console.log('granted'); })`;
  assert.equal(execFileSync(process.execPath, ['-e', script], { timeout: 60000, encoding: 'utf8' }), 'granted\n');
});

test('tryLock gives nothing for a busy name, but reports an error', async () => {
  const grant = await store.tryLock('try');
  assert.equal(await store.tryLock('try'), undefined);
  const patient = store.tryLock('try', { wait: 60000 });
  await grant.release();
  assert.ok((await patient).fence > grant.fence);
  await rejects(store.tryLock(''), 'HF_EINVALID');
});

test('holders describes each holder', async () => {
  assert.deepEqual(await store.holders('who'), []);
  const { fence } = await store.lock('who', { note: 'the import' });
  const [holder] = await store.holders('who');
  assert.deepEqual([holder.mode, holder.note, holder.fence], ['exclusive', 'the import', fence]);
  assert.ok(Math.abs(holder.since - Date.now()) < 60000);
  await Promise.all([store.semaphore('several', 5, { weight: 2 }), store.semaphore('several', 5)]);
  const weights = (await store.holders('several')).map(({ weight }) => weight);
  assert.deepEqual(weights.sort(), [1, 2]);
  await rejects(store.holders(''), 'HF_EINVALID');
});

test("the fake timers of Node's test runner neither hang the store nor end its locks", async (t) => {
  const grant = await store.lock('faked');
  t.mock.timers.enable();
  t.mock.timers.tick(3_600_000);
  await store.withLock('under fake timers', () => t.mock.timers.tick(3_600_000));
  await grant.release();
});

test('semaphore() and once() refuse what is not an object of options', async () => {
  const refusal = { name: 'TypeError', message: /the options must be an object/ };
  const work = () => assert.fail('the work has run');
  for (const options of [work, 3000, new AbortController().signal]) {
    await assert.rejects(store.semaphore('misplaced permits', 3, options), refusal);
    await assert.rejects(store.once('misplaced job', work, options), refusal);
  }
  assert.deepEqual(await store.holders('misplaced permits'), []);
  await store.semaphore('misplaced permits', 3, null);
  await assert.rejects(store.once('misplaced job', work, false), { code: 'HF_EINVALID', message: /`keep` or `every`/ });
});

test('work that returns after its signal has aborted is not done', async () => {
  const stopping = new AbortController();
  const stopped = store.once('half a job', () => stopping.abort(), { keep: 60_000, signal: stopping.signal });
  await assert.rejects(stopped, { name: 'AbortError' });
  assert.equal(await store.once('half a job', () => 'whole', { keep: 60_000 }), 'whole');
  await assert.rejects(store.lock('a', { interrupt: stopping.signal }), { code: 'HF_EINVALID', message: /interrupt/ });
});

test('a timeout that may have stopped the work names the option wait', async () => {
  const timingOut = (call, name, work) => {
    const timer = new AbortController();
    const timeOut = (grant) => [timer.abort(new DOMException('late', 'TimeoutError')), work(grant)][1];
    return store[call](name, timeOut, { signal: timer.signal, ...(call === 'once' && { keep: 60_000 }) });
  };
  const refusal = { name: 'TimeoutError', message: /pass the option wait/ };
  await assert.rejects(
    timingOut('once', 'slow job', () => 1),
    refusal,
  );
  await assert.rejects(
    timingOut('withLock', 'slow', ({ signal }) => signal.aborted),
    refusal,
  );
  assert.equal(await timingOut('withLock', 'slow', () => 'unwatched'), 'unwatched');
});

test('a request may have any size', async () => {
  const body = 'x'.repeat(5e6);
  assert.equal(await store.once('hook', () => 1, { keep: 60_000, request: body }), 1);
  assert.equal(await store.once('hook', () => 2, { keep: 60_000, request: Buffer.from(body) }), 1);
  await rejects(store.once('hook', assert.fail, { keep: 60_000, request: `${body}y` }), 'HF_MISMATCH');
});

test('oversize names are refused before the store is asked, and only their beginning is quoted', async () => {
  const closed = await open('memory:');
  closed.close();
  const isBrief = ({ code, message }) => code === 'HF_EINVALID' && message.length < 300;
  for (const names of ['x'.repeat(2e6), Array.from({ length: 1001 }, (_, i) => `n${i}`)]) {
    await assert.rejects(closed.lock(names), isBrief);
    await assert.rejects(closed.holders(names), isBrief);
    await assert.rejects(closed.transaction(names, assert.fail, assert.fail), isBrief);
  }
});
