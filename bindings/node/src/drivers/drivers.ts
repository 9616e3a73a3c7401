// SPDX-License-Identifier: MIT
/** The pools and connections of pg, mysql2 and mariadb. */
import { hasMethod, isObject, type Session } from './session';

const IN_TRANSACTION = 1; // a flag of MySQL's server status

interface Pg {
  query(sql: string): unknown;
  getTransactionStatus?(): string | null;
}

interface Mysql {
  query(options: object): unknown;
  /** mysql2's callback flavour has this. */
  promise?(): Mysql;
  /** In mysql2's promise flavour, this is the callback flavour's connection. */
  connection?: { serverStatus?: number };
  /** mariadb has this. */
  info?: { status?: number };
}

/** They override the connection's own options, which would change the statement, the rows or a result's bytes. */
const MYSQL_OPTIONS = {
  rowsAsArray: true,
  nestTables: false,
  namedPlaceholders: false,
  typeCast: (column: { buffer(): Buffer | null }) => column.buffer(),
};

export function driverSession(object: object): Session | undefined {
  if (!hasMethod(object, 'query')) return undefined;
  if ('beginTransaction' in object) return mysqlSession(object as unknown as Mysql, 'connection');
  if ('getConnection' in object) return mysqlSession(object as unknown as Mysql, 'pool');
  if ('escapeLiteral' in object || 'native' in object) return pgSession(object as unknown as Pg, 'connection');
  if ('totalCount' in object && 'connect' in object) return pgSession(object as unknown as Pg, 'pool');
  return undefined;
}

function pgSession(client: Pg, role: 'pool' | 'connection'): Session {
  return {
    kind: 'driver',
    dialect: 'postgresql',
    role,
    identity: client,
    origin: client,
    send: (sql) => client.query(sql),
    isIdle: () => client.getTransactionStatus && client.getTransactionStatus() === 'I',
    client: () => client,
  };
}

function mysqlSession(given: Mysql, role: 'pool' | 'connection'): Session {
  const driver = given.promise?.() ?? given;
  return {
    kind: 'driver',
    dialect: 'mysql',
    role,
    identity: driver.connection ?? given,
    origin: driver.connection ?? driver.info ?? given,
    send: (sql) => driver.query({ sql, ...MYSQL_OPTIONS }),
    isIdle() {
      const status = driver.connection?.serverStatus ?? driver.info?.status;
      return status === undefined ? undefined : (status & IN_TRANSACTION) === 0;
    },
  };
}

/** The first row in the response of a MySQL driver, each of which wraps the rows in other arrays. */
export function firstRow(response: unknown): unknown[] {
  if (!Array.isArray(response)) return [];
  return Array.isArray(response[0]) ? firstRow(response[0]) : response;
}

/** PostgreSQL answers the COMMIT of a failed transaction with ROLLBACK, and with no error. */
export function isRollback(response: unknown): boolean {
  return isObject(response) && response.command === 'ROLLBACK';
}
