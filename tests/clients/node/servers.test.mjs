// SPDX-License-Identifier: MIT
// What the Node client does when a server fails. $HF_REDIS and $HF_ETCD are the URLs of private servers.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { open } from 'holdfast-locks';
import { block, PATIENCE, until } from './test/support.mjs';

const redis = new URL(process.env.HF_REDIS);

/** A proxy in front of Redis that can cut all connections. */
async function newProxy(t) {
  const sockets = new Set();
  let isUp = true;
  const server = createServer((client) => {
    if (!isUp) return client.destroy();
    const upstream = connect(redis.port, redis.hostname);
    for (const socket of [client, upstream]) sockets.add(socket.on('error', () => {}));
    client.pipe(upstream).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const cut = () => {
    isUp = false;
    for (const socket of sockets) socket.destroy();
  };
  t.after(() => {
    cut();
    server.close();
  });
  return { url: `redis://127.0.0.1:${server.address().port}`, cut, mend: () => (isUp = true) };
}

test('once waits out an outage for its mark', async (t) => {
  const [proxy, name] = [await newProxy(t), randomUUID()];
  const store = await open(proxy.url);
  const work = () => {
    proxy.cut();
    setTimeout(proxy.mend, 5000);
    return 'first';
  };
  assert.equal(await store.once(name, work, { keep: 3_600_000 }), 'first');
  await store.shutdown({ timeout: PATIENCE });
  assert.equal(await (await open(redis.href)).once(name, assert.fail, { keep: 3_600_000, wait: 0 }), 'first');
});

test('a timeout on a dead store names the failure', async (t) => {
  const proxy = await newProxy(t);
  const store = await open(proxy.url);
  proxy.cut();
  const wait = store.lock(randomUUID(), { signal: AbortSignal.timeout(1000) });
  await assert.rejects(wait, (error) => error.name === 'TimeoutError' && error.cause.code === 'HF_EUNREACHABLE');
  store.close();
});

test('a shutdown is bounded if the store is dead, and says what is left', async (t) => {
  const proxy = await newProxy(t);
  const store = await open(proxy.url);
  await store.withLock(randomUUID(), proxy.cut);
  await assert.rejects(store.shutdown({ timeout: 500 }), { code: 'HF_EUNREACHABLE', message: /missed a release/ });
});

test('a leader stops in an outage, and leads again after it', async (t) => {
  const proxy = await newProxy(t);
  const store = await open(proxy.url, { watchdog: 3000 });
  const [terms, errors] = [[], []];
  const work = ({ signal }) => {
    terms.push(signal);
    return once(signal, 'abort');
  };
  const leading = store.lead(randomUUID(), work, { onError: (error) => errors.push(error.code) });
  await until(() => terms.length === 1);
  proxy.cut();
  await until(() => errors.length > 0);
  await sleep(4000);
  proxy.mend();
  await until(() => terms.length === 2);
  await Promise.all([leading, store.shutdown({ timeout: PATIENCE })]);
  assert.equal(errors[0], 'HF_LOST');
});

test('a store and its errors show no password', async () => {
  const show = (value) => inspect(value, { showHidden: true, getters: true, depth: null }) + JSON.stringify(value);
  const store = await open(`redis://default:s3cret@${redis.host}`, { shared: true }); // this user takes any password
  const grant = await store.lock(randomUUID());
  const refusal = await open(`redis://nobody:s3cret@${redis.host}`).then(assert.fail, (error) => error);
  assert.equal(refusal.code, 'HF_EREFUSED');
  assert.ok(store.shared && store.url.includes(redis.host));
  for (const value of [store, grant, refusal]) assert.doesNotMatch(show(value), /s3cret/);
});

test('on etcd, an unattended lease is confirmed after a block', async () => {
  const store = await open(process.env.HF_ETCD, { watchdog: 4000 });
  const options = { lease: 600_000, unattended: true };
  const [grant, quiet, watchful] = [await store.lock(randomUUID(), options), randomUUID(), randomUUID()];
  const stopAtZero = (held) => assert.equal(held.left, 0);
  let working = 0;
  const blocked = until(() => working === 2).then(() => block(6000));
  const workUntilBlocked = () => {
    working++;
    return blocked;
  };
  await Promise.all([
    store.once(quiet, workUntilBlocked, { ...options, keep: 600_000 }),
    assert.rejects(
      store.once(watchful, (held) => workUntilBlocked().then(() => stopAtZero(held)), { ...options, keep: 600_000 }),
      { code: 'HF_LOST' },
    ),
  ]);
  await until(() => grant.left > 0 || grant.signal.aborted);
  assert.equal(grant.signal.aborted, false);
  await grant.release();
  await store.once(quiet, assert.fail, { keep: 3_600_000 });
  assert.equal(await store.once(watchful, () => 'again', { keep: 3_600_000 }), 'again');
});

test('a crowd of first calls and a leader wait for a lazy store that comes up late', async (t) => {
  const [proxy, name] = [await newProxy(t), randomUUID()];
  proxy.cut();
  const store = await open(proxy.url, { lazy: true });
  let [failures, finished] = [0, 0];
  const leading = store.lead(name, () => finished++, { onError: () => failures++ });
  const call = (_, index) => store.withLock(`${name}:${index % 100}`, () => finished++, { wait: PATIENCE });
  const crowd = Array.from({ length: 1000 }, call);
  await until(() => failures >= 3);
  proxy.mend();
  await Promise.all([leading, ...crowd]);
  assert.equal(finished, 1001);
  await store.shutdown({ timeout: PATIENCE });
});

test('a job keeps the period of its call while a lazy store is down', async (t) => {
  const proxy = await newProxy(t);
  proxy.cut();
  const store = await open(proxy.url, { lazy: true });
  const job = store.once(randomUUID(), (grant) => grant.period, { every: '1s', wait: Infinity });
  await sleep(3000);
  const cameUp = Date.now();
  proxy.mend();
  assert.ok(Date.parse(await job) < cameUp - 2000, await job);
  await store.shutdown({ timeout: PATIENCE });
});

test('a lazy store does not try a wrong password again', { timeout: PATIENCE }, async () => {
  const store = await open(`redis://nobody:wrong@${redis.host}`, { lazy: true });
  await assert.rejects(store.lock('a', { wait: 10 * PATIENCE }), { code: 'HF_EREFUSED' });
});
