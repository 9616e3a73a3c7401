// SPDX-License-Identifier: MIT
import { eq, sql } from 'drizzle-orm';
import { integer, pgTable, varchar, type PgDatabase, type PgQueryResultHKT } from 'drizzle-orm/pg-core';
import type { Library } from '../library.mjs';

type Database = PgDatabase<PgQueryResultHKT>;

const account = pgTable('account', { id: varchar({ length: 64 }).primaryKey(), balance: integer().notNull() });

async function read(db: Database, id: string): Promise<number> {
  const [row] = await db.select().from(account).where(eq(account.id, id));
  return row.balance;
}

export function libraryOf(db: Database, close: () => Promise<void>): Library<Database> {
  return {
    database: db,
    begin: (fn) => db.transaction(fn),
    beginInside: (tx) => (fn) => tx.transaction(fn),
    transact: (body) => db.transaction(body),
    peek: (id) => read(db, id),
    read,
    write: (tx, id, balance) => tx.update(account).set({ balance }).where(eq(account.id, id)),
    sql: (tx, text) => tx.execute(sql.raw(text)),
    close,
  };
}
