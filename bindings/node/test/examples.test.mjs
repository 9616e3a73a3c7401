// SPDX-License-Identifier: MIT
// tests/clients/test_node.py runs the examples that need a server.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { open } from 'holdfast-locks';
import { serveMetrics } from '../examples/serve-metrics.mjs';
import { newStoreUrl, notOnWindows, PATIENCE, run } from './support.mjs';

const pathOf = (name) => fileURLToPath(new URL(`../examples/${name}.mjs`, import.meta.url));
const newEnv = () => ({ ...process.env, HOLDFAST_STORE: newStoreUrl() });
const runExample = (name, env = newEnv()) => run(process.execPath, [pathOf(name)], { env });

describe('the examples', { concurrency: true, timeout: 2 * PATIENCE }, () => {
  test('first-lock', async () => {
    assert.equal(await runExample('first-lock'), 'one at a time\nwriting the report\n');
  });

  test('lost-lock', async () => {
    assert.match(await runExample('lost-lock'), /^(exported page \d+\n){0,99}the export has lost its lock\n$/);
  });

  test('synchronous-work', notOnWindows('Windows has no command sleep'), async () => {
    assert.equal(await runExample('synchronous-work'), 'backed up\n');
  });

  test('daily-job', async () => {
    const env = newEnv();
    const outputs = [await runExample('daily-job', env), await runExample('daily-job', env)];
    const days = new Set(outputs.map((output) => output.match(/3 invoices for (.*)\n$/)[1]));
    assert.equal(outputs.join('').match(/sent to/g).length, 3 * days.size);
  });

  test('daily-job starts over after SIGTERM', async () => {
    const env = newEnv();
    const stopAtFirstInvoice = "data:text/javascript,console.log = () => process.emit('SIGTERM')";
    const stopped = run(process.execPath, ['--import', stopAtFirstInvoice, pathOf('daily-job')], { env });
    await assert.rejects(stopped, /AbortError/);
    assert.equal((await runExample('daily-job', env)).match(/sent to/g).length, 3);
  });

  test('serve-metrics', async (t) => {
    const store = await open('memory:');
    t.after(() => store.close());
    await store.lock('order:1001');
    const server = createServer(serveMetrics).listen(0, '127.0.0.1');
    t.after(() => server.close());
    await once(server, 'listening');
    // Under Wine, a socket with keep-alive cannot connect, and so neither can fetch().
    const request = get(`http://127.0.0.1:${server.address().port}/metrics`, { agent: false });
    const [response] = await once(request, 'response');
    assert.match(response.headers['content-type'], /^application\/openmetrics-text/);
    assert.match(await text(response), /_held 1\n.*# EOF\n$/s);
  });

  test('service needs a named store', async () => {
    await assert.rejects(runExample('service', { ...process.env, HOLDFAST_STORE: '' }), /no store is named/);
  });
});
