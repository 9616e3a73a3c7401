// SPDX-License-Identifier: MIT
/**
 * The libraries that have a transaction function. Each is recognised by its members, so that Holdfast needs none of
 * them, and so that a minifier may rename their classes.
 */
import { HoldfastError } from '../error';
import { prisma8Session } from './prisma-8';
import { hasMethod, type Dialect, type Role, type Session, type Transact } from './session';

const DRIZZLE_KIND = Symbol.for('drizzle:entityKind');
const PRISMA_SCOPE = Symbol.for('prisma.client.transaction.scope_context');

/** The installer may wait for other transactions, far beyond Prisma's default limits. */
const PRISMA_PATIENCE = { maxWait: 60_000, timeout: 3_600_000 };

type Body = Parameters<Transact>[0];

interface Prisma {
  _activeProvider?: string;
  _engineConfig?: object;
  [PRISMA_SCOPE]?: { scopeState?: { stack?: unknown[] } };
  $transaction(body: Body, options: object): unknown;
  $queryRawUnsafe(sql: string): unknown;
  $executeRawUnsafe(sql: string): unknown;
}

interface PostgresJs {
  unsafe(sql: string): unknown;
}

interface Knex {
  client: { dialect?: string; config?: object; acquireConnection(): unknown };
  isTransaction?: boolean;
  parentTransaction?: object;
  commit?(): unknown;
  rollback?(): unknown;
  isCompleted?(): boolean;
  transaction(body: Body): unknown;
  raw(sql: string): unknown;
}

interface Kysely {
  isTransaction: boolean;
  /** Only a transaction from `startTransaction()` has these two. */
  isCommitted?: boolean;
  isRolledBack?: boolean;
  getExecutor?(): { adapter?: object };
  withoutPlugins(): Kysely;
  transaction(): { execute(body: Body): unknown };
  selectNoFrom(select: (builder: { val(value: number): { as(name: string): object } }) => object): {
    compile(): { sql: string };
  };
  executeQuery(query: object): unknown;
}

interface Drizzle {
  dialect: { constructor: { [DRIZZLE_KIND]?: string } };
  session: { client?: unknown };
  nestedIndex?: number;
  transaction(body: Body): unknown;
  execute(sql: string): unknown;
}

/** A data source, an entity manager or a query runner. The first and the last have a manager. */
interface TypeOrm {
  '@instanceof'?: symbol;
  manager?: TypeOrm;
  dataSource?: TypeOrmSource;
  /** The name of `dataSource` before TypeORM 1. */
  connection?: TypeOrmSource;
  queryRunner?: { isTransactionActive: boolean; transactionDepth?: number; databaseConnection?: unknown };
  query(sql: string): unknown;
}

interface TypeOrmSource {
  options: { type: string; cache?: { alwaysEnabled?: boolean } };
  createQueryRunner(): TypeOrm & { release(): unknown };
}

interface Sequelize {
  transaction(options: object, body: Body): unknown;
  getDialect(): string;
  query(sql: string, options: object): unknown;
}

interface SequelizeTransaction {
  sequelize: Sequelize;
  parent?: object;
  finished?: string;
  connection?: unknown;
}

export function librarySession(object: object): Session | undefined {
  if (hasMethod(object, '$queryRawUnsafe')) return prismaSession(object as Prisma);
  if (hasMethod(object, 'unsafe') && hasMethod(object, 'typed')) return postgresJsSession(object as PostgresJs);
  if (hasMethod(object, 'raw') && hasMethod(object, 'queryBuilder')) return knexSession(object as Knex);
  if (hasMethod(object, 'withoutPlugins') && hasMethod(object, 'executeQuery')) return kyselySession(object as Kysely);
  if ((object as Partial<Drizzle>).dialect?.constructor?.[DRIZZLE_KIND]) return drizzleSession(object as Drizzle);
  if (managerOf(object as TypeOrm)['@instanceof']) return typeOrmSession(object as TypeOrm);
  if (hasMethod(object, 'getDialect') && hasMethod(object, 'query')) return sequelizeSession(object as Sequelize);
  if (hasMethod(object, 'afterCommit') && 'sequelize' in object) {
    const transaction = object as SequelizeTransaction;
    return sequelizeSession(transaction.sequelize, transaction);
  }
  return prisma8Session(object);
}

function dialectOf(library: string, name = 'unknown'): Dialect {
  if (/^(postgres|postgresql|PgDialect)$/.test(name)) return 'postgresql';
  if (/^(mysql|mariadb|MySqlDialect)$/.test(name)) return 'mysql';
  throw new HoldfastError(
    'HF_ETRANSACTION',
    `the dialect of this ${library} is ${name}; Holdfast needs PostgreSQL, MySQL or MariaDB`,
  );
}

function roleOf(isTransaction: boolean, isNested: boolean): Role {
  if (!isTransaction) return 'pool';
  return isNested ? 'savepoint' : 'transaction';
}

/** A savepoint that passed for a transaction would let a key count as committed, or a lock as kept. */
function known<T>(library: string, nesting: T | undefined): T {
  if (nesting !== undefined) return nesting;
  throw new HoldfastError(
    'HF_EUNSUPPORTED',
    `this version of ${library} does not show whether a transaction is nested; use a version that Holdfast supports, ` +
      'or pass adapt(transaction, dialect, send)',
  );
}

function hasRows(sql: string): boolean {
  return sql.startsWith('SELECT') && !sql.includes(' INTO @');
}

function prismaSession(prisma: Prisma): Session {
  const isPool = hasMethod(prisma, '$connect');
  const canNest = !isPool && hasMethod(prisma, '$transaction');
  const depth = canNest ? known('Prisma', prisma[PRISMA_SCOPE]?.scopeState?.stack?.length) : 0;
  return {
    kind: 'library',
    dialect: dialectOf('Prisma client', prisma._activeProvider),
    role: roleOf(!isPool, depth > 1),
    identity: prisma,
    origin: prisma._engineConfig,
    transactAnew: isPool ? (body) => prisma.$transaction(body, PRISMA_PATIENCE) : undefined,
    timesOut: true,
    send: (sql) => (hasRows(sql) ? prisma.$queryRawUnsafe(sql) : prisma.$executeRawUnsafe(sql)),
  };
}

function postgresJsSession(postgres: PostgresJs): Session {
  const isReserved = hasMethod(postgres, 'release');
  return {
    kind: 'library',
    dialect: 'postgresql',
    role: isReserved ? 'connection' : roleOf(hasMethod(postgres, 'savepoint'), false),
    identity: postgres,
    usesPostgresJs: true,
    hidesSavepoints: true,
    send: (sql) => postgres.unsafe(sql),
  };
}

function knexSession(knex: Knex): Session {
  return {
    kind: 'library',
    dialect: dialectOf('Knex', knex.client.dialect),
    role: knex.isTransaction ? roleOf(true, known('Knex', isKnexSavepoint(knex))) : 'pool',
    identity: knex,
    origin: knex.client.config,
    transactAnew: knex.isTransaction ? undefined : (body) => knex.transaction(body),
    send: (sql) => knex.raw(sql),
    isIdle: () => knex.isCompleted?.(),
    client: () => knex.client.acquireConnection(), // a transaction gives its own, which needs no release
  };
}

/** Knex 2 has no `parentTransaction`. Its savepoints differ only in the source of `commit` and `rollback`. */
function isKnexSavepoint(knex: Knex): boolean | undefined {
  if (knex.parentTransaction !== undefined) return true;
  const call = /\.(release|rollbackTo|commit|rollback)\(\w+, ?\w+\)/.exec(`${knex.commit}${knex.rollback}`);
  return call ? ['release', 'rollbackTo'].includes(call[1]) : undefined;
}

function kyselySession(given: Kysely): Session {
  const kysely = given.withoutPlugins();
  return {
    kind: 'library',
    dialect: dialectOf('Kysely', kyselyDialect(kysely)),
    role: roleOf(given.isTransaction, false),
    identity: given,
    origin: given.getExecutor?.().adapter,
    transactAnew: given.isTransaction ? undefined : (body) => kysely.transaction().execute(body),
    send: (sql) =>
      kysely.executeQuery({
        sql,
        parameters: [],
        query: { kind: 'RawNode', sqlFragments: [sql], parameters: [] },
        queryId: { queryId: 'holdfast' },
      }),
    isIdle: () => given.isCommitted || given.isRolledBack,
  };
}

/** Kysely has no name for its dialect, but each dialect writes parameters and quotes in its own way. */
function kyselyDialect(kysely: Kysely): string | undefined {
  const { sql } = kysely.selectNoFrom((builder) => builder.val(1).as('v')).compile();
  if (sql === 'select $1 as "v"') return 'postgresql';
  return sql === 'select ? as `v`' ? 'mysql' : undefined;
}

function drizzleSession(drizzle: Drizzle): Session {
  const usesPostgresJs = hasMethod(drizzle.session.client, 'savepoint');
  return {
    kind: 'library',
    dialect: dialectOf('Drizzle', drizzle.dialect.constructor[DRIZZLE_KIND]),
    role: hasMethod(drizzle, 'rollback') ? roleOf(true, known('Drizzle', drizzle.nestedIndex) > 0) : 'pool',
    identity: drizzle,
    origin: drizzle.dialect,
    transactAnew: hasMethod(drizzle, 'rollback') ? undefined : (body) => drizzle.transaction(body),
    usesPostgresJs,
    hidesSavepoints: usesPostgresJs,
    beginsBlindly: hasMethod(drizzle.session.client, 'escapeLiteral'),
    send: (sql) => drizzle.execute(sql),
    client: () => drizzle.session.client,
  };
}

function managerOf(typeOrm: TypeOrm): TypeOrm {
  return typeOrm.manager ?? typeOrm;
}

function typeOrmSession(given: TypeOrm): Session {
  const manager = managerOf(given);
  const runner = manager.queryRunner;
  const source = manager.dataSource ?? manager.connection;
  const depth = runner?.isTransactionActive ? known('TypeORM', runner.transactionDepth) : 0;
  return {
    kind: 'library',
    dialect: dialectOf('TypeORM', source?.options.type),
    role: roleOf(runner?.isTransactionActive === true, depth > 1),
    identity: runner ?? manager,
    origin: source,
    resultCache: source?.options.cache?.alwaysEnabled ? "TypeORM's cache.alwaysEnabled" : undefined,
    transactAnew: source && withoutSubscribers(source),
    send: (sql) => manager.query(sql),
    isIdle: () => runner && (!runner.isTransactionActive || (runner.transactionDepth ?? 0) < depth),
    client: () => runner?.databaseConnection,
  };
}

/** TypeORM's own transaction function would report to the application's subscribers. */
function withoutSubscribers(source: TypeOrmSource): Transact {
  return async (body) => {
    const runner = source.createQueryRunner();
    try {
      await runner.query('START TRANSACTION');
      await body(runner).finally(() => runner.query('ROLLBACK'));
    } finally {
      await runner.release();
    }
  };
}

/** A `transaction` of null keeps Sequelize from taking the one of its CLS namespace. */
function sequelizeSession(sequelize: Sequelize, transaction: SequelizeTransaction | null = null): Session {
  // They override the application's defaults. With `bind` or `replacements`, Sequelize would rewrite `$` or `:`.
  const options = { transaction, bind: undefined, replacements: undefined, retry: { max: 1 } };
  return {
    kind: 'library',
    dialect: dialectOf('Sequelize', sequelize.getDialect()),
    role: roleOf(transaction !== null, Boolean(transaction?.parent)),
    identity: transaction ?? sequelize,
    origin: sequelize,
    transactAnew: (body) => sequelize.transaction({ logging: false }, body),
    // With version 3 of mariadb, Sequelize 6 fails on the rows of a RAW query.
    send: (sql) => sequelize.query(sql, { ...options, type: hasRows(sql) ? 'SELECT' : 'RAW' }),
    isIdle: () => transaction?.finished !== undefined,
    client: () => transaction?.connection,
  };
}
