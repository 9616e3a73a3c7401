// SPDX-License-Identifier: MIT
import { eq, sql } from 'drizzle-orm';
import { int, mysqlTable, varchar } from 'drizzle-orm/mysql-core';
import { drizzle, type MySql2Database } from 'drizzle-orm/mysql2';
import { createPool } from 'mysql2/promise';
import type { Library, Target } from '../library.mjs';
import { mysqlSettings } from '../settings.mjs';

const account = mysqlTable('account', { id: varchar({ length: 64 }).primaryKey(), balance: int().notNull() });

async function read(db: MySql2Database, id: string): Promise<number> {
  const [row] = await db.select().from(account).where(eq(account.id, id));
  return row.balance;
}

export function connect(target: Target): Library<MySql2Database> {
  const pool = createPool(mysqlSettings(target));
  const db = drizzle(pool);
  return {
    database: db,
    begin: (fn) => db.transaction(fn),
    beginInside: (tx) => (fn) => tx.transaction(fn),
    transact: (body) => db.transaction(body),
    peek: (id) => read(db, id),
    read,
    write: (tx, id, balance) => tx.update(account).set({ balance }).where(eq(account.id, id)),
    sql: (tx, text) => tx.execute(sql.raw(text)),
    close: () => pool.end(),
  };
}
