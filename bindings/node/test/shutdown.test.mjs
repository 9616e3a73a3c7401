// SPDX-License-Identifier: MIT
import assert from 'node:assert/strict';
import { subscribe } from 'node:diagnostics_channel';
import { createRequire } from 'node:module';
import { getEventListeners, once } from 'node:events';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { open } from 'holdfast-locks';
import {
  AGENT,
  askAgent,
  newStoreUrl,
  notOnWindows,
  openThrough,
  PATIENCE,
  processExists,
  until,
  untilAborted,
} from './support.mjs';

const patient = { timeout: PATIENCE };

let lastChild;
subscribe('child_process', (started) => (lastChild = started.process));

test('a shutdown withdraws waits, lets work write its mark, and reaps the agent', async () => {
  const url = newStoreUrl();
  const [rival, store] = [await open(url), await open(url)];
  const agent = lastChild.pid;
  const countClaims = async () => {
    const { holders, waiters } = await askAgent(url, { op: 'holders', names: ['busy'] });
    return holders.length + waiters;
  };
  const busy = await rival.lock('busy');
  const waiter = assert.rejects(store.lock('busy'), { code: 'HF_ECLOSED' });
  await until(async () => (await countClaims()) === 2);
  let shutdown;
  const result = await store.once(
    'job',
    async ({ signal }) => {
      assert.equal((await rival.holders('job'))[0].pid, process.pid);
      shutdown = store.shutdown(patient);
      await waiter;
      await assert.rejects(store.lock('new'), { code: 'HF_ECLOSED' });
      await sleep(100);
      assert.equal((await rival.holders('job')).length, 1);
      return signal.aborted ? 'aborted' : 'finished';
    },
    { keep: 60_000 },
  );
  await shutdown;
  assert.equal(result, 'finished');
  assert.equal(processExists(agent), false);
  assert.equal(await countClaims(), 1);
  assert.equal(await rival.once('job', assert.fail, { keep: 60_000, wait: 0 }), 'finished');
  await store.shutdown();
  await busy.release();
});

test('at its timeout, a shutdown signals the loss but does not release', async () => {
  const url = newStoreUrl();
  const [store, rival] = [await open(url), await open(url)];
  const grant = await store.lock('slow', { lease: 3000 });
  await assert.rejects(store.shutdown({ timeout: 50 }), { code: 'HF_BUSY', message: /still holds 1/ });
  assert.equal(grant.signal.reason.code, 'HF_LOST');
  assert.equal(await rival.tryLock('slow', { wait: 200 }), undefined);
  await rival.withLock('slow', () => {}, { wait: PATIENCE });
});

test('a shutdown reports an agent that has died', async () => {
  const store = await open('memory:');
  process.kill(lastChild.pid, 'SIGKILL');
  await assert.rejects(store.shutdown(patient), { code: 'HF_EAGENT' });
});

test('a bad timeout is refused, and closes nothing', async () => {
  const store = await open('memory:');
  for (const options of [{ timeout: -1 }, { timeout: Infinity }, { timeout: '1s' }, { wait: 1 }]) {
    await assert.rejects(store.shutdown(options), { code: 'HF_EINVALID' });
  }
  await store.withLock('a', () => {});
});

for (const ending of ['close()', `shutdown({ timeout: ${PATIENCE} })`]) {
  test(`a worker thread that calls ${ending} leaves no zombie`, async () => {
    const script = `
      const { parentPort, workerData } = require('node:worker_threads');
      let agent;
      require('node:diagnostics_channel').subscribe('child_process', (started) => (agent = started.process));
      require(workerData).open('memory:').then(async (store) => {
        parentPort.postMessage(await store.withLock('a', () => agent.pid));
        return store.${ending};
      });`;
    const workerData = createRequire(import.meta.url).resolve('holdfast-locks');
    const worker = new Worker(script, { eval: true, workerData });
    const [[pid]] = await Promise.all([once(worker, 'message'), once(worker, 'exit')]);
    assert.equal(processExists(pid), false);
  });
}

test('a failed open() waits up to 2 s for its agent', notOnWindows('Windows has no sh'), async () => {
  const url = newStoreUrl();
  const exited = `${url.replace('sqlite://', '')}.exited`;
  const slowExit = `'${AGENT}' serve; sleep 0.2; touch '${exited}'`;
  const began = performance.now();
  await assert.rejects(openThrough(slowExit, url, { shared: true }), { code: 'HF_EUNSUPPORTED' });
  assert.ok(existsSync(exited) || performance.now() - began >= 2000);
});

test('interrupted work keeps its lock until it returns, and is not marked done', async () => {
  const store = await open('memory:');
  const stopping = new AbortController();
  const work = async ({ signal }) => {
    stopping.abort();
    await untilAborted(signal);
    assert.equal(signal.reason, stopping.signal.reason);
    assert.equal((await store.holders('job')).length, 1);
  };
  await assert.rejects(store.once('job', work, { keep: 60_000, signal: stopping.signal }), (error) => {
    return error === stopping.signal.reason;
  });
  await assert.rejects(store.once('job', assert.fail, { keep: 60_000, signal: stopping.signal }), {
    name: 'AbortError',
  });
  assert.equal(await store.once('job', () => 'again', { keep: 60_000 }), 'again');
});

test('one interrupt ends a crowd of waits, without a warning', async (t) => {
  const warn = t.mock.method(process, 'emitWarning');
  const store = await open('memory:');
  const stopping = new AbortController();
  await store.lock('a');
  const waits = Array.from({ length: 100 }, () => store.lock('a', { signal: stopping.signal }));
  stopping.abort();
  await Promise.all(waits.map((wait) => assert.rejects(wait, { name: 'AbortError' })));
  assert.equal(warn.mock.callCount(), 0);
});

test('the signal for a shutdown does not keep a grant that was left to expire', async () => {
  const store = await open(newStoreUrl());
  const { signal } = new AbortController();
  await store.lock('brief', { lease: 1000, signal });
  await until(() => getEventListeners(signal, 'abort').length === 0);
  await store.close();
});
