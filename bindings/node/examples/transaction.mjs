// SPDX-License-Identifier: MIT
// Charges an account exactly once, under a guard and with retries. $DATABASE_URL names a PostgreSQL database that has
// the table account (id, balance).
import { installGuards, open } from 'holdfast-locks';
import pg from 'pg';

const store = await open();
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
await installGuards(pool); // once, when you deploy
await pool.query('SELECT holdfast_take_over(30)'); // lets the next holder end a dead machine's transaction

async function charge(db) {
  const { rows } = await db.query("UPDATE account SET balance = balance - 10 WHERE id = '7' RETURNING balance");
  return { balance: rows[0].balance };
}

const receipt = await store.transaction('account:7', pool, charge, { key: 'order:1001', wait: 3000, retries: 3 });

console.log(receipt);
await pool.end();
