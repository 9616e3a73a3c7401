// SPDX-License-Identifier: MIT
import { promisify } from 'node:util';
import { createPool, type PoolConnection } from 'mysql2';
import type { Library, Target } from '../library.mjs';
import { transactByHand } from '../manual.mjs';
import { mysqlSettings } from '../settings.mjs';
import { read, write } from './mysql2.mjs';

export function connect(target: Target): Library<PoolConnection> {
  const pool = createPool(mysqlSettings(target));
  return {
    database: pool,
    begin: pool,
    beginInside: (db) => db,
    async transact(body) {
      const db = await promisify(pool.getConnection).call(pool);
      return transactByHand((sql) => db.promise().query(sql), () => db.release(), () => body(db));
    },
    peek: (id) => read(pool.promise(), id),
    read: (db, id) => read(db.promise(), id),
    write: (db, id, balance) => write(db.promise(), id, balance),
    sql: (db, text) => db.promise().query(text),
    close: () => pool.promise().end(),
  };
}
