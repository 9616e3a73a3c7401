// SPDX-License-Identifier: MIT
/** PGlite's clock counts milliseconds, so a whole transaction can have a single time. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { PGlite } from '@electric-sql/pglite';
import { drizzle } from 'drizzle-orm/pglite';
import { adapt, installGuards, transaction, type Begin } from 'holdfast-locks';
import { never, newName, refused, store } from './bank.mjs';

const pglite = new PGlite();
const db = drizzle(pglite);
await installGuards(db);
after(() => pglite.close());

const begins: Record<string, Begin<object>> = {
  Drizzle: (fn) => db.transaction(fn),
  adapted: (fn) => pglite.transaction((tx) => fn(adapt(tx, 'postgresql', (sql) => tx.exec(sql)))),
};

for (const [name, begin] of Object.entries(begins)) {
  test(`${name}: no quick transaction is taken for autocommit`, async (t) => {
    // With a coarser clock still, the transactions of a slow machine fit into one tick too.
    const { now } = Date;
    Date.now = () => Math.floor(now() / 20) * 20;
    t.after(() => (Date.now = now));
    for (let round = 0; round < 500; round++) {
      const key = newName();
      assert.equal(await transaction(begin, () => round, { key }), round);
      assert.equal(await store.transaction(name, begin, never, { key }), round);
    }
  });
}

test('autocommit is still refused', async () => {
  const pool = adapt({}, 'postgresql', (sql) => pglite.exec(sql));
  await refused(store.transaction(newName(), (fn) => Promise.resolve(pool).then(fn), never), 'HF_ETRANSACTION');
});
