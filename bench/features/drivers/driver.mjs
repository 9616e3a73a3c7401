// SPDX-License-Identifier: MIT
// The driver for Node, with pg, mysql2 and node-redlock. protocol.py describes what it does.
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { lockIn, open, transaction } from 'holdfast-locks';
import mysql from 'mysql2/promise';
import pg from 'pg';

const require = createRequire(import.meta.url); // unlike import, it searches NODE_PATH
const Redis = require('ioredis');
const Redlock = require('redlock');

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const now = process.hrtime.bigint;
let store, redis, redlock, db;
let serial = 0;

const names = ({ name, size }) => Array.from({ length: size }, (_, number) => `${name}:${number}`);

async function use(acquire, { work }) {
  const grant = await acquire;
  const result = await work();
  await grant.release();
  return result;
}

// Returns 1 if `once` has called the work.
async function doOnce({ size }, once, statement) {
  let ran = 0;
  const result = await once(async (tx) => {
    if (statement) await tx.query(statement);
    ran++;
    return 'x'.repeat(size);
  });
  if (result.length !== size) throw new Error('the result is wrong');
  return ran;
}

const operations = {
  mutex: (call) => use(store.lock(call.name), call),
  fair: (call) => use(store.lock(call.name, { fair: true }), call),
  reader: (call) => use(store.readLock(call.name), call),
  writer: (call) => use(store.writeLock(call.name), call),
  semaphore: (call) => use(store.semaphore(call.name, 5), call),
  set: (call) => use(store.lock(names(call)), call),
  once: (call) => doOnce(call, (work) => store.once(call.name, work, { keep: 3_600_000 })),
  period: (call) => doOnce(call, (work) => store.once(call.name, work, { every: '0 3 * * *', zone: 'UTC' })),
  key: (call) => doOnce(call, (work) => transaction(db, work, { key: call.name }), call.sql),
  guard: (call) => store.transaction(names(call), db, (tx) => tx.query(call.sql).then(call.work)),
  holders: async (call) => (await store.holders(call.name)).length,

  async 'lock-in'(call) {
    await db.query('BEGIN');
    await lockIn(db, names(call), () => db.query(call.sql));
    await db.query('COMMIT');
    return 1;
  },

  async 'share-in'(call) {
    await db.query('BEGIN');
    await lockIn(db, [], () => db.query(call.sql), { shared: names(call) });
    await db.query('COMMIT');
    return 1;
  },

  async 'peer-mutex'({ name, work }) {
    const lock = await redlock.lock(name, 30_000);
    const result = await work();
    await lock.unlock();
    return result;
  },

  async sql(call) {
    let total = 0;
    for (const statement of call.sql.split(';')) {
      const reply = await db.query(statement);
      const [row] = reply.rows ?? (Array.isArray(reply[0]) ? reply[0] : []);
      if (row) total += Number(Object.values(row)[0]);
    }
    return total;
  },
};

const commands = {
  async open(storeUrl, databaseUrl) {
    store = await open(storeUrl);
    redis = storeUrl.startsWith('redis:') ? new Redis(storeUrl) : undefined;
    redlock = redis && new Redlock([redis]);
    db = databaseUrl.startsWith('mysql:') ? await mysql.createConnection(databaseUrl) : undefined;
    if (databaseUrl.startsWith('postgresql:')) await (db = new pg.Client(databaseUrl)).connect();
  },

  async close() {
    await Promise.all([store.shutdown(), redis?.quit(), db?.end()]);
  },

  hold(operation, name) {
    async function work() {
      console.log(`ok ${now()}`);
      await lines.next();
      return now();
    }
    return operations[operation]({ name, work });
  },

  async run(operation, name, size, callers, ms, ...words) {
    const call = { name, size: Number(size), sql: words.join(' '), work: () => 1 };
    const began = now();
    const end = began + BigInt(ms) * 1_000_000n;
    let calls = 0;
    let yields = 0;
    async function repeat() {
      do {
        const own = await operations[operation](name.endsWith('+') ? { ...call, name: name + ++serial } : call);
        yields += own;
        calls++;
      } while (now() < end);
    }
    await Promise.all(Array.from({ length: Number(callers) }, repeat));
    return `${calls} ${yields} ${now() - began}`;
  },
};

try {
  for await (const line of lines) {
    const [command, ...words] = line.split(' ');
    console.log(`ok ${(await commands[command](...words)) ?? ''}`);
  }
} catch (error) {
  console.log(`failed ${error}`);
  throw error;
}
process.exit(0);
