// SPDX-License-Identifier: MIT
import { CamelCasePlugin, Kysely, MysqlDialect, PostgresDialect, sql, type Dialect, type Transaction } from 'kysely';
import type { Library, Target } from '../library.mjs';
import { mysqlSettings, pgPoolWithListeners } from '../settings.mjs';

export interface Tables {
  account: { id: string; balance: number };
}

async function dialectOf(target: Target): Promise<Dialect> {
  if (!target.isMysql) return new PostgresDialect({ pool: await pgPoolWithListeners(target) });
  const { createPool } = await import('mysql2');
  return new MysqlDialect({ pool: createPool(mysqlSettings(target)) });
}

async function read(db: Kysely<Tables>, id: string): Promise<number> {
  const account = await db.selectFrom('account').select('balance').where('id', '=', id).executeTakeFirstOrThrow();
  return account.balance;
}

export async function connect(target: Target): Promise<Library<Transaction<Tables>>> {
  return libraryOf(new Kysely<Tables>({ dialect: await dialectOf(target), plugins: [new CamelCasePlugin()] }));
}

export function libraryOf(db: Kysely<Tables>): Library<Transaction<Tables>> {
  return {
    database: db,
    begin: (fn) => db.transaction().execute(fn),
    beginInside: (trx) => (fn) => fn(trx), // Kysely has no transaction inside another
    transact: (body) => db.transaction().execute(body),
    peek: (id) => read(db, id),
    read,
    write: (trx, id, balance) => trx.updateTable('account').set({ balance }).where('id', '=', id).execute(),
    sql: (trx, text) => sql.raw(text).execute(trx),
    close: () => db.destroy(),
  };
}
