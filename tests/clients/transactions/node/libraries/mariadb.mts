// SPDX-License-Identifier: MIT
import { createPool, type Pool, type PoolConnection } from 'mariadb';
import type { Library, Target } from '../library.mjs';
import { transactByHand } from '../manual.mjs';
import { mariadbSettings } from '../settings.mjs';

async function read(db: Pool | PoolConnection, id: string): Promise<number> {
  const rows = await db.query('SELECT balance FROM account WHERE id = ?', [id]);
  return rows[0].balance;
}

export function connect(target: Target): Library<PoolConnection> {
  const pool = createPool(mariadbSettings(target));
  return {
    database: pool,
    begin: pool,
    beginInside: (db) => db,
    async transact(body) {
      const db = await pool.getConnection();
      return transactByHand((sql) => db.query(sql), () => db.release(), () => body(db));
    },
    peek: (id) => read(pool, id),
    read,
    write: (db, id, balance) => db.query('UPDATE account SET balance = ? WHERE id = ?', [balance, id]),
    sql: (db, text) => db.query(text),
    close: () => pool.end(),
  };
}
