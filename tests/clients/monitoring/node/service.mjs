// SPDX-License-Identifier: MIT
// A service whose metrics come from the manual's recipe for prom-client.
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { hasCode, open } from 'holdfast-locks';
import pg from 'pg';
import { register } from 'prom-client';
import './examples/prom-client.mjs';

const WAIT = 10_000;

const store = await open(process.env.HOLDFAST_STORE, { watchdog: 5000 });
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 30 }).on('error', console.error);

async function lock({ name, hold = 0 }) {
  try {
    return await store.withLock(name, () => sleep(Number(hold), 'ok'), { wait: WAIT });
  } catch (error) {
    if (hasCode(error, 'HF_BUSY')) return 'busy';
    return hasCode(error, 'HF_LOST') ? 'lost' : 'failed';
  }
}

async function settle({ name, key, hold = 0 }) {
  let signal;
  const work = (db, context) => {
    signal = context.signal;
    return sleep(Number(hold));
  };
  try {
    await store.transaction(name, pool, work, { key, wait: WAIT });
    return signal ? 'committed' : 'repeated';
  } catch (error) {
    if (hasCode(error, 'HF_BUSY')) return 'busy';
    return hasCode(error, 'HF_STALE') || hasCode(signal?.reason, 'HF_LOST') ? 'stale' : 'failed';
  }
}

const routes = { '/lock': lock, '/settle': settle, '/metrics': () => register.metrics() };

createServer(async (request, response) => {
  const { pathname, searchParams } = new URL(request.url, 'http://localhost');
  const body = await routes[pathname]?.(Object.fromEntries(searchParams));
  response.writeHead(body ? 200 : 404, { 'Content-Type': register.contentType }).end(body);
}).listen(Number(process.argv[2]), '127.0.0.1');
