// SPDX-License-Identifier: MIT
/**
 * The gate's tests in one process, which loads each library only once. No test starts until all are loaded, because
 * loading blocks the event loop, on a busy machine for longer than a lock waits.
 */
import { beforeEach } from 'node:test';
import { allConnected } from './bank.mjs';

const FILES = [
  'metrics', 'begin', 'commit', 'defaults', 'drivers', 'entities', 'interrupt', 'libraries', 'lock', 'mysql',
  'orms', 'refusals', 'reload', 'transaction',
];

async function load(): Promise<void> {
  for (const file of FILES) await import(`./${file}.test.mjs`);
}

const loaded = load();
beforeEach(() => loaded.then(allConnected));
await loaded;
