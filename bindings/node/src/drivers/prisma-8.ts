// SPDX-License-Identifier: MIT
/** Prisma 8 on PostgreSQL, which shares no member with the client of earlier versions. */
import { hasMethod, type Session } from './session';

/** Prisma must know the columns of a query. Each of Holdfast's answers is a text in the column `v`. */
const HAS_ANSWER = /^SELECT .* AS v\b/s;
const ANSWER = { v: { codecId: 'pg/text@1', nullable: true } };

interface Builder {
  build(): object;
}

interface Prisma {
  /** Only a transaction has this. */
  invalidated?: boolean;
  raw: { sql(template: TemplateStringsArray): { returnsRow(columns: object): Builder; affectedCount(): Builder } };
  query(plan: object): unknown;
  execute(plan: object): unknown;
}

export function prisma8Session(object: object): Session | undefined {
  const prisma = object as Prisma;
  if (!('nativeEnums' in object) || !hasMethod(prisma.raw, 'sql') || !hasMethod(prisma, 'execute')) return undefined;
  return {
    kind: 'library',
    dialect: 'postgresql',
    role: prisma.invalidated === undefined ? 'pool' : 'transaction',
    identity: prisma,
    hidesSavepoints: true,
    send: (sql) => send(prisma, sql),
    isIdle: () => prisma.invalidated,
  };
}

function send(prisma: Prisma, sql: string): unknown {
  const statement = prisma.raw.sql(Object.assign([sql], { raw: [sql] }));
  if (HAS_ANSWER.test(sql)) return prisma.query(statement.returnsRow(ANSWER).build());
  return prisma.execute(statement.affectedCount().build());
}
