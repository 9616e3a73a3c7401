// SPDX-License-Identifier: MIT
// tests/clients/transactions/node has the tests of the transactions' outcomes.
import assert from 'node:assert/strict';
import { subscribe } from 'node:diagnostics_channel';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { metrics, open } from 'holdfast-locks';
import { AggregatorRegistry, openMetricsContentType, register } from 'prom-client';
import { labelOf } from '../dist/metrics/prefix.js';
import { warnSparingly } from '../dist/warning.js';
import '../examples/prom-client.mjs';
import { AGENT, block, newStoreUrl, notOnWindows, run, until, untilAborted } from './support.mjs';
import { readVectors } from './vectors.mjs';

const withSignals = notOnWindows('Windows has no signals');
const ofProcess = { metrics };

let lastChild;
subscribe('child_process', (started) => (lastChild = started.process));

async function openFor(t, url = 'memory:', options = {}) {
  const store = await open(url, options);
  t.after(() => store.close());
  return store;
}

function warningsOf(t) {
  const lines = [];
  t.mock.method(process, 'emitWarning', (line) => lines.push(line));
  return lines;
}

const read = async (source, name, labels) => (await source.metrics()).value(`holdfast_client_${name}`, labels);
const attemptsOf = (source) => read(source, 'requests_total', { operation: 'attempt' });

async function expectLines(source, ...expected) {
  const text = String(await source.metrics());
  for (const line of expected) assert.ok(text.includes(`\nholdfast_client_${line}\n`), `no ${line} in\n${text}`);
}

test('callers count while they wait, and then by their outcome', async (t) => {
  const store = await openFor(t);
  const grant = await store.lock(['stock:1', 'stock:2', 'cart/1']);
  const crowd = Array.from({ length: 40 }, () => store.withLock('stock:1', () => {}));
  await expectLines(store, 'held 1', 'waiting 40', 'prefix_waiting{prefix="stock"} 40');
  await store.tryLock('cart/1');
  await assert.rejects(store.lock('cart/1', { signal: AbortSignal.timeout(1) }), { name: 'TimeoutError' });
  await assert.rejects(store.lock('a', { lease: 1 }), { code: 'HF_EINVALID' });
  await Promise.all([grant.release(), grant.release(), ...crowd]);
  await expectLines(
    store,
    'held 0',
    'waiting 0',
    'released_total 41',
    'lost_total 0',
    'wait_seconds_count 41',
    'hold_seconds_bucket{le="1073.741824"} 41',
    'acquires_total{outcome="acquired"} 41',
    'acquires_total{outcome="busy"} 1',
    'acquires_total{outcome="cancelled"} 1',
    'acquires_total{outcome="failed"} 1',
    'prefix_waiting{prefix="stock"} 0',
    'prefix_waits_total{prefix="stock"} 41',
    'prefix_waits_total{prefix="cart"} 3',
  );
  assert.match(String(await store.metrics()), /\n# EOF\n$/);
});

test('the answer of a mark is no acquire', async (t) => {
  const store = await openFor(t);
  const pay = (request) => store.once('order', () => {}, { keep: 60_000, request });
  await Promise.all([pay('a'), pay('a')]);
  await assert.rejects(pay('b'), { code: 'HF_MISMATCH' });
  await expectLines(store, 'acquires_total{outcome="acquired"} 1', 'acquires_total{outcome="failed"} 0');
});

test('the process keeps the counts of a closed store, for each copy of the package', async (t) => {
  const warnings = warningsOf(t);
  const before = await attemptsOf(ofProcess);
  const store = await open('memory:', { watchdog: 5000 });
  await store.lock('closed');
  store.close();
  await until(async () => (await attemptsOf(store)) === 1);
  const require = createRequire(import.meta.url);
  for (const file of Object.keys(require.cache)) delete require.cache[file];
  const copy = require('holdfast-locks');
  assert.notEqual(copy.metrics, metrics);
  assert.equal(await attemptsOf(copy), before + 1);
  await expectLines(copy, 'prefix_waits_total{prefix="closed"} 1', 'held 0', 'lost_total 0', 'agents_down 0');
  assert.deepEqual(warnings, []);
});

test('the counters outlast a killed agent, and the log tells of it', withSignals, async (t) => {
  const warnings = warningsOf(t);
  const store = await openFor(t);
  await store.withLock('order', () => {});
  assert.equal(await attemptsOf(store), 1);
  lastChild.kill('SIGKILL');
  await until(() => warnings.length > 0);
  await expectLines(store, 'agents_down 1', 'agent_restarts_total 0');
  await store.withLock('order', () => {});
  await expectLines(store, 'agents_down 0', 'agent_restarts_total 1', 'requests_total{operation="attempt"} 2');
  assert.match(warnings.join('\n'), /^the agent has died \(killed by SIGKILL\).*\nthe agent is back.*$/);

  lastChild.kill('SIGKILL');
  await store.withLock('order', () => {});
  await until(() => warnings.length === 4);
  await expectLines(store, 'acquires_total{outcome="acquired"} 3', 'acquires_total{outcome="failed"} 0');
});

test('a stopped agent gets only one request, and counts as down', withSignals, async (t) => {
  const store = await openFor(t);
  const agent = lastChild;
  t.after(() => agent.kill('SIGCONT'));
  await store.withLock('order', () => {});
  await store.metrics();
  agent.kill('SIGSTOP');
  await until(() => read(store, 'agents_down'));
  const sent = agent.stdin.bytesWritten;
  for (let scrape = 0; scrape < 20; scrape++) assert.equal(await attemptsOf(store), 1);
  assert.equal(agent.stdin.bytesWritten, sent);
  agent.kill('SIGCONT');
  await until(async () => (await read(store, 'agents_down')) === 0);
});

test('scrapes of a stopped agent let the program exit', withSignals, async () => {
  const program = `
    const { metrics, open } = require('holdfast-locks');
    let agent;
    diagnostics_channel.subscribe('child_process', (started) => (agent = started.process));
    process.on('exit', () => agent.kill('SIGKILL'));
    open('memory:').then(async () => {
      agent.kill('SIGSTOP');
      setInterval(metrics, 10).unref();
      console.log(String(await metrics()));
    });`;
  assert.match(await run(process.execPath, ['-e', program]), /# EOF/);
});

test('the end of a lease or of maxHold counts once as a loss, and is silent', async (t) => {
  const warnings = warningsOf(t);
  const store = await openFor(t);
  const grants = [await store.lock('order:1', { maxHold: 500 }), await store.lock('order:2', { lease: 500 })];
  for (const grant of grants) {
    await untilAborted(grant.signal);
    await assert.rejects(grant.release(), { code: 'HF_LOST' });
  }
  await expectLines(store, 'lost_total 2', 'held 0');
  assert.deepEqual(warnings, []);
});

test('a fixed lease runs out in silence even if its grant came late', async (t) => {
  const warnings = warningsOf(t);
  const store = await openFor(t);
  const late = store.lock('order', { lease: 1000 });
  await Promise.resolve(); // the request leaves
  block(600);
  await untilAborted((await late).signal);
  assert.deepEqual(warnings, []);
});

test('a loss that only the release finds is reported too', notOnWindows('the command has no break'), async (t) => {
  const warnings = warningsOf(t);
  const url = newStoreUrl();
  const store = await openFor(t, url);
  const grant = await store.lock('order:\n\x9b', { lease: 600_000, maxHold: 900_000 });
  await run(AGENT, ['break', '--yes', '--store', url, 'order:\n\x9b']);
  await assert.rejects(grant.release(), { code: 'HF_LOST' });
  await expectLines(store, 'lost_total 1', 'held 0');
  assert.match(warnings.join('\n'), /^the lock \["order:\\n\\u009b"\] was lost.*$/);
});

test("a leader's loss is one line", async (t) => {
  const warnings = warningsOf(t);
  const store = await openFor(t, 'memory:', { watchdog: 1000 });
  await store.lead('mailer', () => warnings.length > 0 || block(1000));
  assert.match(warnings.join('\n'), /^a leader stands by again .*"mailer"]$/);
});

test('a kind of warning has ten lines a minute', (t) => {
  const warnings = warningsOf(t);
  for (let second = 0; second <= 61; second++) warnSparingly('flood', 'line', 1000 * second);
  assert.deepEqual(warnings, [...Array(10).fill('line'), 'line (similar warnings left out: 50)', 'line']);
});

test('the recipe gives prom-client each sample, in both formats and in a cluster', async (t) => {
  const store = await openFor(t);
  await store.withLock('a"\\:1', () => {});
  await expectLines(store, String.raw`prefix_waits_total{prefix="a\"\\x5c"} 1`);
  const samplesOf = async (text) => String(await text).match(/^\w.*/gm);
  const expected = await samplesOf(metrics());
  assert.deepEqual(await samplesOf(register.metrics()), expected);
  assert.match(await register.metrics(), /^# TYPE holdfast_client_lost_total counter$/m);
  const cluster = AggregatorRegistry.aggregate([await register.getMetricsAsJSON()]);
  assert.deepEqual(await samplesOf(cluster.metrics()), expected);
  register.setContentType(openMetricsContentType);
  assert.deepEqual(await samplesOf(register.metrics()), expected);
});

test('a name has the same label as in the other languages', () => {
  for (const { name, label } of readVectors('prefixes.json')) assert.equal(labelOf(name), label);
});

// This test uses up the series of the process, so it is the last one.
test('many names make few series, and a slow one still shows', async (t) => {
  const store = await openFor(t);
  const seriesCount = async () => String(await metrics()).match(/^holdfast_client_prefix_waiting/gm).length;
  const names = Array.from({ length: 200 }, (_, number) => `name${number}`);
  const grant = await store.lock(names);
  assert.equal(await seriesCount(), 21);
  await Promise.all([
    store.tryLock('name199', { wait: 1100 }),
    assert.rejects(store.lock('name198', { signal: AbortSignal.timeout(1100) })),
  ]);
  await expectLines(store, 'prefix_waits_total{prefix="name199"} 1', 'prefix_waiting{prefix="(other)"} 0');
  assert.equal(await seriesCount(), 22);
  await store.tryLock(names, { wait: 1100 });
  assert.equal(await seriesCount(), 41);
  await grant.release();
});
