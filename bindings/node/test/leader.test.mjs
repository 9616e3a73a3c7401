// SPDX-License-Identifier: MIT
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'holdfast-locks';
import { askAgent, newStoreUrl, PATIENCE, until, untilAborted } from './support.mjs';

test('one of a crowd leads at a time, and the next takes over when it stops', async () => {
  const store = await open('memory:');
  const log = [];
  const candidates = Array.from({ length: 20 }, () => {
    const stopping = new AbortController();
    const work = async ({ signal }) => {
      log.push('(');
      setTimeout(() => stopping.abort(), 1);
      await sleep(PATIENCE, undefined, { signal }).finally(() => log.push(')'));
    };
    return store.lead('leader', work, { signal: stopping.signal, onError: assert.ifError });
  });
  await Promise.all(candidates);
  assert.equal(log.join(''), '()'.repeat(20));
});

test('after a loss it stands by again, and a shutdown ends it', async () => {
  const url = newStoreUrl();
  const store = await open(url, { watchdog: 4000 });
  const [terms, errors] = [[], []];
  const work = ({ signal }) => {
    terms.push(signal);
    return sleep(PATIENCE, undefined, { signal });
  };
  const leading = store.lead('leader', work, { onError: (error) => errors.push(error.code) });
  await until(() => terms.length === 1);
  await askAgent(url, { op: 'break', names: ['leader'] });
  await until(() => terms.length === 2);
  await Promise.all([leading, store.shutdown({ timeout: PATIENCE })]);
  assert.deepEqual(errors, ['HF_LOST']);
  assert.equal(terms[1].reason.code, 'HF_ECLOSED');
});

test('a standby ends at its signal and at a close', async () => {
  const store = await open('memory:');
  await store.lock('leader');
  await store.lead('leader', assert.fail, { signal: AbortSignal.abort() });
  const standby = store.lead('leader', assert.fail);
  store.close();
  await standby;
});

test('work that returns or fails by itself ends the loop', async () => {
  const store = await open('memory:');
  await store.lead('leader', () => {});
  const fail = () => Promise.reject(new RangeError());
  await assert.rejects(store.lead('leader', fail), RangeError);
  assert.deepEqual(await store.holders('leader'), []);
});

test('an error of the clean-up is not swallowed', async () => {
  const store = await open('memory:');
  const stopping = new AbortController();
  const work = async ({ signal }) => {
    stopping.abort();
    await untilAborted(signal);
    throw new RangeError();
  };
  await assert.rejects(store.lead('leader', work, { signal: stopping.signal }), RangeError);
});

test('a shutdown is no failure, whatever a library makes of the abort', async () => {
  const errors = [
    (reason) => new Error('cannot send', { cause: reason }),
    () => Object.assign(new Error('canceled'), { code: 'ERR_CANCELED' }),
    () => new Error('failed query', { cause: { code: '57014', severity: 'ERROR' } }),
  ];
  for (const errorOf of errors) {
    const store = await open('memory:');
    let shutdown;
    await store.lead('leader', async ({ signal }) => {
      shutdown = store.shutdown({ timeout: PATIENCE });
      await untilAborted(signal);
      throw errorOf(signal.reason);
    });
    await shutdown;
  }
});

test('a mistake is not repeated', async () => {
  const store = await open('memory:');
  await assert.rejects(store.lead('', assert.fail), { code: 'HF_EINVALID' });
  await assert.rejects(store.lead('a', assert.fail, { lease: 1000 }), { code: 'HF_EINVALID' });
  await assert.rejects(store.lead('a', {}), { code: 'HF_EINVALID' });
  await store.semaphore('permits', 2);
  await assert.rejects(store.lead('permits', assert.fail), { code: 'HF_ECONFLICT' });
});
