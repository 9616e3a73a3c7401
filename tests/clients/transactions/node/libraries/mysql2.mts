// SPDX-License-Identifier: MIT
import { createPool, type Connection, type PoolConnection, type RowDataPacket } from 'mysql2/promise';
import type { Library, Target } from '../library.mjs';
import { transactByHand } from '../manual.mjs';
import { mysqlSettings } from '../settings.mjs';

export async function read(db: Connection, id: string): Promise<number> {
  const [rows] = await db.query<RowDataPacket[]>('SELECT balance FROM account WHERE id = ?', [id]);
  return rows[0].balance;
}

export function write(db: Connection, id: string, balance: number): Promise<unknown> {
  return db.query('UPDATE account SET balance = ? WHERE id = ?', [balance, id]);
}

export function connect(target: Target): Library<PoolConnection> {
  const pool = createPool(mysqlSettings(target));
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
    write,
    sql: (db, text) => db.query(text),
    close: () => pool.end(),
  };
}
