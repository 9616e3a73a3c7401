// SPDX-License-Identifier: MIT
// The arithmetic of leases and of limits, without an agent.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Grant } from '../dist/locks/grant.js';
import { Lease } from '../dist/locks/lease.js';
import { Limit } from '../dist/limit.js';
import { PATIENCE } from './support.mjs';

/** Gives a lease with a promise of 1,000 ms and a margin of 80 ms, of which `elapsed` have passed. */
function leaseAfter(elapsed, { until, isUnattended, isWatched = true } = {}) {
  const lease = new Lease({ elapsed }, { valid: 1000, margin: 80, until });
  lease.isWatched = isWatched;
  if (isUnattended) lease.isUnattended = true;
  return lease;
}

test('a lease is lost one margin before its deadline', () => {
  assert.deepEqual([leaseAfter(919).check(), leaseAfter(919).hasEnded], [81, false]);
  assert.deepEqual([leaseAfter(920).check(), leaseAfter(920).hasEnded], [0, true]);
  const { reason } = leaseAfter(920).signal;
  assert.deepEqual([reason?.code, reason?.message], ['HF_LOST', 'the lock was lost']);
});

test('a lease that nobody watches lasts until its deadline, or until the work looks in its margin', () => {
  const [late, over] = [999, 1000].map((elapsed) => leaseAfter(elapsed, { isWatched: false }));
  late.tick(0);
  assert.deepEqual([late.check(), late.hasEnded, over.hasEnded], [1, false, true]);
  assert.deepEqual([late.look(), late.hasEnded], [0, true]);
});

test('a release in the margin succeeds, unless the work has looked for a loss', async () => {
  const agent = { release: async () => ({ status: 'HF_OK' }) };
  const releaseAfter = (look) => {
    const grant = new Grant(agent, { id: 1 }, leaseAfter(950, { isWatched: false }), ['a'], {});
    look(grant);
    return grant.release();
  };
  await releaseAfter((grant) => grant.period);
  await assert.rejects(
    releaseAfter((grant) => grant.signal),
    { code: 'HF_LOST' },
  );
  await assert.rejects(
    releaseAfter((grant) => grant.left),
    { code: 'HF_LOST' },
  );
});

test('only the first end of a lease counts', () => {
  const [lease, ends] = [leaseAfter(0), []];
  lease.onEnd = (how) => ends.push(how);
  lease.end('released');
  lease.end('lost');
  assert.deepEqual([ends, lease.check(), lease.signal.reason.code], [['released'], 0, 'HF_RELEASED']);
});

test('an unattended lease outlasts its promise only until a tick that is on time, or its own end', () => {
  const paused = leaseAfter(2000, { until: 2081, isUnattended: true });
  paused.tick(81);
  assert.deepEqual([paused.check(), paused.hasEnded, paused.untilTick], [0, false, 80]);
  paused.tick(80);
  assert.ok(paused.hasEnded);
  assert.ok(leaseAfter(2000, { until: 2080, isUnattended: true }).hasEnded);
  assert.ok(leaseAfter(2000, { until: 9000 }).hasEnded);
});

test('ticks come sooner near the deadline, and end no lease that has time', () => {
  for (const [elapsed, untilTick] of Object.entries({ 0: 80, 820: 50, 915: 10 })) {
    const lease = leaseAfter(Number(elapsed));
    lease.tick(0);
    assert.deepEqual([lease.untilTick, lease.hasEnded], [untilTick, false]);
  }
});

test('a ping renews the promise, but does not move the end of a fixed lease', () => {
  for (const [until, isFar] of Object.entries({ 660: false, 661: true })) {
    const lease = leaseAfter(500, { until: Number(until) });
    lease.renew({ elapsed: 100 }, 3000);
    assert.deepEqual([lease.check(), lease.isFarFromLimit], [2900, isFar]);
  }
});

test('a limit counts waits, but no work', async () => {
  const [spent, worked] = [new Limit(20), new Limit(PATIENCE)];
  const before = performance.now();
  let workTime;
  const work = async () => {
    const began = performance.now();
    await sleep(30);
    workTime = performance.now() - began;
    return 'result';
  };
  const leftBefore = worked.left;
  assert.equal(await worked.excluding(work), 'result');
  const used = leftBefore - worked.left;
  assert.ok(used >= 0 && used <= performance.now() - before - workTime, `${used} ms were used`);
  assert.deepEqual([spent.left, spent.inDatabase], [0, 0]);
});

test('a take-over leaves a second, and shortens no limit', () => {
  const [spent, long, began] = [new Limit(0), new Limit(2 * PATIENCE), performance.now()];
  for (const limit of [spent, long]) limit.allowForTakeOver();
  const { left } = spent;
  assert.ok(left <= 1000 && left >= 1000 - (performance.now() - began), `${left} ms are left`);
  assert.ok(long.left > PATIENCE);
});

test('a wait in the database is never endless, and a limit is a time', () => {
  assert.deepEqual([new Limit().inDatabase, new Limit(1e15).inDatabase], [10_000, 1e11]);
  for (const wait of [-1, NaN, '5', null]) assert.throws(() => new Limit(wait), { code: 'HF_EINVALID' });
});
