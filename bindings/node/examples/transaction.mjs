// SPDX-License-Identifier: MIT
// Charges an account exactly once, under a guard and with retries. $DATABASE_URL names a PostgreSQL database that has
// the table account (id, balance).
import { installGuards, open } from 'holdfast-locks';
import pg from 'pg';

const store = await open();
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
await installGuards(pool, { takeOver: 30_000 }); // when you deploy

async function charge(db) {
  const { rows } = await db.query("UPDATE account SET balance = balance - 10 WHERE id = '7' RETURNING balance");
  return { balance: rows[0].balance };
}

const options = { key: 'order:1001', request: '10 from account 7', keep: Infinity, wait: 3000, retries: 3 };
const receipt = await store.transaction('account:7', pool, charge, options);

console.log(receipt);
await pool.end();
