// SPDX-License-Identifier: MIT
/** The identity maps, the errors and the rows of ORMs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SqlEntityManager } from '@mikro-orm/postgresql';
import { adapt, onceIn, transaction, type Begin } from 'holdfast-locks';
import type { Knex } from 'knex';
import { DBError, Model } from 'objection';
import type { Prisma, PrismaClient } from 'prisma-postgresql';
import { Account } from '../libraries/mikroorm.mjs';
import { beginOf, never, newAccount, newName, query, refused, store, until, withLibraries } from './bank.mjs';

withLibraries((library, target) => {
  const newRequest = () => (library.database as SqlEntityManager).fork();
  const deposit = async (em: SqlEntityManager, id: string) => ++(await em.findOneOrFail(Account, id)).balance;
  const wirings = {
    plain: (em: SqlEntityManager) => em,
    adapted: (em: SqlEntityManager) => adapt(em, target.isMysql ? 'mysql' : 'postgresql', (sql) => em.execute(sql), {
      clear: () => em.clear(),
      flush: () => em.flush(),
    }),
  };

  for (const [name, wire] of Object.entries(wirings)) {
    const beginIn = (request: SqlEntityManager): Begin<SqlEntityManager> => (fn) =>
      request.transactional((em) => fn(wire(em)));

    test(`${name}: requests that have read before their lock lose no deposit`, async () => {
      const { id, balance } = await newAccount(target);
      const requests = Array.from({ length: 20 }, newRequest);
      for (const request of requests) await request.findOneOrFail(Account, id);
      await Promise.all(requests.map((request) => store.transaction(id, beginIn(request), (em) => deposit(em, id))));
      for (const request of requests) await request.flush();
      assert.equal(await balance(), 20);
    });

    test(`${name}: the flush precedes the result`, async () => {
      const pendingWrites = await transaction(beginIn(newRequest()), (em) => {
        em.persist(em.create(Account, { id: newName(), balance: 0 }));
        return { toJSON: () => em.getUnitOfWork().getPersistStack().size };
      }, { key: newName(), json: true });
      assert.equal(pendingWrites, 0);
    });
  }

  test('the pending writes of a failed onceIn are not committed', async () => {
    const { id, balance } = await newAccount(target);
    await newRequest().transactional(async (em) => {
      await assert.rejects(onceIn(em, id, () => deposit(em, id).then(never)));
    });
    assert.equal(await balance(), 0);
  });
}, 'mikroorm');

withLibraries((library, target) => {
  class Row extends Model {
    static override tableName = 'account';
  }

  test("a deadlock inside Objection's error is retried", async () => {
    const accounts = [await newAccount(target), await newAccount(target)];
    const errors: unknown[] = [];
    let halfDone = 0;
    const transfer = (first: string, second: string) => store.transaction(newName(), beginOf(library), async (trx) => {
      const deposit = (id: string) => Row.query(trx as Knex).findById(id).increment('balance', 1);
      await deposit(first);
      halfDone++;
      await until(() => halfDone >= 2);
      await deposit(second).catch((error) => {
        errors.push(error);
        throw error;
      });
    }, { retries: 5 });
    await Promise.all([transfer(accounts[0].id, accounts[1].id), transfer(accounts[1].id, accounts[0].id)]);
    assert.ok(errors[0] instanceof DBError);
    assert.equal(await accounts[0].balance(), 2);
  });
}, 'knex');

withLibraries((library, target) => {
  const begin: Begin<Prisma.TransactionClient> = (fn) => (library.database as PrismaClient).$transaction(fn);

  test('each caller gets a row as JSON', async () => {
    await query(target, 'CREATE TABLE invoice (id BIGINT PRIMARY KEY, total DECIMAL(9, 2), due DATE)');
    const data = { id: 5n, total: '19.95', due: new Date(0) };
    const create = (tx: Prisma.TransactionClient) => tx.invoice.create({ data });
    const key = newName();
    await refused(transaction(begin, create, { key }), 'HF_EINVALID', /result\.id is a BigInt.*json: true/);
    for (let call = 0; call < 2; call++) {
      const row: { id: string; total: string; due: string } = await transaction(begin, create, { key, json: true });
      assert.deepEqual(row, { id: '5', total: '19.95', due: '1970-01-01T00:00:00.000Z' });
    }
    await query(target, 'DROP TABLE invoice');
  });
}, 'prisma');
