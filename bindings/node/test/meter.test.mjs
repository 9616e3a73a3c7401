// SPDX-License-Identifier: MIT
// How events become figures and text, without an agent.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HoldfastError } from 'holdfast-locks';
import { newFigures, observe } from '../dist/metrics/figures.js';
import { scrape } from '../dist/metrics/index.js';
import { Meter } from '../dist/metrics/meter.js';
import { countRefusal, outcomeOfAcquire, outcomeOfTransaction } from '../dist/metrics/outcomes.js';
import { PATIENCE } from './support.mjs';

const errorOf = (code) => new HoldfastError(code, 'a test');

test('each end of a wait has its outcome', () => {
  const outcomes = { HF_BUSY: 'busy', HF_CANCELLED: 'cancelled', HF_EAGENT: 'failed', HF_GAVE_UP: undefined };
  for (const [code, outcome] of Object.entries(outcomes)) assert.equal(outcomeOfAcquire(errorOf(code), {}), outcome);
  assert.equal(outcomeOfAcquire(new Error(), { signal: AbortSignal.abort() }), 'cancelled');
});

test('each failure of a transaction counts once', () => {
  const outcomes = { HF_BUSY: 'busy', HF_STALE: 'stale', HF_EINDOUBT: 'unknown', HF_EINVALID: 'failed' };
  for (const [code, outcome] of Object.entries(outcomes)) {
    const [figures, error] = [newFigures(), errorOf(code)];
    assert.equal(outcomeOfTransaction(error, false), outcome);
    countRefusal(new Meter(figures), error);
    const isRefusal = outcome === 'busy' || outcome === 'stale';
    assert.deepEqual(figures.transactions, { ...newFigures().transactions, [outcome]: Number(isRefusal) });
    assert.equal(outcomeOfTransaction(new Error('', { cause: error }), false) === undefined, isRefusal);
  }
  assert.equal(outcomeOfTransaction(new Error(), true), 'stale');
});

test('a histogram has the bounds of the library, and its unit', async () => {
  const figures = newFigures();
  for (const seconds of [0.000128, 0.000129, 1020, 3600]) observe(figures.waits, seconds);
  const metrics = await scrape(figures);
  const bounds = ['0.000128', '0.000256', '536.870912', '1073.741824', '+Inf'];
  const counts = bounds.map((le) => metrics.value('holdfast_client_wait_seconds_bucket', { le }));
  assert.deepEqual(counts, [1, 2, 2, 3, 4]);
  assert.equal(metrics.value('holdfast_client_wait_seconds_sum').toFixed(6), '4620.000257');
  assert.match(String(metrics), /histogram\n# UNIT holdfast_client_wait_seconds seconds\n/);
  assert.match(String(metrics), /# TYPE holdfast_client_held gauge\nholdfast_client_held 0\n/);
});

test('waits and holds are counted in seconds', () => {
  const figures = newFigures();
  const meter = new Meter(figures);
  const wait = meter.beginAcquire(['timed']);
  meter.endAcquire({ ...wait, began: wait.began - 5000 }, 'acquired');
  meter.countRelease(wait.began - 5000);
  const series = figures.prefixes.get('timed');
  for (const { seconds } of [figures.waits, figures.holds, series]) {
    assert.ok(seconds >= 5 && seconds < 5 + PATIENCE / 1000, `got ${seconds} s`);
  }
  assert.deepEqual([series.waiting, series.waits], [0, 1]);
});

// This test uses up the series of the process, so it is the last one.
test('a late prefix needs a slow wait that was granted or busy', () => {
  const figures = newFigures();
  const meter = new Meter(figures);
  const earnsSeries = (name, outcome, ms) => {
    const wait = meter.beginAcquire([name]);
    meter.endAcquire({ ...wait, began: performance.now() - ms }, outcome);
    return figures.prefixes.has(name);
  };
  for (let number = 0; number < 20; number++) earnsSeries(`early${number}`, 'acquired', 0);
  assert.equal(earnsSeries('quick', 'acquired', -PATIENCE), false);
  const outcomes = ['acquired', 'busy', 'cancelled', 'failed'];
  const earned = outcomes.filter((outcome) => earnsSeries(outcome, outcome, 1000));
  assert.deepEqual(earned, ['acquired', 'busy']);
});
