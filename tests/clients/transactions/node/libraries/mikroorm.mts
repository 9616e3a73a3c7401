// SPDX-License-Identifier: MIT
import { EntitySchema, MikroORM, RequestContext } from '@mikro-orm/core';
import type { SqlEntityManager } from '@mikro-orm/postgresql';
import type { ClientBase } from 'pg';
import { POOL_SIZE, type Library, type Target } from '../library.mjs';
import { setEncoding } from '../settings.mjs';

export const Account = new EntitySchema<{ id: string; balance: number }>({
  name: 'Account',
  properties: { id: { type: 'string', primary: true }, balance: { type: 'number' } },
});

async function read(em: SqlEntityManager, id: string): Promise<number> {
  return (await em.findOneOrFail(Account, id)).balance;
}

async function ormOf(target: Target): Promise<MikroORM> {
  const { defineConfig } = await import(target.isMysql ? '@mikro-orm/mysql' : '@mikro-orm/postgresql');
  const settings = { clientUrl: target.url, pool: { max: POOL_SIZE }, ensureDatabase: false };
  const onConnect = (client: ClientBase) => setEncoding(client, target.charset);
  const driverOptions = target.isMysql ? { charset: target.charset } : { onConnect };
  return MikroORM.init(defineConfig({ ...settings, driverOptions, entities: [Account] }));
}

export async function connect(target: Target): Promise<Library<SqlEntityManager>> {
  const orm = await ormOf(target);
  const global = orm.em as SqlEntityManager;
  return {
    database: global,
    begin: (fn) => global.transactional(fn),
    beginInside: (em) => (fn) => em.transactional(fn),
    transact: (body) => global.transactional(body),
    peek: (id) => read(global, id),
    read,
    write: async (em, id, balance) => em.assign(await em.findOneOrFail(Account, id), { balance }),
    sql: (em, text) => em.execute(text),
    outside: (text) => global.getConnection().execute(text),
    inRequest: (command) => RequestContext.create(global, command),
    close: () => orm.close(),
  };
}
