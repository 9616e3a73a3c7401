// SPDX-License-Identifier: MIT
/** Ordinary programs with an ORM's objects and caches. Each has FOR UPDATE as its control. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import { EntitySchema, LockMode, MikroORM, RequestContext, type Collection, type Options } from '@mikro-orm/core';
import type { SqlEntityManager as Em } from '@mikro-orm/postgresql';
import { adapt, installGuards, lockIn, onceIn, type Begin } from 'holdfast-locks';
import { DataSource } from 'typeorm';
import type { Target } from '../library.mjs';
import { never, newName, query, refused, store, targets } from './bank.mjs';

interface Wallet {
  id: string;
  balance: number;
  untracked: number;
  entries: Collection<{ id: string; wallet: Wallet }>;
}

const Wallet = new EntitySchema<Wallet>({
  name: 'Wallet',
  properties: {
    id: { type: 'string', primary: true },
    balance: { type: 'number' },
    untracked: { type: 'number', trackChanges: false },
    entries: { kind: '1:m', entity: 'Entry', mappedBy: 'wallet', orphanRemoval: true },
  },
});
const Entry = new EntitySchema<{ id: string; wallet: Wallet }>({
  name: 'Entry',
  properties: { id: { type: 'string', primary: true }, wallet: { kind: 'm:1', entity: 'Wallet' } },
});

/** Runs the body in a transaction. Its `lock` takes the lock, and returns the wallet as it is under that lock. */
type Run = <T>(em: Em, id: string, body: (em: Em, lock: () => Promise<Wallet>) => Promise<T>) => Promise<T>;

const find = (em: Em, id: string) => em.findOneOrFail(Wallet, id);

const TRANSACTIONS = {
  'transactional': <T,>(em: Em, body: (em: Em) => Promise<T>) => em.transactional(body),
  'savepoint': <T,>(em: Em, body: (em: Em) => Promise<T>) => em.transactional((outer) => outer.transactional(body)),
  async 'begin and commit'<T>(em: Em, body: (em: Em) => Promise<T>) {
    await em.begin();
    try {
      const result = await body(em);
      await em.commit();
      return result;
    } catch (error) {
      await em.rollback();
      throw error;
    }
  },
};

const LOCKS = {
  'FOR UPDATE': (em: Em, id: string) =>
    em.findOneOrFail(Wallet, id, { lockMode: LockMode.PESSIMISTIC_WRITE, refresh: true }),
  'lockIn': (em: Em, id: string) => lockIn(em, id, () => find(em, id)),
  'guard': (em: Em, id: string) => store.withLock(id, (grant) => grant.guard(em)).then(() => find(em, id)),
};

async function ormOf({ url, isMysql }: Target, options: Options = {}): Promise<MikroORM> {
  const { defineConfig } = await import(isMysql ? '@mikro-orm/mysql' : '@mikro-orm/postgresql');
  return MikroORM.init(defineConfig({ clientUrl: url, ensureDatabase: false, entities: [Wallet, Entry], ...options }));
}

function warningsIn(t: TestContext): string[] {
  const warnings: string[] = [];
  t.mock.method(process, 'emitWarning', (line: string) => warnings.push(line));
  return warnings;
}

for (const target of process.env.HF_QUICK ? targets.slice(0, 1) : targets) {
  describe(`entities at ${target.url}`, () => {
    let orm: MikroORM;
    const newRequest = () => orm.em.fork() as Em;
    const row = (id: string) => newRequest().findOneOrFail(Wallet, id, { populate: ['entries'] });
    const isFirst = target === targets[0]; // a process gets each warning once

    async function newWallet(): Promise<string> {
      return newRequest().insert(Wallet, { id: newName(), balance: 100, untracked: 100 });
    }

    before(async () => {
      await query(target, 'CREATE TABLE wallet (id VARCHAR(64) PRIMARY KEY, balance INT, untracked INT)');
      await query(target, 'CREATE TABLE entry (id VARCHAR(64) PRIMARY KEY, wallet_id VARCHAR(64))');
      orm = await ormOf(target);
    });

    after(async () => {
      await orm.close();
      await query(target, 'DROP TABLE wallet, entry');
    });

    test('the first transaction leaves its entities to the request, also through orm.em', async () => {
      const [id, em] = [await newWallet(), orm.em as Em];
      await RequestContext.create(em, async () => {
        const wallet = await em.transactional(() => find(em, id).then((found) => lockIn(em, id, () => found)));
        wallet.balance -= 5;
        await em.flush();
      });
      assert.equal((await row(id)).balance, 95);
      await installGuards(em);
    });

    function declarePrograms(run: Run): void {
      /** Loads a wallet, and then locks another. */
      async function loadBeforeLock(em: Em): Promise<Wallet> {
        const [id, other] = [await newWallet(), await newWallet()];
        return run(em, other, (tx, lock) => find(tx, id).then((wallet) => lock().then(() => wallet)));
      }

      test('a change after the commit is written', async () => {
        const em = newRequest();
        const wallets = [await loadBeforeLock(em), await loadBeforeLock(em)];
        for (const wallet of wallets) wallet.balance -= 5;
        await em.flush();
        await em.transactional(() => wallets.forEach((wallet) => wallet.balance--));
        for (const { id } of wallets) assert.equal((await row(id)).balance, 94);
      });

      test('a collection can be loaded and changed after the commit', async () => {
        const em = newRequest();
        const wallet = await loadBeforeLock(em);
        await wallet.entries.load();
        wallet.entries.add(em.create(Entry, { id: newName(), wallet }, { persist: false }));
        await em.flush();
        assert.equal((await row(wallet.id)).entries.length, 1);
        wallet.entries.removeAll();
        await em.flush();
        assert.equal((await row(wallet.id)).entries.length, 0);
      });

      test('a change after a rollback is written', async () => {
        const [em, id] = [newRequest(), await newWallet()];
        const wallet = await find(em, id);
        await assert.rejects(run(em, await newWallet(), (_, lock) => lock().then(never)), /must not run/);
        wallet.balance -= 5;
        await em.flush();
        assert.equal((await row(id)).balance, 95);
      });

      test("nothing is written after the program's own clear", async () => {
        const em = newRequest();
        const wallet = await loadBeforeLock(em);
        em.clear();
        wallet.balance -= 5;
        await em.flush();
        assert.equal((await row(wallet.id)).balance, 100);
      });

      test('an earlier entity can be removed, under the lock and after it', async () => {
        const [em, id] = [newRequest(), await newWallet()];
        await run(em, await newWallet(), async (tx, lock) => {
          const wallet = await find(tx, id);
          await lock();
          await tx.remove(wallet).flush();
        });
        const wallet = await loadBeforeLock(em);
        await em.remove(wallet).flush();
        await em.flush();
        assert.equal(await newRequest().count(Wallet, [id, wallet.id]), 0);
      });

      test("the request's older entity does not undo the work", async () => {
        const id = await newWallet();
        const requests = [newRequest(), newRequest()];
        for (const em of requests) await find(em, id);
        for (const em of requests) await run(em, id, async (_, lock) => (await lock()).untracked++);
        for (const em of requests) await em.flush();
        assert.equal((await row(id)).untracked, 102);
      });
    }

    for (const [way, transact] of Object.entries(TRANSACTIONS)) {
      for (const [name, lock] of Object.entries(LOCKS)) {
        const run: Run = (em, id, body) => transact(em, (tx) => body(tx, () => lock(tx, id)));
        describe(`${name} in ${way}`, () => declarePrograms(run));
      }

      test(`${way}: a find after the commit reads the row again`, async () => {
        const [em, id] = [newRequest(), await newWallet()];
        await transact(em, async (tx) => {
          await find(tx, id);
          await lockIn(tx, id, () => tx.nativeUpdate(Wallet, id, { balance: 7 }));
        });
        assert.equal((await find(em, id)).balance, 7);
      });

      test(`${way}: a change that would undo the work is refused`, async () => {
        const [em, id] = [newRequest(), await newWallet()];
        const older = await transact(em, async (tx) => {
          const wallet = await find(tx, id);
          await lockIn(tx, id, async () => ((await find(tx, id)).balance += 10));
          return wallet;
        });
        older.balance -= 5;
        await refused(em.flush(), 'HF_ETRANSACTION', /Wallet.*loaded again/);
        await em.flush();
        assert.equal((await row(id)).balance, 110);
      });

      test(`${way}: a change under a later lock is refused, and never written`, async () => {
        const [em, id] = [newRequest(), await newWallet()];
        const wallet = await transact(em, (tx) => find(tx, id).then((found) => lockIn(tx, id, () => found)));
        await refused(transact(em, (tx) => lockIn(tx, id, () => wallet.balance++)), 'HF_ETRANSACTION', /Wallet/);
        await em.flush();
        assert.equal((await row(id)).balance, 100);
      });

      test(`${way}: a failed onceIn loses no later change`, async () => {
        const [em, id] = [newRequest(), await newWallet()];
        const wallet = await transact(em, async (tx) => {
          const found = await find(tx, id);
          await assert.rejects(onceIn(tx, id, never), /must not run/);
          return found;
        });
        wallet.balance -= 5;
        await em.flush();
        assert.equal((await row(id)).balance, 95);
      });
    }

    if (!isFirst) return;

    test('an older entity that is persisted under the lock gets a warning', async (t) => {
      const [id, warnings] = [await newWallet(), warningsIn(t)];
      await newRequest().transactional(async (em) => {
        const wallet = await find(em, id);
        await lockIn(em, id, () => em.persist(Object.assign(wallet, { balance: 5 })));
      });
      assert.match(warnings.join(), /Wallet that was loaded before a lock is written/);
      assert.equal((await row(id)).balance, 5);
    });

    test('a batch is told when its detached entities are forgotten', async (t) => {
      const [em, warnings] = [newRequest(), warningsIn(t)];
      await em.insertMany('Wallet', Array.from({ length: 101 }, () => ({ id: newName(), balance: 1 })));
      await em.find(Wallet, { balance: 1 });
      await TRANSACTIONS['begin and commit'](em, () => lockIn(em, newName()));
      assert.deepEqual(warnings, []);
      await TRANSACTIONS['begin and commit'](em, () => lockIn(em, newName()));
      assert.match(warnings.join(), /more than 100 entities/);
    });

    test('a lock refuses a cache of all results, and a key alone does not', async (t) => {
      const cached = await ormOf(target, { resultCache: { global: true } });
      const type = target.isMysql ? 'mysql' : 'postgres';
      const source = await new DataSource({ type, url: target.url, cache: { alwaysEnabled: true } }).initialize();
      t.after(() => Promise.all([cached.close(), source.destroy()]));
      await installGuards(source);
      const begins = [(fn) => cached.em.fork().transactional(fn), (fn) => source.transaction(fn)] as Begin<object>[];
      const refusal = ['HF_ETRANSACTION', /resultCache\.global|cache\.alwaysEnabled/] as const;
      for (const begin of begins) {
        const inTransaction = (work: (tx: object) => unknown) => store.transaction([], begin, work, { key: newName() });
        await refused(store.transaction(newName(), begin, never), ...refusal);
        await refused(inTransaction((tx) => lockIn(tx, newName(), never)), ...refusal);
        await refused(inTransaction((tx) => store.withLock(newName(), (grant) => grant.guard(tx))), ...refusal);
        await inTransaction(() => {});
      }
    });

    test('an entity manager cannot be adapted without its hooks', () => {
      assert.throws(() => adapt(newRequest(), 'mysql', never), { code: 'HF_EINVALID', message: /without adapt/ });
    });
  });
}
