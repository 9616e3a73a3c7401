// SPDX-License-Identifier: MIT
// With an adapter, Prisma migrates by an engine that comes from npm. But its adapter lacks three types of the catalog.
import { PrismaPg } from '@prisma/adapter-pg';
import { ColumnTypeEnum } from '@prisma/driver-adapter-utils';
import pg from 'pg';

const STAND_INS = { 18: 2950, 19: 25, 1003: 1009 }; // uuid for "char", text for name, and text[] for name[]

const { addFields } = pg.Result.prototype;
pg.Result.prototype.addFields = function (fields) {
  for (const field of fields) field.dataTypeID = STAND_INS[field.dataTypeID] ?? field.dataTypeID;
  addFields.call(this, fields);
};

class CatalogAdapter extends PrismaPg {
  async connect() {
    const connection = await super.connect();
    const queryRaw = connection.queryRaw.bind(connection);
    const restore = (type) => (type === ColumnTypeEnum.Uuid ? ColumnTypeEnum.Character : type);
    connection.queryRaw = async (query) => {
      const result = await queryRaw(query);
      return { ...result, columnTypes: result.columnTypes.map(restore) };
    };
    // The adapter would split a script at each semicolon, even within a routine.
    connection.executeScript = async (script) => {
      await connection.underlyingDriver().query(script);
    };
    return connection;
  }
}

export function withAdapter(connectionString, config) {
  const adapter = async () => new CatalogAdapter({ connectionString });
  return { ...config, adapter, experimental: { ...config.experimental, adapter: true } };
}
