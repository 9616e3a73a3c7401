// SPDX-License-Identifier: MIT
// A service that leads, has callers that wait, and does jobs once. It shuts down cleanly at SIGTERM, also as process 1.
//
//   worker service STORE_URL PREFIX LOG
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { open, type Grant } from 'holdfast-locks';

const [url, prefix, log] = process.argv.slice(3);

const stopping = new AbortController();
const interrupt = stopping.signal;
process.on('SIGTERM', () => stopping.abort());

const store = await open(url);

async function lead({ signal }: Grant): Promise<void> {
  console.log('ready');
  for (;;) await sleep(1000, undefined, { signal });
}

async function waitForBusyName(): Promise<void> {
  await store.withLock(`${prefix}-busy`, () => {}, { signal: interrupt });
}

async function doJob(number: number, { signal }: Grant): Promise<void> {
  appendFileSync(log, `begin ${number}\n`);
  for (let step = 0; step < 10; step++) {
    await sleep(3);
    if (signal.aborted) return;
  }
  appendFileSync(log, `end ${number}\n`);
}

async function doJobs(): Promise<void> {
  for (let number = 1; ; number++) {
    const options = { keep: 3_600_000, signal: interrupt };
    await store.once(`${prefix}-job-${number}`, (grant) => doJob(number, grant), options);
  }
}

function ignoreShutdown(error: unknown): void {
  if (error !== interrupt.reason) throw error;
}

const tasks = [
  waitForBusyName(),
  waitForBusyName(),
  waitForBusyName(),
  doJobs(),
  store.lead(`${prefix}-leader`, lead, { signal: interrupt }),
];
try {
  await Promise.all(tasks.map((task) => task.catch(ignoreShutdown)));
} finally {
  stopping.abort();
  await store.shutdown();
}
