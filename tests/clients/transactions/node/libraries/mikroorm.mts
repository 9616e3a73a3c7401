// SPDX-License-Identifier: MIT
import { EntitySchema, MikroORM, RequestContext } from '@mikro-orm/core';
import type { SqlEntityManager } from '@mikro-orm/postgresql';
import { adapt, onceIn } from 'holdfast-locks';
import type { Library, Target } from '../library.mjs';
import { configOf } from './knex.mjs';

export const Account = new EntitySchema<{ id: string; balance: number }>({
  name: 'Account',
  properties: { id: { type: 'string', primary: true }, balance: { type: 'number' } },
});

async function read(em: SqlEntityManager, id: string): Promise<number> {
  return (await em.findOneOrFail(Account, id)).balance;
}

async function ormOf(target: Target): Promise<MikroORM> {
  const { defineConfig } = await import(target.isMysql ? '@mikro-orm/mysql' : '@mikro-orm/postgresql');
  const settings = { clientUrl: target.url, pool: configOf(target).pool, ensureDatabase: false };
  const driverOptions = { connection: { charset: target.charset }, log: { warn: console.error, error: console.error } };
  return MikroORM.init(defineConfig({ ...settings, driverOptions, entities: [Account] }));
}

export async function connect(target: Target): Promise<Library<SqlEntityManager>> {
  const orm = await ormOf(target);
  const global = orm.em as SqlEntityManager;
  // The client of 0.5.0 does not know MikroORM, and gets it adapted, as its manual says.
  const isKnown = await onceIn(global, 'probe', () => true).catch((error) => !/does not know/.test(error.message));
  const dialect = target.isMysql ? 'mysql' : 'postgresql';

  function transactIn<T>(outer: SqlEntityManager, body: (em: SqlEntityManager) => Promise<T>): Promise<T> {
    return outer.transactional((em) => body(isKnown ? em : adapt(em, dialect, (sql) => em.execute(sql))));
  }

  return {
    database: isKnown ? global : global.getKnex(),
    begin: (fn) => transactIn(global, fn),
    beginInside: (em) => (fn) => transactIn(em, fn),
    transact: (body) => transactIn(global, body),
    peek: (id) => read(global, id),
    read,
    write: async (em, id, balance) => em.assign(await em.findOneOrFail(Account, id), { balance }),
    sql: (em, text) => em.execute(text),
    outside: (text) => global.getConnection().execute(text),
    inRequest: (command) => RequestContext.create(global, command),
    close: () => orm.close(),
  };
}
