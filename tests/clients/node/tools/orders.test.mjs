// SPDX-License-Identifier: MIT
// The example of docs/guide/node.md.
import { open } from 'holdfast-locks';
import { afterEach, beforeEach, expect, test } from 'vitest';

let store;
beforeEach(async () => {
  store = await open('memory:');
});
afterEach(() => store.close());

test('a busy order is skipped', async () => {
  await store.lock('order:1001');
  expect(await store.tryLock('order:1001')).toBeUndefined();
});
