// SPDX-License-Identifier: MIT
/** Ordinary programs with an ORM's objects and caches. Each has FOR UPDATE as its control. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { EntitySchema, LockMode, MikroORM, RequestContext, Type, Utils } from '@mikro-orm/core';
import type { Collection, Options } from '@mikro-orm/core';
import type { SqlEntityManager as Em } from '@mikro-orm/postgresql';
import { adapt, HoldfastError, installGuards, lockIn, onceIn, type Begin } from 'holdfast-locks';
import { DataSource } from 'typeorm';
import type { Target } from '../library.mjs';
import { never, newName, query, refused, store, targets } from './bank.mjs';

interface Wallet {
  id: string;
  balance: number;
  untracked: number;
  note: string | null;
  tags?: Set<string>;
  settings: { limits: number[] };
  address: { city: string; zip: string };
  entries: Collection<Entry>;
  groups: Collection<Group>;
}

interface Group {
  id?: number;
  wallets: Collection<Wallet>;
}

interface Entry {
  id: string;
  wallet: Wallet;
  paid?: boolean;
}

interface Card {
  id: string;
  user: User | null;
  wallet?: Wallet | null;
}

interface User {
  id: string;
  card?: Card | null;
  profile?: { user: User } | null;
}

interface Bill {
  region: string;
  id: string;
  amount: number;
  version?: number;
}

class Tags extends Type<Set<string> | undefined, string | undefined> {
  override convertToDatabaseValue = (tags?: Set<string>) => tags && [...tags].join();
  override convertToJSValue = (text?: string) => (text ? new Set(text.split(',')) : undefined);
}

const Address = new EntitySchema<Wallet['address']>({
  name: 'Address',
  embeddable: true,
  properties: { city: { type: 'string' }, zip: { type: 'string' } },
});
const Wallet: EntitySchema<Wallet> = new EntitySchema<Wallet>({
  name: 'Wallet',
  properties: {
    id: { type: 'string', primary: true },
    balance: { type: 'number' },
    untracked: { type: 'number', ...{ trackChanges: false } }, // only version 6 has that option
    note: { type: 'string', nullable: true },
    tags: { type: Tags, nullable: true },
    settings: { type: 'json' },
    address: { kind: 'embedded', entity: () => Address },
    entries: { kind: '1:m', entity: () => Entry, mappedBy: 'wallet', orphanRemoval: true },
    groups: { kind: 'm:n', entity: () => Group, mappedBy: 'wallets' },
  },
});
const Entry: EntitySchema<Entry> = new EntitySchema<Entry>({
  name: 'Entry',
  properties: {
    id: { type: 'string', primary: true },
    wallet: { kind: 'm:1', entity: () => Wallet },
    paid: { type: 'boolean', default: false },
  },
});
const Card: EntitySchema<Card> = new EntitySchema<Card>({
  name: 'Card',
  properties: {
    id: { type: 'string', primary: true },
    user: { kind: '1:1', entity: () => User, inversedBy: 'card', nullable: true },
    wallet: { kind: '1:1', entity: () => Wallet, owner: true, nullable: true },
  },
});
const User: EntitySchema<User> = new EntitySchema<User>({
  name: 'User',
  tableName: 'card_user',
  properties: {
    id: { type: 'string', primary: true },
    card: { kind: '1:1', entity: () => Card, mappedBy: 'user', nullable: true },
    profile: { kind: '1:1', entity: () => Profile, mappedBy: 'user', nullable: true, orphanRemoval: true },
  },
});
const Profile = new EntitySchema<{ user: User }>({
  name: 'Profile',
  properties: { user: { kind: '1:1', entity: () => User, inversedBy: 'profile', primary: true } },
});
const Group: EntitySchema<Group> = new EntitySchema<Group>({
  name: 'Group',
  tableName: 'wallet_group',
  properties: {
    id: { type: 'number', primary: true },
    wallets: { kind: 'm:n', entity: () => Wallet, inversedBy: 'groups', pivotTable: 'member', joinColumn: 'group_id' },
  },
});
const Bill = new EntitySchema<Bill>({
  name: 'Bill',
  properties: {
    region: { type: 'string', primary: true },
    id: { type: 'string', primary: true },
    amount: { type: 'number' },
    version: { type: 'number', version: true },
  },
});

const TABLES = [
  'wallet (id VARCHAR(64) PRIMARY KEY, balance INT, untracked INT, note TEXT, settings JSON, address_city TEXT, ' +
    'address_zip TEXT, tags TEXT)',
  'entry (id VARCHAR(64) PRIMARY KEY, wallet_id VARCHAR(64), paid BOOLEAN DEFAULT FALSE)',
  'card (id VARCHAR(64) PRIMARY KEY, user_id VARCHAR(64), wallet_id VARCHAR(64))',
  'card_user (id VARCHAR(64) PRIMARY KEY)',
  'profile (user_id VARCHAR(64) PRIMARY KEY)',
  'wallet_group (id SERIAL PRIMARY KEY)',
  'member (group_id INT, wallet_id VARCHAR(64), PRIMARY KEY (group_id, wallet_id))',
  'bill (region VARCHAR(8), id VARCHAR(64), amount INT, version INT DEFAULT 1, PRIMARY KEY (region, id))',
];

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

async function ormOf({ url, isMysql }: Target, options: Partial<Options> = {}): Promise<MikroORM> {
  const { defineConfig } = await import(isMysql ? '@mikro-orm/mysql' : '@mikro-orm/postgresql');
  const entities = [Wallet, Address, Entry, Card, User, Profile, Group, Bill];
  return MikroORM.init(defineConfig({ clientUrl: url, ensureDatabase: false, entities, ...options }));
}

/** MikroORM 6 takes the parts of a filter as separate arguments. */
function showOnly(em: Em, entity: object, cond: object): void {
  const filter = { name: 'open', cond, entity: [entity] };
  Reflect.apply(em.addFilter, em, em.addFilter.length > 1 ? Object.values(filter) : [filter]);
}

type Call = <T>(em: Em, work: (em: Em) => T | PromiseLike<T>, refresh?: object[]) => Promise<T>;

/** Each call that locks or guards, in a transaction of its own. */
const CALLS: Record<string, Call> = {
  lockIn: (em, work, refresh) => em.transactional((tx) => lockIn(tx, newName(), () => work(tx), { refresh })),
  guard: (em, work, refresh) =>
    store.withLock(newName(), (grant) => em.transactional((tx) => grant.guard(tx, { refresh }).then(() => work(tx)))),
  transaction: (em, work, refresh) => store.transaction(newName(), (fn) => em.transactional(fn), work, { refresh }),
};

for (const target of process.env.HF_QUICK ? targets.slice(0, 1) : targets) {
  describe(`entities at ${target.url}`, () => {
    let orm: MikroORM;
    const newRequest = () => orm.em.fork() as Em;
    const row = (id: string) => newRequest().findOneOrFail(Wallet, id, { populate: ['entries'] });
    const isFirst = target === targets[0];

    async function newWallet(): Promise<string> {
      const [id, em] = [newName(), newRequest()];
      const values = { note: 'new', settings: { limits: [1] }, address: { city: 'Oslo', zip: '1' } };
      em.create(Wallet, { id, balance: 100, untracked: 100, ...values });
      return em.flush().then(() => id);
    }

    async function earlierWallet(): Promise<{ em: Em; id: string; wallet: Wallet; set: (sql: string) => unknown }> {
      const [em, id] = [newRequest(), await newWallet()];
      const set = (sql: string) => query(target, `UPDATE wallet SET ${sql} WHERE id = '${id}'`);
      return { em, id, wallet: await find(em, id), set };
    }

    const addEntry = (wallet: string, paid = false) => newRequest().insert(Entry, { id: newName(), wallet, paid });

    before(async () => {
      for (const table of TABLES) await query(target, `CREATE TABLE ${table}`);
      orm = await ormOf(target);
    });

    after(async () => {
      await orm.close();
      await query(target, 'DROP TABLE wallet, entry, card, card_user, profile, wallet_group, member, bill');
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

    /** Each changes something that is unsaved when the transaction begins, and returns a check that it is saved. */
    const EARLIER_CHANGES: Record<string, (em: Em, wallet: Wallet) => Promise<() => Promise<boolean>>> = {
      'a value'(_, wallet) {
        wallet.note = 'changed';
        return Promise.resolve(async () => (await row(wallet.id)).note === 'changed');
      },
      'a new entity'(em, wallet) {
        const id = newName();
        const groups = [em.create(Group, {}, { persist: false })];
        em.create(Wallet, { id, balance: 0, untracked: 0, settings: wallet.settings, address: wallet.address, groups });
        return Promise.resolve(async () => (await newRequest().count(Group, { wallets: id })) === 1);
      },
      async 'the removal of an orphan'(_, wallet) {
        await addEntry(wallet.id);
        (await wallet.entries.load()).removeAll();
        return async () => (await row(wallet.id)).entries.length === 0;
      },
      async 'a removal'(em) {
        const user = await em.findOneOrFail(User, await em.insert(User, { id: newName() }));
        em.remove(user);
        return async () => (await newRequest().count(User, user.id)) === 0;
      },
    };

    function declareRollbacks(transact: (em: Em, body: (em: Em) => Promise<unknown>) => Promise<unknown>) {
      const lock = (em: Em, work: (tx: Em) => unknown) => transact(em, (tx) => lockIn(tx, newName(), () => work(tx)));
      const fail = (em: Em, work: (tx: Em) => unknown = () => {}) =>
        assert.rejects(lock(em, (tx) => Promise.resolve(work(tx)).then(never)), /must not run/);
      const sequels = {
        'a flush': (em: Em) => em.flush(),
        'a retry': (em: Em) => lock(em, () => {}).then(() => em.flush()),
      };

      for (const [name, change] of Object.entries(EARLIER_CHANGES)) {
        for (const [sequel, goOn] of Object.entries(sequels)) {
          test(`${sequel} saves ${name} from before the transaction`, async () => {
            const { em, wallet } = await earlierWallet();
            const isSaved = await change(em, wallet);
            await fail(em);
            assert.ok(await goOn(em).then(isSaved));
          });
        }
      }

      test('a flush reports the lost change of a many-to-many collection', async () => {
        const { em, wallet } = await earlierWallet();
        const group = em.create(Group, {});
        await em.flush();
        group.wallets.add(wallet);
        await fail(em);
        await refused(em.flush(), 'HF_ETRANSACTION', /lost the unsaved changes of .*Group\.wallets/);
      });

      test("no later flush deletes the failed work's orphan", async () => {
        const { em, id, wallet } = await earlierWallet();
        await addEntry(id).then(() => wallet.entries.load());
        await fail(em, () => wallet.entries.removeAll());
        await em.flush();
        assert.equal((await row(id)).entries.length, 1);
      });

      test('an entity that the failed work has deleted can be changed', async () => {
        const { em, id, wallet } = await earlierWallet();
        await fail(em, (tx) => tx.remove(wallet).flush());
        wallet.note = 'failed';
        await em.flush();
        assert.equal((await row(id)).note, 'failed');
      });

      test("no later flush writes the failed work's edit of a custom type", async () => {
        const { em, id, wallet } = await earlierWallet();
        wallet.tags = new Set(['old']);
        await em.flush();
        await fail(em, (tx) => wallet.tags?.add('new') && tx.flush());
        await em.flush();
        assert.deepEqual((await row(id)).tags, new Set(['old']));
      });

      test('a change that the work has flushed is gone, as without a lock', async () => {
        const { em, id, wallet } = await earlierWallet();
        wallet.note = 'paying';
        await fail(em, (tx) => tx.flush());
        await em.flush();
        assert.equal((await row(id)).note, 'new');
      });

      const calls: Record<string, (tx: Em, id: string, work: () => unknown) => Promise<unknown>> = { lockIn, onceIn };
      for (const [name, call] of Object.entries(calls)) {
        for (const isEarlier of [true, false]) {
          test(`retries of ${name} make each change once (earlier entity: ${isEarlier})`, () =>
            RequestContext.create(newRequest(), async () => {
              const [em, id] = [orm.em as Em, await newWallet()];
              if (isEarlier) await find(em, id);
              const work = async () => {
                const wallet = await em.findOneOrFail(Wallet, id, { populate: ['entries'] });
                wallet.balance -= 5;
                wallet.note = 'paid';
                wallet.settings.limits.push(2);
                wallet.entries.add(em.create(Entry, { id: newName(), wallet }));
              };
              await assert.rejects(transact(em, () => call(em, id, () => work().then(never))), /must not run/);
              await assert.rejects(transact(em, () => call(em, id, work).then(never)), /must not run/);
              await transact(em, () => call(em, id, work));
              await em.flush();
              const { balance, note, settings, entries } = await row(id);
              assert.deepEqual([balance, note, settings.limits, entries.length], [95, 'paid', [1, 2], 1]);
            }));
        }
      }
    }

    test('after em.rollback(), an entity from the transaction can record the failure', async () => {
      const [em, key] = [newRequest(), { region: 'north', id: newName() }];
      await newRequest().insert(Bill, { ...key, amount: 100 });
      await em.begin();
      const empty = async () => Object.assign(await em.findOneOrFail(Bill, key), { amount: 0 });
      const bill = await lockIn(em, key.id, empty);
      await em.rollback();
      bill.amount++;
      await em.flush();
      assert.equal((await newRequest().findOneOrFail(Bill, key)).amount, 101);
    });

    for (const [way, transact] of Object.entries(TRANSACTIONS)) {
      for (const [name, lock] of Object.entries(LOCKS)) {
        const run: Run = (em, id, body) => transact(em, (tx) => body(tx, () => lock(tx, id)));
        describe(`${name} in ${way}`, () => declarePrograms(run));
      }

      const isSilent = way === 'savepoint' && Utils.getORMVersion().startsWith('6.'); // it has no event for that
      if (!isSilent) describe(`the rollback of ${way}`, () => declareRollbacks(transact));

      test(`${way}: a failed onceIn loses no later change`, async () => {
        const [em, id] = [newRequest(), await newWallet()];
        const wallet = await transact(em, async (tx) => {
          const found = await find(tx, id);
          const work = () => {
            found.balance = 0;
            tx.create(Entry, { id: newName(), wallet: found });
            return never();
          };
          await assert.rejects(onceIn(tx, id, work), /must not run/);
          return found;
        });
        wallet.balance -= 5;
        await em.flush();
        assert.deepEqual(await row(id).then(({ balance, entries }) => [balance, entries.length]), [95, 0]);
      });
    }

    function declareRule(call: Call): void {
      test('an earlier entity gets the values of its row', async () => {
        const { em, id, wallet, set } = await earlierWallet();
        const { address } = wallet;
        await set(`balance = 70, note = NULL, address_city = 'Rome', settings = '{"limits": [2]}'`);
        await call(em, () => {
          assert.deepEqual([wallet.note, address.city, wallet.settings], [null, 'Rome', { limits: [2] }]);
          wallet.balance -= 5;
        });
        await set("note = 'later'");
        await em.flush();
        assert.deepEqual(await row(id).then(({ balance, note }) => [balance, note]), [65, 'later']);
      });

      test('an inserted entity gets a value that its insert has left out', async () => {
        const [em, id] = [newRequest(), newName()];
        const values = { balance: 1, untracked: 1, settings: { limits: [] }, address: { city: 'Oslo', zip: '1' } };
        const wallet = em.create(Wallet, { id, ...values });
        await em.flush();
        await query(target, `UPDATE wallet SET note = 'paid' WHERE id = '${id}'`);
        assert.equal(await call(em, () => wallet.note), 'paid');
      });

      test('an unsaved change survives, unless a rival has changed that value', async () => {
        const { em, id, wallet, set } = await earlierWallet();
        wallet.settings.limits.push(5);
        await set('balance = 70');
        await call(em, () => (wallet.balance -= 5));
        assert.deepEqual(await row(id).then(({ balance, settings }) => [balance, settings.limits]), [65, [1, 5]]);
        wallet.balance -= 5;
        await set('balance = 60');
        await refused(call(em, never), 'HF_ETRANSACTION', /Wallet.*have a new balance/);
      });

      test("a rival's soft delete hides an entity, and the program's own does not", async () => {
        const [own, other] = [await earlierWallet(), await earlierWallet()];
        for (const { em } of [own, other]) showOnly(em, Wallet, { balance: { $gt: 0 } });
        await call(own.em, () => (own.wallet.balance = 0));
        await call(own.em, () => {});
        await other.set('balance = 0');
        assert.equal(await call(other.em, (tx) => tx.findOne(Wallet, other.id)), null);
        assert.throws(() => other.wallet.balance, /Wallet.*a filter now hides it/);
      });

      test('a new version fails a write, unless refresh names the entity or its class', async () => {
        const [em, key] = [newRequest(), { region: 'north', id: newName() }];
        const bill = em.create(Bill, { ...key, amount: 100 });
        await call(em, () => bill.amount++).then(() => em.flush());
        await call(em, () => bill.amount++);
        for (const named of [bill, Bill]) {
          await query(target, `UPDATE bill SET amount = 70, version = version + 1 WHERE id = '${key.id}'`);
          await refused(call(em, () => bill.amount++), 'HF_ETRANSACTION', /Bill.*new version/);
          await call(em, () => (bill.amount -= 5), [named]);
          assert.equal((await newRequest().findOneOrFail(Bill, key)).amount, 65);
        }
        await refused(call(newRequest(), never, [bill]), 'HF_EINVALID', /refresh/);
      });

      test('a relation points to its present row', async () => {
        const [em, from, to] = [newRequest(), await newWallet(), await newWallet()];
        const entry = await em.findOneOrFail(Entry, await addEntry(from), { populate: ['wallet.entries'] });
        const { entries } = entry.wallet;
        await newRequest().nativeUpdate(Entry, entry.id, { wallet: to });
        await call(em, () => assert.deepEqual([entry.wallet.id, entry.wallet.balance, entries.length], [to, 100, 0]));
        assert.equal((await row(to)).entries.length, 1);
      });

      test('a collection that lacks a row is a conflict, unless refresh names its owner', async () => {
        const { em, id, wallet } = await earlierWallet();
        await wallet.entries.load();
        wallet.entries.add(em.create(Entry, { id: newName(), wallet }));
        assert.equal(await call(em, () => wallet.entries.count()), 1);
        await addEntry(id);
        assert.equal(await call(em, () => wallet.entries.count(), [wallet]), 2);
        await addEntry(id);
        await refused(call(em, never), 'HF_ETRANSACTION', /collection entries lacks a row/);
      });

      test('a collection never gains what its filter has left out', async () => {
        const id = await newWallet();
        await Promise.all([addEntry(id), addEntry(id, true)]);
        for (const strategy of ['select-in', 'joined'] as const) {
          const [em, populateWhere] = [newRequest(), { entries: { paid: false } }];
          const wallet = await em.findOneOrFail(Wallet, id, { populate: ['entries'], populateWhere, strategy });
          const counted = call(em, () => wallet.entries.count());
          if (strategy === 'joined') await refused(counted, 'HF_ETRANSACTION', /lacks a row/);
          else assert.equal(await counted, 1);
        }
      });

      test('a collection that was loaded without the filters keeps the rows that they hide', async () => {
        const [em, id] = [newRequest(), await newWallet()];
        const [unpaid] = await Promise.all([addEntry(id), addEntry(id, true)]);
        showOnly(em, Entry, { paid: false });
        const wallet = await em.findOneOrFail(Wallet, id, { populate: ['entries'], filters: false });
        assert.equal(await call(em, () => wallet.entries.count()), 2);
        await newRequest().nativeUpdate(Entry, unpaid, { wallet: await newWallet() });
        assert.equal(await call(em, () => wallet.entries.count()), 1);
      });

      test("a one-to-one relation that has no inverse side gets a rival's new partner", async () => {
        const [em, first, second] = [newRequest(), await newWallet(), await newWallet()];
        const card = await em.findOneOrFail(Card, await em.insert(Card, { id: newName(), user: null, wallet: first }));
        await newRequest().nativeUpdate(Card, card.id, { wallet: second });
        assert.equal(await call(em, () => card.wallet?.id), second);
        await em.flush();
        assert.equal((await newRequest().findOneOrFail(Card, card.id)).wallet?.id, second);
      });

      test('a crowd of requests with earlier entities loses no update', async () => {
        const id = await newWallet();
        const requests = Array.from({ length: 8 }, newRequest);
        const wallets = await Promise.all(requests.map((em) => find(em, id)));
        const debit = (em: Em, i: number) => store.withLock(id, () => call(em, () => (wallets[i] as Wallet).balance--));
        await Promise.all(requests.map(debit));
        assert.equal((await row(id)).balance, 92);
      });
    }

    for (const [name, call] of Object.entries(CALLS)) describe(`the rule in ${name}`, () => declareRule(call));

    /** The first try flushes its changes, and then fails as after a deadlock. */
    function retried(em: Em, work: (tx: Em) => unknown, retries = 1): Promise<void> {
      let tries = 0;
      const failingOnce = async (tx: Em) => {
        await work(tx);
        await tx.flush();
        if (tries++ === 0) throw new HoldfastError('HF_RETRY', 'a conflict');
      };
      return store.transaction(newName(), (fn) => em.transactional(fn), failingOnce, { retries });
    }

    test('a retry makes each change once, and keeps an unsaved one', async () => {
      const { em, id, wallet } = await earlierWallet();
      wallet.address.city = 'Rome';
      await retried(em, (tx) => {
        wallet.balance -= 5;
        wallet.address.zip += '2';
        wallet.settings.limits.push(5);
        tx.create(Entry, { id: newName(), wallet });
      });
      const { balance, address, settings, entries } = await row(id);
      assert.deepEqual([balance, address.city, address.zip, settings.limits], [95, 'Rome', '12', [1, 5]]);
      assert.equal(entries.length, 1);
    });

    /** Each has a transaction that flushes and fails, and then tries to save what the program has changed before. */
    const SECOND_TRIES: Record<string, (em: Em) => Promise<void>> = {
      'a retry': (em) => retried(em, () => {}),
      'a flush after failed work': (em) =>
        assert.rejects(CALLS.transaction(em, never), /must not run/).then(() => em.flush()),
    };
    for (const [name, tryAgain] of Object.entries(SECOND_TRIES)) {
      for (const [isLoaded, persist] of [[true, true], [true, false], [false, true], [false, false]]) {
        test(`${name} saves a new element (loaded collection: ${isLoaded}, persisted: ${persist})`, async () => {
          const { em, id, wallet } = await earlierWallet();
          await addEntry(id);
          if (isLoaded) await wallet.entries.load();
          wallet.entries.add(em.create(Entry, { id: newName(), wallet }, { persist }));
          await tryAgain(em);
          assert.deepEqual([(await row(id)).entries.length, (await wallet.entries.load()).length], [2, 2]);
        });
      }

      test(`${name} saves a new entity that only a relation knows`, async () => {
        const em = newRequest();
        const card = await em.findOneOrFail(Card, await em.insert(Card, { id: newName(), user: null }));
        const { id } = (card.user = em.create(User, { id: newName() }, { persist: false }));
        await tryAgain(em);
        assert.equal((await newRequest().findOneOrFail(User, id, { populate: ['card'] })).card?.id, card.id);
      });

      test(`${name} saves the changes of a reference`, async () => {
        const [em, id, other] = [newRequest(), await newWallet(), await newWallet()];
        const entry = em.getReference(Entry, await addEntry(other));
        (await (await find(em, id)).entries.load()).add(entry);
        entry.paid = true;
        await tryAgain(em);
        assert.deepEqual((await row(id)).entries.map(({ paid }) => paid), [true]);
      });

      test(`${name} reports the lost replacement of a collection that was not loaded`, async () => {
        const { em, id, wallet } = await earlierWallet();
        await addEntry(id);
        wallet.entries.set([em.create(Entry, { id: newName(), wallet })]);
        await refused(tryAgain(em), 'HF_ETRANSACTION', /lost the unsaved changes of Wallet\.entries/);
      });

      async function changeManyToMany(em: Em): Promise<void> {
        const group = em.create(Group, { wallets: [await find(em, await newWallet())] });
        await em.flush();
        group.wallets.set([await find(em, await newWallet())]);
        await refused(tryAgain(em), 'HF_ETRANSACTION', /lost the unsaved changes of .*Group\.wallets/);
        await em.flush();
      }

      test(`${name} reports the lost changes of a many-to-many collection`, () => changeManyToMany(newRequest()));

      test(`in a RequestContext, ${name} reports the lost changes of a many-to-many collection`, () =>
        RequestContext.create(newRequest(), () => changeManyToMany(orm.em as Em)));
    }

    /** Each runs the work twice, and flushes and rolls back the first try. */
    const RETRIES: Record<string, (em: Em, work: (tx: Em) => unknown) => Promise<void>> = {
      transaction: retried,
      async onceIn(em, work) {
        const once = (tx: Em) => onceIn(tx, newName(), async () => void (await work(tx)));
        await assert.rejects(em.transactional((tx) => once(tx).then(never)), /must not run/);
        await em.transactional(once);
      },
    };
    for (const [name, retry] of Object.entries(RETRIES)) {
      test(`a retry of ${name} inserts an entity that each try persists`, async () => {
        const [em, id] = [newRequest(), await newWallet()];
        const group = em.create(Group, { wallets: [await find(em, id)] }, { persist: false });
        await retry(em, (tx) => tx.persist(group));
        assert.equal(await newRequest().count(Group, { wallets: id }), 1);
      });

      const INCOMPLETE = {
        'a reference': (em: Em, id: string) => Promise.resolve(em.getReference(Wallet, id)),
        'a partly loaded entity': (em: Em, id: string) => em.findOneOrFail(Wallet, id, { fields: ['untracked'] }),
      };
      for (const [kind, get] of Object.entries(INCOMPLETE)) {
        test(`a retry of ${name} changes ${kind} that the work loads`, async () => {
          const [em, id] = [newRequest(), await newWallet()];
          await get(em, id);
          await retry(em, async (tx) => {
            const wallet = await tx.findOneOrFail(Wallet, { id, balance: { $gt: 0 } });
            Object.assign(wallet, { balance: wallet.balance - 5, note: 'paid' });
          });
          const { balance, note, settings } = await row(id);
          assert.deepEqual([balance, note, settings], [95, 'paid', { limits: [1] }]);
        });

        test(`a retry of ${name} sets a value of ${kind} without loading it`, async () => {
          const [em, id] = [newRequest(), await newWallet()];
          const wallet = await get(em, id);
          await retry(em, () => Object.assign(wallet, { note: 'paid' }));
          assert.equal((await row(id)).note, 'paid');
        });
      }
    }

    test('a retry finds a collection as it was', async () => {
      const { em, id, wallet } = await earlierWallet();
      await addEntry(id);
      await wallet.entries.load();
      await retried(em, (tx) => {
        wallet.entries.add(tx.create(Entry, { id: newName(), wallet }));
        wallet.balance = wallet.entries.reduce((count) => count + 1, 0);
      });
      assert.deepEqual(await row(id).then(({ balance, entries }) => [balance, entries.length]), [2, 2]);
    });

    test('a retry deletes an element again, and inserts an entity from before the call', async () => {
      const { em, id, wallet } = await earlierWallet();
      await addEntry(id);
      await wallet.entries.load();
      const user = em.create(User, { id: newName() });
      await retried(em, () => wallet.entries.removeAll());
      assert.deepEqual([(await row(id)).entries.length, await newRequest().count(User, user.id)], [0, 1]);
    });

    test('a retry inserts a new entity from before the call with its relations and a generated key', async () => {
      const [em, ids] = [newRequest(), [await newWallet(), await newWallet()]];
      const group = em.create(Group, { wallets: await em.find(Wallet, ids) });
      await retried(em, () => {});
      await em.flush(); // version 6 keeps an entity without a key out of a transaction
      const groups = await newRequest().find(Group, { wallets: ids }, { populate: ['wallets'] });
      assert.deepEqual(groups.map(({ id, wallets }) => [id, wallets.length]), [[group.id, 2]]);
    });

    test('a commit that is in doubt does not let a later flush insert a new entity again', async () => {
      const [em, id] = [newRequest(), await newWallet()];
      em.create(Group, { wallets: [await find(em, id)] });
      const begin: Begin<Em> = (fn) => em.transactional(fn).then(never);
      await refused(store.transaction(newName(), begin, () => {}), 'HF_EINDOUBT');
      await em.flush();
      assert.equal(await newRequest().count(Group, { wallets: id }), 1);
    });

    test('a failed transaction keeps the unsaved removal of an orphan', async () => {
      const { em, id, wallet } = await earlierWallet();
      await addEntry(id);
      (await wallet.entries.load()).removeAll();
      await assert.rejects(CALLS.transaction(em, never), /must not run/);
      await em.flush();
      assert.equal((await row(id)).entries.length, 0);
    });

    test('the rollback of a savepoint in the work keeps its orphans', async () => {
      const { em, id, wallet } = await earlierWallet();
      await addEntry(id);
      await wallet.entries.load();
      const failing = () => Promise.resolve(wallet.entries.removeAll()).then(never);
      await CALLS.transaction(em, (tx) => assert.rejects(tx.transactional(failing), /must not run/));
      await em.flush();
      assert.equal((await row(id)).entries.length, 1);
    });

    const FAILURES: Record<string, (tx: Em, wallet: Wallet) => Promise<unknown>> = {
      'loads and changes': (tx, { id }) => find(tx, id).then((found) => found.balance--),
      'changes': (_tx, wallet) => Promise.resolve((wallet.balance = 0)),
      'deletes': (tx, wallet) => tx.remove(wallet).flush(),
    };
    for (const [name, work] of Object.entries(FAILURES)) {
      test(`no later flush writes an earlier reference that failed work ${name}`, async () => {
        const [em, id] = [newRequest(), await newWallet()];
        const card = await em.findOneOrFail(Card, await em.insert(Card, { id: newName(), user: null, wallet: id }));
        const failing = (tx: Em) => work(tx, card.wallet as Wallet).then(never);
        await assert.rejects(CALLS.transaction(em, failing), /must not run/);
        await em.flush();
        assert.deepEqual(await row(id).then(({ balance, settings }) => [balance, settings]), [100, { limits: [1] }]);
        assert.equal((await newRequest().findOneOrFail(Card, card.id)).wallet?.id, id);
      });
    }

    test('no later flush writes the changes of failed work', async () => {
      const { em, id, wallet } = await earlierWallet();
      await assert.rejects(CALLS.transaction(em, () => wallet.balance-- && never()), /must not run/);
      await em.flush();
      assert.equal((await row(id)).balance, 100);
    });

    /** The work replaces the only element of an earlier collection, and then fails. */
    async function checkFailedReplacement(em: Em, run: (work: (tx: Em) => void) => Promise<void>): Promise<void> {
      const id = await newWallet();
      const entry = await addEntry(id);
      const wallet = await em.findOneOrFail(Wallet, id, { populate: ['entries'] });
      await run((tx) => {
        wallet.entries.removeAll();
        wallet.entries.add(tx.create(Entry, { id: newName(), wallet }));
        never();
      });
      await em.flush();
      assert.deepEqual((await row(id)).entries.getIdentifiers(), [entry]);
    }

    test("no later flush writes a failed transaction's changes of a collection", () => {
      const em = newRequest();
      return checkFailedReplacement(em, (work) => assert.rejects(CALLS.transaction(em, work), /must not run/));
    });

    function checkFailedOnce(em: Em): Promise<void> {
      return checkFailedReplacement(em, (work) =>
        em.transactional((tx) => assert.rejects(onceIn(tx, newName(), () => work(tx)), /must not run/)),
      );
    }

    test("no later flush writes a failed onceIn's changes of a collection", () => checkFailedOnce(newRequest()));

    test("in a RequestContext, no later flush writes a failed onceIn's changes of a collection", () =>
      RequestContext.create(orm.em, () => checkFailedOnce(orm.em as Em)));

    test('after a transaction with onceIn, an earlier collection loads, and its orphans are deleted', async () => {
      const { em, id, wallet } = await earlierWallet();
      await addEntry(id);
      await em.transactional((tx) => onceIn(tx, newName(), () => {}));
      assert.equal((await wallet.entries.load()).length, 1);
      wallet.entries.removeAll();
      await em.flush();
      assert.equal((await row(id)).entries.length, 0);
    });

    const ROLLBACKS: Record<string, (em: Em) => Promise<unknown>> = {
      'a failed transaction': (em) => CALLS.transaction(em, never),
      'a failed onceIn': (em) => em.transactional((tx) => onceIn(tx, newName(), never)),
      'a rollback that follows onceIn': (em) => em.transactional((tx) => onceIn(tx, newName(), () => {}).then(never)),
      'a failed onceIn in a savepoint': (em) =>
        CALLS.transaction(em, (tx) => tx.transactional((inner) => onceIn(inner, newName(), never))),
    };

    async function checkOrphansAfter(rollBack: (em: Em) => Promise<unknown>, em: Em): Promise<void> {
      const id = await newWallet();
      await addEntry(id);
      const wallet = await find(em, id);
      await assert.rejects(rollBack(em), /must not run/);
      const [entry] = await wallet.entries.loadItems();
      assert.equal(entry, await em.findOne(Entry, { wallet: id }));
      wallet.entries.removeAll();
      await em.flush();
      assert.equal((await row(id)).entries.length, 0);
    }

    for (const [name, rollBack] of Object.entries(ROLLBACKS)) {
      test(`an earlier collection loads and deletes its orphans after ${name}`, () =>
        checkOrphansAfter(rollBack, newRequest()));

      test(`in a RequestContext, an earlier collection loads and deletes its orphans after ${name}`, () =>
        RequestContext.create(orm.em, () => checkOrphansAfter(rollBack, orm.em as Em)));
    }

    test('an earlier collection deletes its orphans after two transactions that have overlapped', () =>
      checkOrphansAfter(async (em) => {
        const [first, second] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
        const committed = CALLS.transaction(em, () => Promise.all([first.resolve(), second.promise]));
        await first.promise;
        await CALLS.transaction(em, () => Promise.all([second.resolve(), committed]).then(never));
      }, newRequest()));

    test("the search for an entity's owner reads and writes nothing, whatever the program's filters", async (t) => {
      const cond = ({ note }: { note?: string }) => ({ note });
      const filtered = await ormOf(target, { filters: { tenant: { cond, entity: ['Wallet'] } }, flushMode: 'always' });
      t.after(() => filtered.close());
      const [em, id] = [filtered.em.fork() as Em, await newWallet()];
      const wallet = await em.findOneOrFail(Wallet, id, { filters: { tenant: { note: 'new' } } });
      wallet.balance = 1;
      const reads = t.mock.method(em.getDriver(), 'findOne');
      const seen: number[] = [];
      const work = () => seen.push(wallet.balance) && never();
      await assert.rejects(store.transaction([], (fn) => em.transactional(fn), work, { key: newName() }), /must not/);
      assert.deepEqual([reads.mock.callCount(), seen, (await row(id)).balance], [0, [1], 100]);
    });

    test('what is left running of failed work cannot write outside the transaction', async () => {
      const { em, id } = await earlierWallet();
      const kept = Promise.withResolvers<Em>();
      const work = (tx: Em) => {
        kept.resolve(tx);
        never();
      };
      await assert.rejects(CALLS.transaction(em, work), /must not run/);
      await assert.rejects((await kept.promise).nativeUpdate(Wallet, id, { balance: 1 }));
      assert.equal((await row(id)).balance, 100);
    });

    test('an earlier collection can be loaded after a transaction, whether or not that has failed', async () => {
      const [failed, committed] = [await earlierWallet(), await earlierWallet()];
      await assert.rejects(CALLS.transaction(failed.em, never), /must not run/);
      await CALLS.transaction(committed.em, () => {});
      for (const { id, wallet } of [failed, committed]) {
        await addEntry(id);
        assert.equal((await wallet.entries.load()).length, 1);
      }
    });

    if (!isFirst) return;

    /** The first user has the card. Unless the card is loaded, the entity manager has only a reference to it. */
    async function earlierCard(isLoaded: boolean) {
      const [em, id, users] = [newRequest(), newName(), [newName(), newName()]];
      await em.insertMany(User, users.map((user) => ({ id: user })));
      await em.insert(Card, { id, user: users[0] });
      if (isLoaded) await em.findOneOrFail(Card, id);
      const [first, second] = [await em.findOneOrFail(User, users[0]), await em.findOneOrFail(User, users[1])];
      return { em, card: em.getReference(Card, id), first, second };
    }

    type Cast = Awaited<ReturnType<typeof earlierCard>>;

    /** Gives the user in the card's row after the change, which a transaction writes. */
    async function userAfter(change: (cast: Cast) => unknown, isLoaded: boolean, call: Call): Promise<string> {
      const cast = await earlierCard(isLoaded);
      change(cast);
      await call(cast.em, () => {});
      const stored = await newRequest().findOne(Card, cast.card.id);
      if (!stored) return 'no card';
      return (['first', 'second'] as const).find((name) => cast[name].id === stored.user?.id) ?? 'neither';
    }

    const CHANGES: Record<string, (cast: Cast) => unknown> = {
      'a switch': ({ card, second }) => (card.user = second),
      'a switch from the inverse side': ({ card, second }) => (second.card = card),
      'a new partner': ({ em, card }) => (card.user = em.create(User, { id: newName() })),
      'a separation': ({ card }) => (card.user = null),
      'a separation from the inverse side': ({ first }) => (first.card = null),
      'a removal': ({ em, card }) => em.remove(card),
    };

    for (const isLoaded of [true, false]) {
      describe(`a one-to-one relation whose owner is ${isLoaded ? 'loaded' : 'a reference'}`, () => {
        for (const [name, change] of Object.entries(CHANGES)) {
          test(`${name} that is unsaved is written as without a lock`, async () => {
            const expected = await userAfter(change, isLoaded, (em, work) => em.transactional(async (tx) => work(tx)));
            assert.equal(await userAfter(change, isLoaded, CALLS.lockIn), expected);
          });
        }

        test("a rival's switch is a conflict", async () => {
          const { em, card, second } = await earlierCard(isLoaded);
          await newRequest().nativeUpdate(Card, card.id, { user: second.id });
          await refused(CALLS.lockIn(em, never), 'HF_ETRANSACTION', /its row has another/);
        });

        test("a rival's first partner is seen, and is a conflict with an unsaved one", async () => {
          for (const hasSwitched of [false, true]) {
            const { em, card, second } = await earlierCard(isLoaded);
            const id = await newRequest().insert(Card, { id: newName(), user: second.id });
            if (hasSwitched) card.user = second;
            const seen = CALLS.lockIn(em, () => second.card?.id);
            if (hasSwitched) await refused(seen, 'HF_ETRANSACTION', /its row has another/);
            else assert.equal(await seen, id);
          }
        });
      });
    }

    test('an orphan that has the key of its former partner is removed', async () => {
      const { em, first } = await earlierCard(true);
      await em.persist(em.create(Profile, { user: first })).flush();
      first.profile = null;
      await CALLS.lockIn(em, () => assert.ok(!first.profile));
      assert.equal(await newRequest().count(Profile, { user: first.id }), 0);
    });

    test('a lock sends one statement for each class and each loaded collection', async (t) => {
      const em = newRequest();
      const ids = await Promise.all(Array.from({ length: 30 }, newWallet));
      await Promise.all(ids.map((id) => addEntry(id)));
      await em.find(Wallet, ids, { populate: ['entries'] });
      const reads = t.mock.method(em.getDriver(), 'find');
      await CALLS.lockIn(em, () => {});
      assert.equal(reads.mock.callCount(), 3);
    });

    test('a lock refuses a cache of all results, and a key alone does not', async (t) => {
      const cached = await ormOf(target, { resultCache: { global: true } });
      const type = target.isMysql ? 'mysql' : 'postgres';
      const source = await new DataSource({ type, url: target.url, cache: { alwaysEnabled: true } }).initialize();
      t.after(() => Promise.all([cached.close(), source.destroy()]));
      await installGuards(source);
      const begins = [(fn) => cached.em.fork().transactional(fn), (fn) => source.transaction(fn)] as Begin<object>[];
      const refusal = ['HF_ETRANSACTION', /(resultCache\.global|cache\.alwaysEnabled).*lockOnly/] as const;
      for (const begin of begins) {
        const inTransaction = (work: (tx: object) => unknown) => store.transaction([], begin, work, { key: newName() });
        await refused(store.transaction(newName(), begin, never), ...refusal);
        await refused(inTransaction((tx) => lockIn(tx, newName(), never)), ...refusal);
        await refused(inTransaction((tx) => store.withLock(newName(), (grant) => grant.guard(tx))), ...refusal);
        await inTransaction(() => {});
        const options = { lockOnly: true };
        await store.transaction(newName(), begin, (tx) => lockIn(tx, newName(), options), options);
      }
    });

    test('an entity manager cannot be adapted without its hooks', () => {
      assert.throws(() => adapt(newRequest(), 'mysql', never), { code: 'HF_EINVALID', message: /without adapt/ });
    });
  });
}
