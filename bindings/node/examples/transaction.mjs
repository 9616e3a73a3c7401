// SPDX-License-Identifier: MIT
// Deposits a payment once, under a guard and with retries. $DATABASE_URL names a PostgreSQL database that has
// Holdfast's schema and the table account (id text, balance integer).
//
//   node transaction.mjs PAYMENT ACCOUNT CENTS
import { open } from 'holdfast-locks';
import pg from 'pg';

const store = await open();
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
pool.on('error', console.error); // or pg ends the process when the database closes an idle connection

function deposit(payment, id, cents) {
  async function work(db) {
    const { rows } = await db.query('SELECT balance FROM account WHERE id = $1', [id]);
    const balance = rows[0].balance + cents;
    await db.query('UPDATE account SET balance = $1 WHERE id = $2', [balance, id]);
    return { balance };
  }
  return store.transaction(`account:${id}`, pool, work, { key: `payment:${payment}`, wait: 3000 });
}

const [payment, id, cents] = process.argv.slice(2);
console.log(await deposit(payment, id, Number(cents)));
await pool.end();
