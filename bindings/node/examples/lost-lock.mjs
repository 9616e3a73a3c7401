// SPDX-License-Identifier: MIT
// Loses a lock in the middle of its work, because the work outlasts maxHold.
import { setTimeout as sleep } from 'node:timers/promises';
import { ErrorCode, hasCode, open } from 'holdfast-locks';

const store = await open();
const exportPage = (page) => sleep(50).then(() => console.log(`exported page ${page}`));

async function exportPages({ signal }) {
  for (let page = 1; page <= 100; page++) {
    signal.throwIfAborted();
    await exportPage(page);
  }
}

try {
  await store.withLock('export', exportPages, { maxHold: 1000 });
} catch (error) {
  if (!hasCode(error, ErrorCode.LOST)) throw error;
  console.log('the export has lost its lock');
}
