// SPDX-License-Identifier: MIT
import { DataSource, EntitySchema, type DataSourceOptions, type EntityManager } from 'typeorm';
import { POOL_SIZE, type Library, type Target } from '../library.mjs';
import { pgSettings } from '../settings.mjs';

const Account = new EntitySchema<{ id: string; balance: number }>({
  name: 'account',
  columns: { id: { type: String, primary: true }, balance: { type: Number } },
});

function optionsOf(target: Target): DataSourceOptions {
  const common = { url: target.url, poolSize: POOL_SIZE, entities: [Account] };
  if (target.isMysql) return { ...common, type: 'mysql', charset: target.charset };
  return { ...common, type: 'postgres', extra: pgSettings(target) };
}

async function read(manager: EntityManager, id: string): Promise<number> {
  const account = await manager.findOneByOrFail(Account, { id });
  return account.balance;
}

export async function connect(target: Target): Promise<Library<EntityManager>> {
  const source = await new DataSource(optionsOf(target)).initialize();
  return {
    database: source,
    begin: (fn) => source.transaction(fn),
    beginInside: (manager) => (fn) => manager.transaction(fn),
    transact: (body) => source.transaction(body),
    peek: (id) => read(source.manager, id),
    read,
    write: (manager, id, balance) => manager.update(Account, { id }, { balance }),
    sql: (manager, text) => manager.query(text),
    close: () => source.destroy(),
  };
}
