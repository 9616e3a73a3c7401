// SPDX-License-Identifier: MIT
import type { Prisma, PrismaClient } from 'prisma-postgresql';
import type { Library, Target } from '../library.mjs';
import { mariadbSettings, pgSettings } from '../settings.mjs';

/** Prisma's default of 5 s would end a transaction that pauses, or that waits for another one. */
const transactionOptions = { timeout: 120_000, maxWait: 120_000 };

/** The two generated clients have the same model. */
async function clientOf(target: Target): Promise<PrismaClient> {
  if (target.isMysql) {
    const { PrismaMariaDb } = await import('@prisma/adapter-mariadb');
    const { PrismaClient } = await import('prisma-mysql');
    const adapter = new PrismaMariaDb(mariadbSettings(target), { useTextProtocol: true });
    return new PrismaClient({ adapter, transactionOptions }) as never;
  }
  const { PrismaPg } = await import('@prisma/adapter-pg');
  const { PrismaClient } = await import('prisma-postgresql');
  return new PrismaClient({ adapter: new PrismaPg(pgSettings(target)), transactionOptions });
}

async function read(db: Prisma.TransactionClient, id: string): Promise<number> {
  const account = await db.account.findUniqueOrThrow({ where: { id } });
  return account.balance;
}

export async function connect(target: Target): Promise<Library<Prisma.TransactionClient>> {
  const prisma = await clientOf(target);
  return {
    database: prisma,
    begin: (fn) => prisma.$transaction(fn),
    beginInside: (tx) => (fn) => tx.$transaction(fn),
    transact: (body) => prisma.$transaction(body),
    peek: (id) => read(prisma, id),
    read,
    write: (tx, id, balance) => tx.account.update({ where: { id }, data: { balance } }),
    sql: (tx, text) => tx.$executeRawUnsafe(text),
    close: () => prisma.$disconnect(),
  };
}
