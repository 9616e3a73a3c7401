// SPDX-License-Identifier: MIT
// Lets a test play the agent, for the replies and delays that a real one gives only by chance.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { open } from 'holdfast-locks';
import { AGENT, fileOf, PATIENCE, until } from './support.mjs';

/** The times of a script are hours, so that the client pings only if a test gives it a shorter one. */
export const HOUR = 3_600_000;
export const GRANT = { valid: 10 * HOUR, margin: HOUR, fence: '1', stamps: [] };

/** It passes the lines between the client and the test, and exits with the code that the test sends last. */
const RELAY = fileOf(`
  const test = require('node:net').connect(process.argv[2], '127.0.0.1');
  process.stdin.pipe(test, { end: false });
  require('node:readline').createInterface({ input: test })
    .on('line', (line) => (line.startsWith('{') ? console.log(line) : process.exit(Number(line))))
    .on('close', () => process.exit(1));`);

class Script {
  #requests = [];
  #socket;

  attach(socket) {
    this.#socket = socket.on('error', () => {}).unref();
    const lines = createInterface({ input: socket }).on('error', () => {}); // an agent may exit with unread input
    lines.on('line', (line) => this.#requests.push(JSON.parse(line)));
  }

  /** A new agent pings by itself if the machine is slow, so this answers the pings that the test does not expect. */
  async next(op) {
    await until(() => this.#requests.length > 0);
    const request = this.#requests.shift();
    if (request.op === 'ping' && op !== 'ping') {
      this.reply(request);
      return this.next(op);
    }
    assert.equal(request.op, op);
    return request;
  }

  say(message) {
    this.#socket.write(`${JSON.stringify(message)}\n`);
  }

  exit(code) {
    this.say(code);
  }

  reply({ id }, members) {
    this.say({ id, status: 'HF_OK', text: 'scripted', ...members });
  }

  async answer(op, members) {
    const request = await this.next(op);
    this.reply(request, members);
    return request;
  }

  greet(members) {
    return this.answer('hello', { features: ['request_sha256'], watchdog: 10 * HOUR, ...members });
  }

  /** Fails if the client has sent a further request. It resolves when the client has taken all replies so far. */
  async sync() {
    await Promise.all([this.store.holders('sync'), this.answer('holders', { holders: [] })]);
  }

  async grant(members, options) {
    const [grant, { id }] = await Promise.all([
      this.store.lock('a', options),
      this.answer('mutex', { ...GRANT, ...members }),
    ]);
    return { grant, id };
  }
}

/** Gives a script whose store is lazy, and has no agent yet. */
export async function newScript(t) {
  const script = new Script();
  const server = createServer((socket) => script.attach(socket)).listen(0, '127.0.0.1');
  await once(server, 'listening', { signal: AbortSignal.timeout(PATIENCE) });
  process.env.HOLDFAST_AGENT = `node ${RELAY} ${server.address().port}`;
  script.store = await open('memory:', { lazy: true });
  t.mock.method(process, 'emitWarning', () => {});
  const deadline = setTimeout(() => script.store.close(), 2 * PATIENCE); // it ends each wait of the test
  t.after(() => {
    clearTimeout(deadline);
    script.store.close();
    script.exit(0);
    server.close();
    process.env.HOLDFAST_AGENT = AGENT;
  });
  return script;
}

export async function connectedScript(t, hello) {
  const script = await newScript(t);
  await Promise.all([
    script.store.holders('a'),
    script.greet(hello).then(() => script.answer('holders', { holders: [] })),
  ]);
  return script;
}
