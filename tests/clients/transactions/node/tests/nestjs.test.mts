// SPDX-License-Identifier: MIT
/** The manual's two lines for NestJS, with services that get no transaction as an argument. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClsPluginTransactional, Transactional as ClsTransactional, TransactionHost } from '@nestjs-cls/transactional';
import { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { NestFactory } from '@nestjs/core';
import type { Begin } from 'holdfast-locks';
import { ClsModule } from 'nestjs-cls';
import { DataSource } from 'typeorm';
import * as patched from 'typeorm-transactional';
import { connect } from '../library.mjs';
import { never, newAccount, newName, refused, store, targets } from './bank.mjs';

interface Service {
  begin: Begin<object>;
  send(sql: string): Promise<void>;
  inTransaction(body: () => Promise<unknown>): Promise<unknown>;
}

async function withNestjsCls(source: DataSource): Promise<Service> {
  const database = { module: class {}, providers: [{ provide: DataSource, useValue: source }], exports: [DataSource] };
  const adapter = new TransactionalAdapterTypeOrm({ dataSourceToken: DataSource });
  const imports = [ClsModule.forRoot({ plugins: [new ClsPluginTransactional({ imports: [database], adapter })] })];
  const app = await NestFactory.createApplicationContext({ module: class {}, imports }, { logger: ['error'] });
  const txHost = app.get<TransactionHost<TransactionalAdapterTypeOrm>>(TransactionHost);

  class Accounts implements Service {
    begin: Begin<object> = (fn) => txHost.withTransaction(() => fn(txHost.tx));

    @ClsTransactional()
    async send(sql: string) {
      await txHost.tx.query(sql);
    }

    @ClsTransactional()
    inTransaction(body: () => Promise<unknown>) {
      return body();
    }
  }
  return new Accounts();
}

function withTypeOrmTransactional(dataSource: DataSource): Service {
  patched.deleteDataSourceByName('default');
  patched.addTransactionalDataSource(dataSource);

  class Accounts implements Service {
    begin: Begin<object> = (fn) => patched.runInTransaction(() => fn(dataSource.manager));

    @patched.Transactional()
    async send(sql: string) {
      await dataSource.query(sql);
    }

    @patched.Transactional()
    inTransaction(body: () => Promise<unknown>) {
      return body();
    }
  }
  return new Accounts();
}

patched.initializeTransactionalContext({ storageDriver: patched.StorageDriver.AUTO });

for (const target of targets) {
  for (const wire of [withNestjsCls, withTypeOrmTransactional]) {
    test(`${wire.name} at ${target.url}`, { timeout: 300_000 }, async (t) => {
      const library = await connect('typeorm', target);
      t.after(() => library.close());
      const service = await wire(library.database as DataSource);
      const { deposit, balance } = await newAccount(target);
      const order = (key: string, lastStep = () => {}) =>
        store.transaction(key, service.begin, () => service.send(deposit).then(lastStep), { key });

      await assert.rejects(order(newName(), never));
      await service.inTransaction(() => refused(order(newName()), 'HF_ETRANSACTION', /outermost/));
      assert.equal(await balance(), 0);

      const keys = Array.from({ length: 10 }, newName); // more than the pool has connections
      await Promise.all([...keys, ...keys].map((key) => order(key)));
      assert.equal(await balance(), keys.length);
    });
  }
}
