// SPDX-License-Identifier: MIT
// The client's side of the protocol's rules, against an agent that the test plays.
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectedScript, GRANT, HOUR, newScript } from './script.mjs';
import { PATIENCE, until } from './support.mjs';

const LOST = { status: 'HF_LOST' };
const LATE = { ...GRANT, valid: 4 * HOUR };
const STATS = { renewed: 1, attempts: 2, releases: 3, renewals: 4, errors: 5, notifications: 6, unrecorded: 7 };

function assertAbout(got, expected) {
  assert.ok(got <= expected && got > expected - PATIENCE, `got ${got}, and not just under ${expected}`);
}

/** Gives a function that reads one sample. A scrape waits only briefly, so this repeats it if the answer was late. */
async function scrape(script, stats = STATS) {
  const [metrics] = await Promise.all([script.store.metrics(), script.answer('stats', stats)]);
  const read = (name, labels) => metrics.value(`holdfast_client_${name}`, labels);
  if (read('agents_down') === 0) return read;
  await script.sync();
  return scrape(script, stats);
}

test('a late grant gets a new promise, or reaches no caller', async (t) => {
  const script = await connectedScript(t);
  const confirmed = script.store.lock('a');
  const { id } = await script.answer('mutex', LATE);
  await script.answer('ping', { grants: [[id, 9 * HOUR]] });
  assertAbout((await confirmed).left, 9 * HOUR);

  const refused = assert.rejects(script.store.lock('b', { wait: 0 }), { code: 'HF_LOST' });
  const ended = await script.answer('mutex', LATE);
  await script.answer('ping', { grants: [[id, 9 * HOUR]] });
  assert.equal((await script.answer('release')).of, ended.id);
  await refused;
  const read = await scrape(script);
  assert.deepEqual([read('held'), read('lost_total'), read('released_total')], [1, 0, 0]);
});

test('a wait that is asked again keeps its end and its period', async (t) => {
  const script = await newScript(t);
  const done = script.store.once('a', () => {}, { wait: HOUR, every: 'day' });
  await sleep(30);
  await script.greet();
  const first = await script.next('once');
  await sleep(30);
  script.reply(first, LOST);
  const again = await script.answer('once', GRANT);
  assertAbout(first.wait, HOUR - 20);
  assertAbout(again.wait, first.wait - 20);
  assertAbout(-again.age, -40);
  assert.equal((await script.answer('release')).wait, 30_000);
  await done;
});

test('a request has neither an endless wait, nor an age without a period', async (t) => {
  const script = await connectedScript(t);
  const done = script.store.once('a', () => {}, { wait: Infinity, keep: 1 });
  const request = await script.answer('once', GRANT);
  assert.deepEqual(request, { id: request.id, op: 'once', names: ['a'], keep: 1 });
  await script.answer('release');
  await done;
});

test('a wait outlives one agent, but neither a second one nor another failure', async (t) => {
  const script = await connectedScript(t);
  const failed = assert.rejects(script.store.lock('a'), { code: 'HF_EREFUSED' });
  await script.answer('mutex', { status: 'HF_EREFUSED' });
  await script.sync();
  await failed;

  const died = assert.rejects(script.store.lock('a'), { code: 'HF_EAGENT' });
  await script.next('mutex');
  script.exit(1);
  await script.greet();
  await script.next('mutex');
  script.exit(1);
  await died;
});

test('a signal withdraws its wait, whose grant is not held if it crosses the withdrawal', async (t) => {
  const [script, controller] = [await connectedScript(t), new AbortController()];
  const withdrawn = assert.rejects(script.store.lock('a', { signal: controller.signal }), { name: 'AbortError' });
  const wait = await script.next('mutex');
  controller.abort();
  script.reply(wait, GRANT);
  assert.equal((await script.answer('release')).of, wait.id);
  await withdrawn;
  assert.deepEqual(getEventListeners(controller.signal, 'abort'), []);
  await assert.rejects(script.store.lock('a', { signal: {} }), { code: 'HF_EINVALID' });
  const closed = script.store.shutdown({ timeout: PATIENCE });
  await script.answer('stats', STATS);
  script.exit(0);
  await closed;
});

test('a signal still reaches one call after another has ended', async (t) => {
  const [script, controller] = [await connectedScript(t), new AbortController()];
  const options = { signal: controller.signal };
  const [first, second] = [await script.grant({}, options), await script.grant({}, options)];
  await Promise.all([first.grant.release(), script.answer('release')]);
  controller.abort('stop');
  assert.equal(second.grant.signal.reason, 'stop');
  assertAbout(second.grant.left, 10 * HOUR);
});

test('only a failure of the store becomes the cause of a timeout', async (t) => {
  const script = await connectedScript(t);
  for (const status of ['HF_OK', 'HF_BUSY']) {
    const controller = new AbortController();
    const reason = new DOMException('late', 'TimeoutError');
    const ended = script.store.lock('a', { signal: controller.signal }).catch((error) => error);
    await script.next('mutex');
    controller.abort(reason);
    await script.answer('cause', { status });
    await script.answer('release');
    assert.equal(await ended, reason);
  }
});

test('each sign of a loss ends the grant, and counts once', async (t) => {
  const script = await connectedScript(t);
  const extend = (grant, reply) =>
    Promise.all([assert.rejects(grant.extend(1), { code: 'HF_LOST' }), script.answer('extend', reply)]);
  const signs = [
    ({ id }) => script.say({ lost: id }),
    ({ grant }) => extend(grant, LOST),
    ({ grant }) => extend(grant, { ...GRANT, valid: 1 }),
  ];
  for (const give of signs) {
    const held = await script.grant();
    const { signal } = held.grant;
    await give(held);
    await script.sync();
    assert.deepEqual([signal.reason?.code, held.grant.left], ['HF_LOST', 0]);
    await Promise.all([assert.rejects(held.grant.release(), { code: 'HF_LOST' }), script.answer('release')]);
  }
  const read = await scrape(script);
  assert.deepEqual([read('held'), read('lost_total'), read('released_total')], [0, 3, 3]);
});

test('a failure of the store costs neither a lease nor a release', async (t) => {
  const script = await connectedScript(t);
  const { grant } = await script.grant();
  const outage = { status: 'HF_EUNREACHABLE' };
  await Promise.all([assert.rejects(grant.extend(1), { code: outage.status }), script.answer('extend', outage)]);
  assertAbout(grant.left, 10 * HOUR);
  await Promise.all([grant[Symbol.asyncDispose](), script.answer('release', outage)]);
  assert.equal(grant.signal.reason.code, 'HF_RELEASED');
  assert.equal((await scrape(script))('lost_total'), 0);
});

test('an unattended grant that is not kept is released', async (t) => {
  const script = await connectedScript(t);
  const refused = assert.rejects(script.store.lock('a', { lease: HOUR, unattended: true }), { code: 'HF_EREFUSED' });
  await script.answer('mutex', GRANT);
  await script.answer('keep', { status: 'HF_EREFUSED' });
  await script.answer('release');
  await refused;
});

test('an unattended grant past its promise is lost unless the store confirms the release', async (t) => {
  const script = await connectedScript(t);
  const locked = script.store.lock('a', { lease: HOUR, unattended: true });
  await script.answer('mutex', GRANT);
  await script.answer('keep', { ...GRANT, valid: 1 });
  const released = assert.rejects((await locked).release(), { code: 'HF_LOST' });
  await script.answer('release', { status: 'HF_EUNREACHABLE' });
  await released;
});

test('pings go on, and their replies decide how long a grant lasts', async (t) => {
  const script = await connectedScript(t);
  const { grant, id } = await script.grant({ margin: 20 });
  const { signal } = grant;
  await script.answer('ping', { grants: [[id, 5 * HOUR]] });
  const ping = await script.next('ping');
  assertAbout(grant.left, 5 * HOUR);
  script.reply(ping, { grants: [[id, 100]] });
  await until(() => signal.aborted);
});

test('a wait is pinged too', async (t) => {
  const script = await connectedScript(t, { watchdog: 200 });
  script.store.lock('a').catch(() => {});
  await script.next('mutex');
  for (let count = 0; count < 3; count++) await script.answer('ping');
});

test('a shutdown tells why the store may have missed a release', async (t) => {
  const slow = await connectedScript(t);
  await assert.rejects(slow.store.shutdown({ timeout: 0 }), { code: 'HF_EUNREACHABLE', message: /not finished/ });
  const failing = await connectedScript(t);
  const failed = failing.store.shutdown({ timeout: PATIENCE });
  await failing.next('stats');
  failing.exit(69);
  await assert.rejects(failed, { code: 'HF_EUNREACHABLE', message: /ended with a failure/ });
});

test('an agent whose pin cannot be opened is refused', async (t) => {
  const script = await newScript(t);
  const refused = assert.rejects(script.store.holders('a'), { code: 'HF_EREFUSED', message: /shares this program/ });
  await script.greet({ pin: 'no such file' });
  await refused;
});

test('a scrape has each figure of the agent', async (t) => {
  const script = await connectedScript(t);
  await scrape(script);
  const later = Object.fromEntries(Object.entries(STATS).map(([name, count]) => [name, 10 + count]));
  const read = await scrape(script, { ...later, unanswered: 1, undelivered: 2, linger: 3000, unconfirmed: 4 });
  const requests = ['attempt', 'release', 'renew'].map((operation) => read('requests_total', { operation }));
  const counters = ['renewed', 'request_errors', 'notifications', 'unrecorded'].map((name) => read(`${name}_total`));
  const gauges = ['unanswered_acquires', 'undelivered_releases', 'linger_seconds', 'unconfirmed_acquires'];
  assert.deepEqual(
    [...requests, ...counters, ...gauges.map((name) => read(name))],
    [12, 13, 14, 11, 15, 16, 17, 1, 2, 3, 4],
  );
});

test('a standby outlasts an outage, but a refusal only once it has led', async (t) => {
  const script = await connectedScript(t);
  const refused = assert.rejects(script.store.lead('a', assert.fail), { code: 'HF_EREFUSED' });
  await script.answer('mutex', { status: 'HF_EUNREACHABLE' });
  await script.answer('mutex', { status: 'HF_EREFUSED' });
  await refused;

  const led = script.store.lead('a', () => {});
  await script.answer('mutex', GRANT);
  await script.answer('release', LOST);
  await script.answer('mutex', { status: 'HF_EREFUSED' });
  await script.answer('mutex', GRANT);
  await script.answer('release');
  await led;
});
