// SPDX-License-Identifier: MIT
import { defineContract, postgres18, postgresDriver } from '@prisma/orm-postgres/contract-builder';
import postgres from '@prisma/orm-postgres/runtime';
import type { Library, Target } from '../library.mjs';
import { pgPool } from '../settings.mjs';

const requiredCapabilities = [...postgres18, ...postgresDriver] as const;

export const contract = defineContract({ requiredCapabilities }, ({ field, model, type }) => {
  const fields = { id: field.column(type.String()).id(), balance: field.column(type.Int()) };
  return { models: { Account: model('Account', { fields }).sql({ table: 'account' }) } };
});

export type Prisma8 = ReturnType<typeof postgres<typeof contract>>;
type Transaction = Parameters<Parameters<Prisma8['transaction']>[0]>[0];

async function read({ orm }: Pick<Transaction, 'orm'>, id: string): Promise<number> {
  const account = await orm.public.Account.first({ id });
  return Number(account?.balance);
}

export async function connect(target: Target): Promise<Library<Transaction>> {
  const pool = await pgPool(target);
  const db = postgres({ contract, pg: pool });
  return {
    database: db,
    begin: (fn) => db.transaction(fn),
    beginInside: (tx) => (fn) => tx.transaction(fn),
    transact: (body) => db.transaction(body),
    peek: (id) => read(db, id),
    read,
    write: (tx, id, balance) => tx.orm.public.Account.where({ id }).updateFirst({ balance }),
    sql: (tx, text) => tx.execute(tx.raw.sql(Object.assign([text], { raw: [text] })).affectedCount().build()),
    close: () => db.close().then(() => pool.end()),
  };
}
