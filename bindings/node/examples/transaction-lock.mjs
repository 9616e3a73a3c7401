// SPDX-License-Identifier: MIT
// Makes 20 deposits at once, each in a transaction that other code begins. $DATABASE_URL names a PostgreSQL database
// that has Holdfast's schema and the table account (id, balance).
import { lockIn } from 'holdfast-locks';
import pg from 'pg';

function deposit(db, id, cents) {
  return lockIn(db, `account:${id}`, async () => {
    const { rows } = await db.query('SELECT balance FROM account WHERE id = $1', [id]);
    await db.query('UPDATE account SET balance = $1 WHERE id = $2', [rows[0].balance + cents, id]);
  });
}

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });

async function handleRequest() {
  const db = await pool.connect();
  try {
    await db.query('BEGIN');
    await deposit(db, '7', 10);
    await db.query('COMMIT');
  } catch (error) {
    await db.query('ROLLBACK');
    throw error;
  } finally {
    db.release();
  }
}

await Promise.all(Array.from({ length: 20 }, handleRequest));
await pool.end();
