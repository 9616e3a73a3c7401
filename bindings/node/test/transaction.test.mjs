// SPDX-License-Identifier: MIT
// What transaction() decides without a database. tests/clients/transactions/node has the tests that need one.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { adapt, installGuards, open, transaction } from 'holdfast-locks';

const store = await open('memory:');
const never = () => assert.fail('it must not be called');

test('bad names and options are refused before anything begins', async () => {
  const cases = [
    [[], {}],
    [undefined, { key: 'k' }],
    [['a', 7], {}],
    ['\ud800', {}],
    ['a', null],
    ['a', { timeout: 1 }],
    ['a', { tries: 1, key: 'k', every: 'day' }],
    ['a', { request: 'r' }],
    ['a', { keep: 1000 }],
    ['a', { every: 'day' }],
    ['a', { key: 'k', zone: 'UTC' }],
    [[], { key: 'k', lease: 1000 }],
    ...['', 7, null, '\ud800', 'é'.repeat(1025)].map((key) => ['a', { key }]),
    ...[{}, null, 'a\udc00'].map((request) => ['a', { key: 'k', request }]),
    ...[99, NaN, 1e15, '1000'].map((keep) => ['a', { key: 'k', keep }]),
    ...[-1, NaN, '1s', null].map((wait) => ['a', { wait }]),
    ...[-1, 0.5, Infinity].map((retries) => ['a', { retries }]),
    ['a', { signal: {} }],
    ['a', { lease: 'long' }],
  ];
  for (const [names, options] of cases) {
    const call = store.transaction(names, never, never, options);
    await assert.rejects(call, { code: 'HF_EINVALID' }, JSON.stringify([names, options]));
  }
  await assert.rejects(store.transaction('a', never, { key: 'k' }), { code: 'HF_EINVALID' });
  await assert.rejects(transaction(never, never), { code: 'HF_EINVALID' });
  await assert.rejects(transaction(never, never, { key: 'k', every: 'day' }), /every needs a store/);
});

test('an unknown object is an error, and frees the lock', async () => {
  const unknown = { query: never };
  const beginUnknown = (fn) => Promise.resolve(unknown).then(fn);
  await assert.rejects(store.transaction('a', unknown, never), { code: 'HF_ETRANSACTION' });
  await assert.rejects(store.transaction('a', beginUnknown, never), { code: 'HF_ETRANSACTION', message: /adapt\(/ });
  await assert.rejects(installGuards(unknown), { code: 'HF_ETRANSACTION' });
  assert.throws(() => adapt(unknown, 'sqlite', never), { code: 'HF_EINVALID' });
  assert.throws(() => adapt(unknown, 'mysql', never, { flush: 1 }), { code: 'HF_EINVALID', message: /hooks/ });
  await store.withLock('a', () => {}, { wait: 0 });
});

test('the wait for the lock ends, and nothing begins', async () => {
  await store.withLock('held', async () => {
    await assert.rejects(store.transaction('held', never, never, { wait: 0 }), { code: 'HF_BUSY' });
    const signal = AbortSignal.timeout(10);
    await assert.rejects(store.transaction('held', never, never, { signal }), { name: 'TimeoutError' });
  });
  await assert.rejects(transaction(never, never, { key: 'k', signal: AbortSignal.abort() }), { name: 'AbortError' });
});

test('once refuses a request that UTF-8 would merge with another', async () => {
  await assert.rejects(store.once('request', never, { keep: 60_000, request: '\ud800' }), { code: 'HF_EINVALID' });
});

test('a key that is undefined is refused', async () => {
  const refusal = { code: 'HF_EINVALID', message: /key is undefined/ };
  await assert.rejects(store.transaction('a', never, never, { key: undefined }), refusal);
  await assert.rejects(transaction(never, never, { key: undefined }), refusal);
});
