// SPDX-License-Identifier: MIT
// The Node worker of the contract test. ../workers.py describes its commands.
import { appendFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { HoldfastError, onceIn, open, type Grant, type Store } from 'holdfast-locks';

if (process.argv[2] === 'service') {
  await import('./service.mjs');
  process.exit();
}

const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
let store: Store, grant: Grant, db: object, query: (sql: string) => Promise<unknown>;

async function connect(driver: string, url: string) {
  if (driver === 'mysql') {
    const connection = await (await import('mysql2/promise')).createConnection(url);
    query = async (sql) => ((await connection.query({ sql, rowsAsArray: true }))[0] as unknown[][])[0]?.[0];
    db = connection;
  } else {
    const client = new (await import('pg')).Client(url);
    await client.connect();
    query = async (text) => (await client.query({ text, rowMode: 'array' })).rows[0]?.[0];
    db = client;
  }
}

async function work(held: Grant, log: string) {
  held.signal.addEventListener('abort', () => appendFileSync(log, `ended ${Date.now()}\n`));
  for (let at = Date.now(); held.left !== 0; at = Date.now()) {
    if (held.left > 0) appendFileSync(log, `work ${at}\n`);
    await sleep(10);
  }
}

async function takeTurn(name: string, log: string) {
  await using held = await store.lock(name);
  appendFileSync(log, '(');
  await sleep(1, null, { signal: held.signal });
  appendFileSync(log, ')');
}

async function settle(order: string, point: string, held?: Grant) {
  async function step(name: string) {
    if (name === point) {
      console.log('paused');
      await input.next();
    }
    await query('BEGIN');
    await held?.guard(db);
    const value = await query(`SELECT settlement_${name}('${order}')`);
    await query('COMMIT');
    return value;
  }
  if ((await step('begin')) === 0) await step('charge');
  await step('finish');
}

const commands: Record<string, (...words: string[]) => unknown> = {
  open: async (url, watchdog) => void (store = await open(url, { watchdog: +watchdog })),
  lock: async (...names) => void (grant = await store.lock(names)),
  hold: async (name, log) => void work((grant = await store.lock(name)), log),
  left: () => Math.ceil(grant.left),
  release: () => grant.release(),
  block: (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, +ms),
  crowd: (name, callers, log) => Promise.all(Array.from({ length: +callers }, () => takeTurn(name, log))),
  once: (name, request, result) => store.once(name, () => Buffer.from(result), { keep: 3_600_000, request }),
  connect,
  begin: () => query('BEGIN'),
  commit: () => query('COMMIT'),
  rollback: () => query('ROLLBACK'),
  sql: (statement) => query(statement),
  guard: () => grant.guard(db),
  once_in: (key, request, result, ...statements) =>
    onceIn(
      db,
      key,
      async () => {
        for (const statement of statements) await query(statement);
        return Buffer.from(result);
      },
      { request, wait: 1000 },
    ),
  settle: (order, point, way) =>
    way === 'locked' ? store.withLock(`settle:${order}`, (held) => settle(order, point, held)) : settle(order, point),
};

for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) process.on(signal, () => {});
for await (const line of input) {
  const [command, ...words] = line.split('\t');
  try {
    console.log(`ok ${(await commands[command](...words)) ?? ''}`);
  } catch (error) {
    console.log(error instanceof HoldfastError ? error.code : 'other', JSON.stringify(`${error}`));
  }
}
process.exit();
