// SPDX-License-Identifier: MIT
import knex, { type Knex } from 'knex';
import type { ClientBase } from 'pg';
import { POOL_SIZE, type Library, type Target } from '../library.mjs';
import { mysqlAddress, setEncoding } from '../settings.mjs';

export function configOf(target: Target): Knex.Config {
  const pool = { min: 0, max: POOL_SIZE };
  if (target.isMysql) return { client: 'mysql2', connection: mysqlAddress(target), pool };
  const afterCreate = (client: ClientBase, done: (error?: unknown) => void) => {
    setEncoding(client, target.charset).then(done, done);
  };
  return { client: 'pg', connection: target.url, pool: { ...pool, afterCreate } };
}

async function read(db: Knex, id: string): Promise<number> {
  const account = await db('account').where({ id }).first('balance');
  return account.balance;
}

export function connect(target: Target, create = knex): Library<Knex.Transaction> {
  const db = create({ ...configOf(target), log: { warn: console.error, error: console.error } });
  return {
    database: db,
    begin: (fn) => db.transaction(fn),
    beginInside: (trx) => (fn) => trx.transaction(fn),
    transact: (body) => db.transaction(body),
    peek: (id) => read(db, id),
    read,
    write: (trx, id, balance) => trx('account').where({ id }).update({ balance }),
    sql: (trx, text) => trx.raw(text),
    close: () => db.destroy(),
  };
}
