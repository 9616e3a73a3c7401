// SPDX-License-Identifier: MIT
import type { ClientBase } from 'pg';
import { DataTypes, Sequelize, type Transaction } from 'sequelize';
import { POOL_SIZE, type Library, type Target } from '../library.mjs';
import { setEncoding } from '../settings.mjs';

export function connect({ url, isMysql, charset }: Target): Library<Transaction> {
  const sequelize = new Sequelize(url, {
    logging: false,
    pool: { max: POOL_SIZE },
    dialectOptions: isMysql ? { charset } : {},
    hooks: isMysql ? {} : { afterConnect: (client) => setEncoding(client as ClientBase, charset) },
  });
  const Account = sequelize.define(
    'account',
    { id: { type: DataTypes.STRING, primaryKey: true }, balance: DataTypes.INTEGER },
    { freezeTableName: true, timestamps: false },
  );

  async function read(transaction: Transaction | null, id: string): Promise<number> {
    const account = await Account.findByPk(id, { transaction, rejectOnEmpty: true });
    return account.get('balance') as number;
  }

  return {
    database: sequelize,
    begin: (fn) => sequelize.transaction(fn),
    beginInside: (transaction) => (fn) => sequelize.transaction({ transaction }, fn),
    transact: (body) => sequelize.transaction(body),
    peek: (id) => read(null, id),
    read,
    write: (transaction, id, balance) => Account.update({ balance }, { where: { id }, transaction }),
    sql: (transaction, text) => sequelize.query(text, { transaction }),
    outside: (text) => sequelize.query(text),
    close: () => sequelize.close(),
  };
}
