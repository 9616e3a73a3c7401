// SPDX-License-Identifier: MIT
// Sends the invoices once a day, however many machines run this program. SIGTERM stops it without a mark.
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'holdfast-locks';

const store = await open();
const sendInvoice = (customer) => sleep(10).then(() => console.log(`sent to ${customer}`));

const stopping = new AbortController();
process.on('SIGTERM', () => stopping.abort());

async function sendInvoices({ signal, period }) {
  for (const customer of [1, 2, 3]) {
    signal.throwIfAborted();
    await sendInvoice(customer);
  }
  return `3 invoices for ${period}`;
}

const options = { every: '0 3 * * *', zone: 'UTC', signal: stopping.signal };
console.log(await store.once('invoices', sendInvoices, options));
