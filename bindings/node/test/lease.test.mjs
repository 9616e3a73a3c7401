// SPDX-License-Identifier: MIT
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'holdfast-locks';
import { block, newStoreUrl, untilAborted } from './support.mjs';

const LONG = 600_000;

test('only an unattended lease survives synchronous work', async () => {
  const url = newStoreUrl();
  const [store, rival] = [await open(url, { watchdog: 1500 }), await open(url)];
  const attended = await store.lock('attended', { lease: LONG });
  const work = (grant) => {
    block(2000);
    assert.ok(grant.left > LONG / 2 && grant.left < LONG - 2000, `${grant.left} ms are left`);
    return 'done';
  };
  const unattended = await store.lock('unattended', { lease: LONG, unattended: true });
  assert.equal(await store.once('job', work, { keep: 60_000, lease: LONG, unattended: true }), 'done');
  assert.equal(attended.left, 0);
  await rival.withLock('attended', () => {});
  assert.equal(await rival.tryLock('unattended'), undefined);
  await unattended.release();
  assert.equal(await rival.once('job', assert.fail, { keep: 60_000 }), 'done');
});

test('an unattended lease still ends', async () => {
  const store = await open('memory:');
  const work = (grant) => {
    block(1000);
    assert.equal(grant.left, 0);
    assert.equal(grant.signal.reason.code, 'HF_LOST');
  };
  await assert.rejects(store.once('job', work, { keep: 60_000, lease: 1000, unattended: true }), { code: 'HF_LOST' });
  assert.equal(await store.once('job', () => 'again', { keep: 60_000 }), 'again');
});

test('unattended needs a fixed lease', async () => {
  const store = await open('memory:');
  for (const options of [{ unattended: true }, { unattended: 'yes', lease: LONG }]) {
    await assert.rejects(store.lock('a', options), { code: 'HF_EINVALID' });
  }
});

test('extend lengthens a lease, but never shortens it', async () => {
  const store = await open('memory:');
  const grant = await store.lock('a', { lease: 2000, unattended: true });
  await Promise.all([grant.extend(LONG), grant.extend(100)]);
  assert.ok(grant.left > LONG / 2);
  await sleep(2000);
  assert.ok((await store.holders('a'))[0].left > LONG / 2);
  await assert.rejects(grant.extend('long'), { code: 'HF_EINVALID' });
  await grant.release();
  await assert.rejects(grant.extend(LONG), { code: 'HF_NOT_OWNER' });
});

test('extend passes neither maxHold nor a loss', async () => {
  const store = await open('memory:');
  const grant = await store.lock('a', { lease: 1500, maxHold: 1500 });
  await grant.extend(LONG);
  await untilAborted(grant.signal);
  await assert.rejects(grant.extend(LONG), { code: 'HF_LOST' });
});
