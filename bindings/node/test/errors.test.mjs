// SPDX-License-Identifier: MIT
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { ErrorCode, hasCode, open } from 'holdfast-locks';
import { AGENT, agentOf, newStoreUrl, notOnWindows, openThrough } from './support.mjs';

test('a normal release is no loss', async () => {
  const store = await open('memory:');
  const early = await store.withLock('a', ({ signal }) => signal);
  const late = (await store.withLock('a', (grant) => grant)).signal;
  for (const { reason } of [early, late]) assert.ok(hasCode(reason, ErrorCode.RELEASED));
});

test('each code in the source has a constant', () => {
  const source = new URL('../src/', import.meta.url);
  const files = readdirSync(source, { recursive: true }).filter((name) => name.endsWith('.ts'));
  const codes = files.flatMap((name) => readFileSync(new URL(name, source), 'utf8').match(/(?<=')HF_\w+(?=')/g) ?? []);
  const missing = new Set(codes.filter((code) => !Object.values(ErrorCode).includes(code)));
  assert.deepEqual(missing, new Set(['HF_OK', 'HF_DONE', 'HF_E']));
});

test('a timeout at a busy lock rejects with the reason of its signal', async () => {
  const store = await open('memory:');
  await store.lock('a');
  const signal = AbortSignal.timeout(500);
  await assert.rejects(store.lock('a', { signal }), (error) => error === signal.reason);
});

function hasNoPassword(error) {
  assert.doesNotMatch(inspect(error, { showHidden: true, depth: null }) + JSON.stringify(error), /s3cret/);
  return true;
}

test('an error of open() shows no password', async () => {
  const urls = ['rediss://u:s3cret@127.0.0.1:port', 'nothing://u:s3cret@127.0.0.1', 'memory:?password=s3cret&x=1'];
  for (const url of urls) await assert.rejects(open(url), hasNoPassword);
});

test('the output of a wrong agent shows no password', notOnWindows('Windows has no sh'), async () => {
  await assert.rejects(openThrough('read line; echo s3cret', 'rediss://u:s3cret@127.0.0.1:port'), hasNoPassword);
});

test('an agent that cannot be started is an error with a remedy', async (t) => {
  t.after(() => (process.env.HOLDFAST_AGENT = AGENT));
  // Node emits the first failure as an event. It throws the second, of a path below a file.
  for (const agent of ['no-such-holdfast', 'package.json/holdfast']) {
    process.env.HOLDFAST_AGENT = agent;
    await assert.rejects(open('memory:'), { code: 'HF_EAGENT', message: /on the PATH.*HOLDFAST_AGENT/ });
  }
});

async function assertIsLocal(url) {
  await assert.rejects(open(url, { shared: true }), { code: 'HF_EUNSUPPORTED', message: /no other machine/ });
  const store = await open(url, { shared: false });
  assert.deepEqual([store.url, store.shared], [url, false]);
}

test('a store in memory is refused if a shared one is demanded', async () => {
  await assertIsLocal('memory:');
  await assert.rejects(open('memory:', { shared: 'yes' }), { code: 'HF_EINVALID' });
});

test('a file is refused if a shared store is demanded', notOnWindows('Windows has no SQLite store'), async () => {
  await assertIsLocal(newStoreUrl());
});

test('an agent that is too old is refused at the hello', notOnWindows('Windows has no sh'), async (t) => {
  const tooOld = { code: 'HF_EAGENT', message: /agent sh is too old; install the agent of this client's release/ };
  for (const edit of ['s/"features":/"unknown":/', 's/"request_sha256"/"unknown"/']) {
    await assert.rejects(openThrough(`'${AGENT}' serve | sed -u '${edit}'`, 'memory:'), tooOld);
  }
  t.after(() => (process.env.HOLDFAST_AGENT = AGENT));
  process.env.HOLDFAST_AGENT = agentOf(`'${AGENT}' serve | sed -u 's/"request_sha256"/"unknown"/'`);
  const store = await open('memory:', { lazy: true });
  await assert.rejects(store.lock('a', { wait: Infinity }), tooOld);
  await assert.rejects(store.lead('a', assert.fail), tooOld);
});
