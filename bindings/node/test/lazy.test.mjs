// SPDX-License-Identifier: MIT
// tests/clients/node/servers.test.mjs has the tests in which a real server comes up late.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { open } from 'holdfast-locks';
import { AGENT, PATIENCE, until } from './support.mjs';

/** A server that never answers. It hangs up on each client, or else keeps it waiting. */
async function brokenServer(t, { hangsUp }) {
  const clients = [];
  const server = createServer((client) => {
    clients.push(client.on('error', () => {}));
    if (hangsUp) client.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    for (const client of clients) client.destroy();
    server.close();
  });
  return { url: `redis://127.0.0.1:${server.address().port}`, clients };
}

const openLazily = (url, options) => open(url, { ...options, lazy: true });

test('the first calls share one store', async () => {
  const store = await openLazily('memory:');
  assert.throws(() => store.url, { code: 'HF_EINVALID', message: /lazy store/ });
  const grants = await Promise.all(Array.from({ length: 100 }, () => store.tryLock('a')));
  assert.equal(grants.filter(Boolean).length, 1);
  assert.deepEqual([store.url, store.shared], ['memory:', false]);
  store.close();
});

test('a call without a limited wait tries once', async (t) => {
  const store = await openLazily((await brokenServer(t, { hangsUp: true })).url);
  const calls = [() => store.lock('a'), () => store.tryLock('a'), () => store.holders('a')];
  for (const call of calls) await assert.rejects(call(), { code: 'HF_EUNREACHABLE' });
  await store.shutdown();
});

test('a wait lasts to its end, and reports the failure', async (t) => {
  const store = await openLazily((await brokenServer(t, { hangsUp: true })).url);
  const began = performance.now();
  await assert.rejects(store.lock('a', { wait: 1000 }), { code: 'HF_EUNREACHABLE' });
  assert.ok(performance.now() - began >= 990);
});

test('a mistake is not tried again', { timeout: PATIENCE }, async () => {
  const mistakes = [
    ['redis://127.0.0.1:port', {}, 'HF_EINVALID'],
    ['memory:', { colour: 'red' }, 'HF_EINVALID'],
    ['memory:', { shared: true }, 'HF_EUNSUPPORTED'],
  ];
  for (const [url, options, code] of mistakes) {
    const store = await openLazily(url, options);
    await assert.rejects(store.lock('a', { wait: 10 * PATIENCE }), { code });
    await assert.rejects(store.lead('a', assert.fail), { code });
  }
  await assert.rejects(open('memory:', { lazy: 'yes' }), { code: 'HF_EINVALID' });
  for (const wait of [-1, '5']) {
    await assert.rejects((await openLazily('memory:')).lock('a', { wait }), { code: 'HF_EINVALID' });
  }
});

test('a missing agent fails the first call, and is not remembered', { timeout: PATIENCE }, async (t) => {
  t.after(() => (process.env.HOLDFAST_AGENT = AGENT));
  process.env.HOLDFAST_AGENT = './no-such-agent';
  const store = await openLazily('memory:');
  await assert.rejects(store.lock('a', { wait: 10 * PATIENCE }), { code: 'HF_EAGENT' });
  await assert.rejects(store.lead('a', assert.fail), { code: 'HF_EAGENT' });
  process.env.HOLDFAST_AGENT = AGENT;
  assert.deepEqual(await store.holders('a'), []);
});

for (const hangsUp of [true, false]) {
  const state = hangsUp ? 'fails' : 'hangs';

  test(`a signal ends only its own wait while the store ${state}`, { timeout: PATIENCE }, async (t) => {
    const { url, clients } = await brokenServer(t, { hangsUp });
    const [store, stopping, wait] = [await openLazily(url), new AbortController(), 10 * PATIENCE];
    const other = store.lock('a', { wait });
    const aborted = [1, 2].map(() => store.lock('a', { wait, signal: stopping.signal }));
    await until(() => clients.length > 0);
    stopping.abort();
    await Promise.all(aborted.map((call) => assert.rejects(call, { name: 'AbortError' })));
    store.close();
    await assert.rejects(other, { code: 'HF_ECLOSED' });
  });

  test(`a shutdown succeeds while the store ${state}`, { timeout: PATIENCE }, async (t) => {
    const { url, clients } = await brokenServer(t, { hangsUp });
    const store = await openLazily(url);
    const waiting = assert.rejects(store.lock('a', { wait: 10 * PATIENCE }), { code: 'HF_ECLOSED' });
    const leading = store.lead('b', assert.fail, { onError: () => {} });
    await until(() => clients.length > 0);
    await Promise.all([store.shutdown(), waiting, leading]);
  });
}

test('a store that was closed before its first use stays closed', async () => {
  for (const end of ['close', 'shutdown']) {
    const store = await openLazily('memory:');
    await store[end]();
    await assert.rejects(store.lock('a'), { code: 'HF_ECLOSED' });
    await assert.rejects(store.holders('a'), { code: 'HF_ECLOSED' });
  }
});

test('a timeout names the failure to connect', { timeout: PATIENCE }, async (t) => {
  const { url, clients } = await brokenServer(t, { hangsUp: true });
  const [store, timeout] = [await openLazily(url), new AbortController()];
  const waiting = store.lock('a', { wait: 10 * PATIENCE, signal: timeout.signal });
  await assert.rejects(store.holders('a'));
  const before = clients.length;
  await until(() => clients.length > before);
  timeout.abort(new DOMException('too late', 'TimeoutError'));
  await assert.rejects(waiting, (error) => error.name === 'TimeoutError' && error.cause.code === 'HF_EUNREACHABLE');
});

test('a scrape does not connect, but shows the callers that do, and their failure', async (t) => {
  const { url, clients } = await brokenServer(t, { hangsUp: true });
  const store = await openLazily(url);
  const read = async (name) => (await store.metrics()).value(`holdfast_client_${name}`);
  assert.deepEqual([await read('request_errors_total'), clients.length], [0, 0]);
  const refused = assert.rejects(store.lock('a'), { code: 'HF_EUNREACHABLE' });
  assert.equal(await read('waiting'), 1);
  await refused;
  assert.deepEqual([await read('request_errors_total'), await read('agents_down')], [1, 0]);
});
