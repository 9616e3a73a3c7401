// SPDX-License-Identifier: MIT
import postgres, { type Sql, type TransactionSql } from 'postgres';
import type { Library, Target } from '../library.mjs';
import { postgresJsSettings } from '../settings.mjs';

async function read(sql: Sql | TransactionSql, id: string): Promise<number> {
  const [account] = await sql`SELECT balance FROM account WHERE id = ${id}`;
  return account.balance;
}

export function libraryOf(sql: Sql): Library<TransactionSql> {
  return {
    database: sql,
    begin: (fn) => sql.begin(fn),
    beginInside: (tx) => (fn) => tx.savepoint(fn),
    transact: <T,>(body: (tx: TransactionSql) => Promise<T>) => sql.begin(body) as Promise<T>,
    peek: (id) => read(sql, id),
    read,
    write: (tx, id, balance) => tx`UPDATE account SET balance = ${balance} WHERE id = ${id}`,
    sql: (tx, text) => tx.unsafe(text),
    close: () => sql.end({ timeout: 1 }),
  };
}

export function connect(target: Target): Library<TransactionSql> {
  return libraryOf(postgres(target.url, postgresJsSettings(target)));
}
