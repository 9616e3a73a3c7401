// SPDX-License-Identifier: MIT
// A service in which one instance leads. It shuts down cleanly at SIGTERM, also as process 1 of a container.
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'holdfast-locks';

async function sendMail({ signal }) {
  while (true) {
    signal.throwIfAborted();
    console.log('sending the queued mail');
    await sleep(1000, undefined, { signal });
  }
}

const stopping = new AbortController();
process.on('SIGTERM', () => stopping.abort());
process.on('SIGINT', () => stopping.abort());

const store = await open();

try {
  await store.lead('mailer', sendMail, { signal: stopping.signal });
} finally {
  await store.shutdown();
}
