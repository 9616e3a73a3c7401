// SPDX-License-Identifier: MIT
import type { Pool, PoolClient } from 'pg';
import type { Library, Target } from '../library.mjs';
import { transactByHand } from '../manual.mjs';
import { pgPool } from '../settings.mjs';

async function read(db: Pool | PoolClient, id: string): Promise<number> {
  const { rows } = await db.query('SELECT balance FROM account WHERE id = $1', [id]);
  return rows[0].balance;
}

export async function connect(target: Target): Promise<Library<PoolClient>> {
  const pool = await pgPool(target);
  return {
    database: pool,
    begin: pool,
    beginInside: (db) => db,
    async transact(body) {
      const db = await pool.connect();
      const ignore = () => {};
      db.on('error', ignore);
      return transactByHand((sql) => db.query(sql), () => db.off('error', ignore).release(), () => body(db));
    },
    peek: (id) => read(pool, id),
    read,
    write: (db, id, balance) => db.query('UPDATE account SET balance = $1 WHERE id = $2', [balance, id]),
    sql: (db, text) => db.query(text),
    close: () => pool.end(),
  };
}
