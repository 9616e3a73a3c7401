// SPDX-License-Identifier: MIT
/** The reload of MikroORM's earlier entities harms no program that is right without a lock. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { after, before, describe, test, type TestContext } from 'node:test';
import { EntitySchema, IsolationLevel, LockMode, MikroORM, RequestContext, type Collection } from '@mikro-orm/core';
import type { SqlEntityManager as Em } from '@mikro-orm/postgresql';
import { lockIn, onceIn, type RefreshOption } from 'holdfast-locks';
import { createConnection } from 'mysql2/promise';
import { never, newName, query, refused, store, targets, until } from './bank.mjs';

interface Buyer {
  id: string;
  credit: number;
  secret: string;
  version?: number;
  tickets: Collection<Ticket>;
}

interface Ticket {
  id: string;
  concert: string;
  buyer: Buyer;
}

const Buyer: EntitySchema<Buyer> = new EntitySchema<Buyer>({
  name: 'Buyer',
  properties: {
    id: { type: 'string', primary: true },
    credit: { type: 'number' },
    secret: { type: 'string' },
    version: { type: 'number', version: true },
    tickets: { kind: '1:m', entity: () => Ticket, mappedBy: 'buyer' },
  },
});
const Ticket: EntitySchema<Ticket> = new EntitySchema<Ticket>({
  name: 'Ticket',
  properties: {
    id: { type: 'string', primary: true },
    concert: { type: 'string' },
    buyer: { kind: 'm:1', entity: () => Buyer },
  },
});
const Concert = new EntitySchema<{ id: string }>({
  name: 'Concert',
  properties: { id: { type: 'string', primary: true } },
});

const BUYER = 'buyer (id VARCHAR(64) PRIMARY KEY, credit INT, secret TEXT, version INT DEFAULT 1)';
const TABLES = [
  BUYER,
  'ticket (id VARCHAR(64) PRIMARY KEY, concert VARCHAR(64), buyer_id VARCHAR(64))',
  'concert (id VARCHAR(64) PRIMARY KEY)',
];

const inOtherTask = AsyncLocalStorage.snapshot();

type Call = <T>(em: Em, name: string, work: (em: Em) => T | PromiseLike<T>, options?: RefreshOption) => Promise<T>;

/** Each is the first step of its transaction. */
const LOCKS: Record<string, Call> = {
  lockIn: (em, name, work, options) => em.transactional((tx) => lockIn(tx, name, () => work(tx), options)),
  guard: (em, name, work, options) =>
    store.withLock(name, (grant) => em.transactional((tx) => grant.guard(tx, options).then(() => work(tx)))),
  transaction: (em, name, work, options) => store.transaction(name, (fn) => em.transactional(fn), work, options),
};
const FIRST_STEPS: Record<string, Call> = {
  ...LOCKS,
  'lockIn of two names': (em, name, work) => em.transactional((tx) => lockIn(tx, [name, newName()], () => work(tx))),
  'a key': (em, _name, work) =>
    store.transaction([], (fn) => em.transactional(fn), work, { key: newName() }) as Promise<never>,
};

const share: Call = (em, name, work) => em.transactional((tx) => lockIn(tx, [], () => work(tx), { shared: [name] }));
/** The call under test, and its rival's. */
const READER_AND_WRITER = { 'the rival shares': [LOCKS.lockIn, share], 'the caller shares': [share, LOCKS.lockIn] };

type Lock = (tx: Em, refresh?: object[]) => Promise<unknown>;

const LATER_LOCKS: Record<string, Lock> = {
  lockIn: (tx, refresh) => lockIn(tx, newName(), () => {}, { refresh }),
  guard: (tx, refresh) => store.withLock(newName(), (grant) => grant.guard(tx, { refresh })),
  'lockIn inside onceIn': (tx, refresh) => onceIn(tx, newName(), () => lockIn(tx, newName(), () => {}, { refresh })),
};

const FOR_UPDATE = { lockMode: LockMode.PESSIMISTIC_WRITE } as const;
const LOCKING_READS: Record<string, (tx: Em, id: string) => Promise<Buyer>> = {
  'a find with a lock': (tx, id) => tx.findOneOrFail(Buyer, id, FOR_UPDATE),
  'a shared lock': (tx, id) => tx.findOneOrFail(Buyer, id, { lockMode: LockMode.PESSIMISTIC_READ }),
  'a refresh with a lock': async (tx, id) => (await tx.refresh(await tx.findOneOrFail(Buyer, id), FOR_UPDATE)) as Buyer,
  'a query builder with a lock': (tx, id) =>
    tx.qb(Buyer).where({ id }).setLockMode(FOR_UPDATE.lockMode).getSingleResult() as Promise<Buyer>,
};

for (const target of targets) {
  describe(`reloads at ${target.url}`, () => {
    let orm: MikroORM;
    const newRequest = () => orm.em.fork() as Em;
    const newBuyer = () => newRequest().insert(Buyer, { id: newName(), credit: 100, secret: 's', version: 1 });
    const creditOf = async (id: string) => (await newRequest().findOneOrFail(Buyer, id)).credit;

    async function earlierBuyer() {
      const [em, id] = [newRequest(), await newBuyer()];
      const set = (sql: string) => query(target, `UPDATE buyer SET ${sql} WHERE id = '${id}'`);
      return { em, id, buyer: await em.findOneOrFail(Buyer, id), set };
    }

    const WAITERS = target.isMysql
      ? "information_schema.processlist WHERE db = DATABASE() AND info RLIKE '(INTO|FROM) holdfast_guard[s]' AND " +
        "info NOT RLIKE 'CONCAT_W[S]'"
      : "pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";
    const untilWaiting = () => until(async () => (await query(target, `SELECT 1 FROM ${WAITERS}`)).length > 0);

    before(async () => {
      for (const table of TABLES) await query(target, `CREATE TABLE ${table}`);
      const { defineConfig } = await import(target.isMysql ? '@mikro-orm/mysql' : '@mikro-orm/postgresql');
      const settings = { clientUrl: target.url, ensureDatabase: false, entities: [Buyer, Ticket, Concert] };
      orm = await MikroORM.init(defineConfig(settings));
    });

    after(async () => {
      await orm.close();
      await query(target, 'DROP TABLE buyer, ticket, concert');
    });

    function declareSnapshots(call: Call): void {
      test('the work still sees a commit that follows the lock', async () => {
        const { em, id, buyer, set } = await earlierBuyer();
        await buyer.tickets.load();
        await set('credit = 70');
        const concert = newName();
        const seen = await call(em, id, async (tx) => {
          await query(target, `INSERT INTO concert VALUES ('${concert}')`);
          return [buyer.credit, await tx.count(Concert, concert)];
        });
        assert.deepEqual(seen, [70, 1]);
      });

      for (const callersOfName of [1, 2]) {
        test(`a sale with FOR UPDATE sells each seat once (callers of each name: ${callersOfName})`, async () => {
          const [seats, concert] = [3, await newRequest().insert(Concert, { id: newName() })];
          const sell = async (tx: Em, buyer: Buyer) => {
            await tx.findOne(Concert, concert, { lockMode: LockMode.PESSIMISTIC_WRITE });
            if ((await tx.count(Ticket, { concert })) < seats) tx.create(Ticket, { id: newName(), concert, buyer });
          };
          const requests = await Promise.all(Array.from({ length: 8 }, earlierBuyer));
          const nameOf = (index: number) => `${concert}:${Math.floor(index / callersOfName)}`;
          await Promise.all(requests.map(({ em, buyer }, index) => call(em, nameOf(index), (tx) => sell(tx, buyer))));
          assert.equal(await newRequest().count(Ticket, { concert }), seats);
        });
      }
    }

    /** Calls back before each statement that MikroORM's driver reads with, and gives the number of rows. */
    function watchReads(t: TestContext, onRead: () => unknown = () => {}): { rows: number } {
      const [driver, count] = [orm.em.getDriver(), { rows: 0 }];
      const find = driver.find.bind(driver);
      t.mock.method(driver, 'find', async (...args: Parameters<typeof find>) => {
        const rows = await find(...args);
        count.rows += rows.length;
        await onRead();
        return rows;
      });
      return count;
    }

    function declareRivals(call: Call): void {
      for (const rivals of [1, 2]) {
        test(`the entities show each holder that has followed a reload (holders: ${rivals})`, async (t) => {
          const { em, id, buyer } = await earlierBuyer();
          const rival = await createConnection(target.url);
          t.after(() => rival.end());
          let left = rivals;
          watchReads(t, async () => {
            if (left-- <= 0) return;
            await rival.query('BEGIN');
            await lockIn(rival, id, () => rival.query('UPDATE buyer SET credit = credit - 1 WHERE id = ?', [id]));
            await rival.query('COMMIT');
          });
          const concert = newName();
          const [credit, found] = await call(em, id, async (tx) => {
            await query(target, `INSERT INTO concert VALUES ('${concert}')`);
            return [buyer.credit, await tx.count(Concert, concert)];
          });
          assert.equal(credit, 100 - rivals);
          if (rivals === 1) assert.equal(found, 1);
        });
      }
    }

    if (target.isMysql) {
      for (const [name, call] of Object.entries(FIRST_STEPS)) describe(name, () => declareSnapshots(call));
      describe('lockIn with rivals', () => declareRivals(LOCKS.lockIn));

      for (const [roles, [own, other]] of Object.entries(READER_AND_WRITER)) {
        test(`the entities show a holder that has followed a reload (${roles})`, async (t) => {
          const { em, id, buyer } = await earlierBuyer();
          await share(newRequest(), id, () => {}); // only a name's first reader changes its row
          const rival = await createConnection(target.url);
          t.after(() => rival.end());
          let left = 1;
          watchReads(t, async () => {
            if (left-- <= 0) return;
            const write = () => rival.query('UPDATE buyer SET credit = 70 WHERE id = ?', [id]);
            await rival.query('BEGIN');
            await (other === share ? lockIn(rival, [], write, { shared: [id] }) : lockIn(rival, id, write));
            await rival.query('COMMIT');
          });
          assert.equal(await own(em, id, () => buyer.credit), 70);
        });
      }

      test('a guard shows the holder for which it has waited', async (t) => {
        for (const call of [LOCKS.guard, LOCKS.transaction]) {
          const { em, id, buyer } = await earlierBuyer();
          const rival = await createConnection(target.url);
          t.after(() => rival.end());
          await rival.query('BEGIN');
          await lockIn(rival, id, () => rival.query('UPDATE buyer SET credit = 70 WHERE id = ?', [id]));
          const reads = watchReads(t, () => rival.query('COMMIT'));
          assert.deepEqual([await call(em, id, () => buyer.credit), reads.rows], [70, 2]);
          t.mock.restoreAll();
        }
      });

      test("another task's write during the reload is kept", async (t) => {
        const [{ em, id }, concert] = [await earlierBuyer(), newName()];
        const [reloading, written] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()];
        watchReads(t, () => Promise.all([reloading.resolve(), written.promise]));
        await em.transactional(async (tx) => {
          written.resolve(reloading.promise.then(() => tx.insert(Concert, { id: concert })));
          await lockIn(tx, id, () => {});
        });
        assert.equal(await newRequest().count(Concert, concert), 1);
      });

      test('a lock that follows a write keeps it, and shows the holder for which it has waited', async (t) => {
        const [{ em, id, buyer }, concert] = [await earlierBuyer(), newName()];
        const rival = await createConnection(target.url);
        t.after(() => rival.end());
        await rival.query('BEGIN');
        await lockIn(rival, id, () => rival.query('UPDATE buyer SET credit = 70 WHERE id = ?', [id]));
        const credit = em.transactional(async (tx) => {
          await tx.insert(Concert, { id: concert });
          return lockIn(tx, id, () => buyer.credit);
        });
        await untilWaiting();
        await rival.query('COMMIT');
        assert.deepEqual([await credit, await newRequest().count(Concert, concert)], [70, 1]);
      });
    }

    /** Runs the body in a transaction whose snapshot has missed the rival's statements. */
    function afterRival<T>(em: Em, statements: string[], body: (tx: Em) => Promise<T>, options = {}): Promise<T> {
      return em.transactional(async (tx) => {
        await tx.execute('/*M!101108 SET innodb_snapshot_isolation = OFF */');
        try {
          await tx.count(Concert);
          for (const sql of statements) await query(target, sql);
          return await body(tx);
        } finally {
          await tx.execute('/*M!101108 SET innodb_snapshot_isolation = DEFAULT */');
        }
      }, options);
    }

    function declareLockingReads(lock: Lock): void {
      const raise = (id: string, more = '') => `UPDATE buyer SET credit = 1000 ${more} WHERE id = '${id}'`;
      for (const [name, read] of Object.entries(LOCKING_READS)) {
        for (const isEarlier of [false, true]) {
          test(`an entity keeps the values of ${name} (loaded before the transaction: ${isEarlier})`, async () => {
            // MikroORM 6 gives an earlier entity the values of a later find, but not its version.
            for (const more of isEarlier ? [''] : ['', ', version = 2']) {
              const { em, id } = await earlierBuyer();
              await afterRival(isEarlier ? em : newRequest(), [raise(id, more)], async (tx) => {
                const buyer = await read(tx, id);
                await lock(tx);
                buyer.credit++;
              });
              assert.equal(await creditOf(id), 1001);
            }
          });
        }
      }

      test('an entity whose row is newer than the snapshot is not gone', async () => {
        const id = newName();
        await afterRival(newRequest(), [`INSERT INTO buyer VALUES ('${id}', 1000, 's', 1)`], async (tx) => {
          const buyer = await tx.findOneOrFail(Buyer, id, FOR_UPDATE);
          await lock(tx, [buyer]);
          buyer.credit++;
        });
        assert.equal(await creditOf(id), 1001);
      });

      test('a populated collection and relation keep the rows of a locking read', async () => {
        const [id, former, sold, moved] = [await newBuyer(), await newBuyer(), newName(), newName()];
        await query(target, `INSERT INTO ticket VALUES ('${sold}', '', '${id}'), ('${moved}', '', '${former}')`);
        const move = `UPDATE ticket SET buyer_id = '${id}' WHERE id = '${moved}'`;
        await afterRival(newRequest(), [`DELETE FROM ticket WHERE id = '${sold}'`, move], async (tx) => {
          const buyer = await tx.findOneOrFail(Buyer, id, { ...FOR_UPDATE, populate: ['tickets'], strategy: 'joined' });
          await lock(tx, [buyer]);
          assert.deepEqual(buyer.tickets.map((ticket) => [ticket.id, ticket.buyer.id]), [[moved, id]]);
        });
      });

      test('a collection is not loaded again at the cost of a locking read', async () => {
        const { em, id, buyer } = await earlierBuyer();
        const [gone, kept] = [newName(), newName()];
        await query(target, `INSERT INTO ticket VALUES ('${gone}', '', '${id}'), ('${kept}', '', '${id}')`);
        await buyer.tickets.load();
        await query(target, `DELETE FROM ticket WHERE id = '${gone}'`);
        const rival = [`UPDATE ticket SET concert = 'new' WHERE id = '${kept}'`];
        const work = (tx: Em) => tx.findOneOrFail(Ticket, kept, FOR_UPDATE).then(() => lock(tx));
        await refused(afterRival(em, rival, work), 'HF_ETRANSACTION', /locking read.*first query.*lockOnly/);
      });

      test("an entity gets the transaction's own write after a locking read", async () => {
        const id = await newBuyer();
        await afterRival(newRequest(), [raise(id)], async (tx) => {
          const buyer = await tx.findOneOrFail(Buyer, id, FOR_UPDATE);
          await tx.execute(`UPDATE buyer SET credit = credit + 5 WHERE id = '${id}'`);
          await lock(tx);
          assert.equal(buyer.credit, 1005);
        });
      });

      test("an entity gets the snapshot's newer values, and its row stays free", async () => {
        const { em, id, buyer, set } = await earlierBuyer();
        await set('credit = 70');
        await afterRival(em, [raise(id)], async (tx) => {
          await lock(tx);
          const rows = await query(target, `SELECT credit FROM buyer WHERE id = '${id}' FOR UPDATE NOWAIT`);
          assert.deepEqual([buyer.credit, rows], [70, [[1000]]]);
        });
      });

      test("at READ COMMITTED, an entity of the transaction gets a rival's values", async () => {
        const id = await newBuyer();
        const work = async (tx: Em) => {
          const buyer = await tx.findOneOrFail(Buyer, id);
          await query(target, raise(id));
          await lock(tx);
          return buyer.credit;
        };
        assert.equal(await afterRival(newRequest(), [], work, { isolationLevel: IsolationLevel.READ_COMMITTED }), 1000);
      });
    }

    if (target.isMysql) {
      for (const [name, lock] of Object.entries(LATER_LOCKS)) {
        describe(`${name} after a read`, () => declareLockingReads(lock));
      }

      test('a lock after a read needs no second connection of the pool', async (t) => {
        const { defineConfig } = await import('@mikro-orm/mysql');
        const settings = { clientUrl: target.url, entities: [Buyer, Ticket, Concert], pool: { min: 0, max: 1 } };
        const small = await MikroORM.init(defineConfig(settings));
        t.after(() => small.close());
        const [em, id] = [small.em.fork() as unknown as Em, await newBuyer()];
        const buyer = await em.findOneOrFail(Buyer, id);
        await query(target, `UPDATE buyer SET credit = 70 WHERE id = '${id}'`);
        assert.equal(await afterRival(em, [], (tx) => lockIn(tx, id, () => buyer.credit)), 70);
      });

      test('a lock after a read refuses if it cannot learn whether an entity or the snapshot is newer', async (t) => {
        const { em, id, set } = await earlierBuyer();
        await set('credit = 70');
        let reads = 0;
        watchReads(t, () => assert.ok(reads++ === 0, 'the second connection has failed'));
        const call = afterRival(em, [], (tx) => lockIn(tx, id, never));
        await refused(call, 'HF_ETRANSACTION', /Buyer differs.*first query.*lockOnly/);
      });
    }

    function declareRule(call: Call): void {
      test('a deleted row fails only the work that uses its entity', async () => {
        const { em, id, buyer } = await earlierBuyer();
        await newRequest().nativeDelete(Buyer, id);
        assert.equal(await call(em, id, (tx) => tx.findOne(Buyer, buyer.id)), null);
        await refused(call(em, id, () => buyer.credit), 'HF_ETRANSACTION', /Buyer.*row is gone.*lockOnly/);
        await em.flush();
        assert.deepEqual([await em.findOne(Buyer, id), await newRequest().count(Buyer, id)], [null, 0]);
      });

      test('in a RequestContext, a deleted element leaves its collection, also after failed work', () =>
        RequestContext.create(orm.em, async () => {
          const [em, id] = [orm.em as Em, await newBuyer()];
          const ticket = await em.insert(Ticket, { id: newName(), concert: '', buyer: id });
          const { tickets } = await em.findOneOrFail(Buyer, id, { populate: ['tickets'] });
          await newRequest().nativeDelete(Ticket, ticket);
          await assert.rejects(call(em, id, never), /must not run/);
          await em.flush();
          const seen = await call(em, id, async () => (await em.findOneOrFail(Buyer, id)).tickets.length);
          await em.flush();
          assert.deepEqual([seen, tickets.length <= 1, await em.findOne(Ticket, ticket)], [0, true, null]);
        }));

      test('a deleted row fails the lock if its entity is changed, or another refers to it', async () => {
        const [changed, needed] = [await earlierBuyer(), await earlierBuyer()];
        changed.buyer.credit--;
        await needed.em.persist(needed.em.create(Ticket, { id: newName(), concert: '', buyer: needed.buyer })).flush();
        for (const { em, id } of [changed, needed]) {
          await newRequest().nativeDelete(Buyer, id);
          await refused(call(em, id, never), 'HF_ETRANSACTION', /Buyer.*row is gone.*lockOnly/);
        }
      });

      test('a new version fails only a write of its entity, until refresh names that', async () => {
        const { em, id, buyer, set } = await earlierBuyer();
        await set('credit = 70, version = 2');
        assert.deepEqual(await call(em, id, () => [buyer.credit, buyer.version]), [70, 2]);
        const refusal = ['HF_ETRANSACTION', /Buyer.*new version.*refresh.*lockOnly/] as const;
        await refused(call(em, id, () => buyer.credit--), ...refusal);
        await call(em, id, () => buyer.credit--, { refresh: [buyer] });
        assert.equal(await creditOf(id), 69);
        await set('version = 9');
        await call(em, id, () => {});
        await refused(em.remove(buyer).flush(), ...refusal);
      });

      test('lockOnly reloads only what refresh names', async (t) => {
        const { em, id, buyer, set } = await earlierBuyer();
        const other = await em.findOneOrFail(Buyer, await newBuyer());
        await set('credit = 70, version = 2');
        await newRequest().nativeDelete(Buyer, other.id);
        const reads = watchReads(t);
        assert.deepEqual(await call(em, id, () => [buyer.credit, other.credit], { lockOnly: true }), [100, 100]);
        assert.equal(reads.rows, 0);
        const seen = await call(em, id, () => [reads.rows, buyer.credit--], { lockOnly: true, refresh: [buyer] });
        assert.deepEqual([seen, other.credit, await creditOf(id)], [[1, 70], 100, 69]);
      });

      test('an entity does not gain the fields that its query has left out', async () => {
        const [em, id] = [newRequest(), await newBuyer()];
        const buyer = await em.findOneOrFail(Buyer, id, { fields: ['credit'] });
        assert.equal(await call(em, id, () => (buyer as Buyer).secret), undefined);
      });

      test("the call leaves MikroORM's configuration as it was", async () => {
        const settings = () => [Object.keys(orm.config.get('filters')), orm.config.get('onQuery')];
        const [{ em, id }, [, onQuery]] = [await earlierBuyer(), settings()];
        assert.deepEqual([await call(em, id, settings), settings()], [[[], onQuery], [[], onQuery]]);
      });
    }

    for (const [name, call] of Object.entries(LOCKS)) describe(`the rule in ${name}`, () => declareRule(call));

    test('in a savepoint, a new version or a deleted row fails the lock', async () => {
      const [updated, deleted] = [await earlierBuyer(), await earlierBuyer()];
      await updated.set('version = 2');
      await newRequest().nativeDelete(Buyer, deleted.id);
      for (const { em, id } of [updated, deleted]) {
        await refused(em.transactional((tx) => LOCKS.lockIn(tx, id, never)), 'HF_ETRANSACTION', /lockOnly/);
      }
    });

    test('a guard takes lockOnly from its grant, and lockIn with that option does not flush', async () => {
      const { em, id, buyer, set } = await earlierBuyer();
      await set('credit = 70');
      await store.withLock(id, (grant) => em.transactional((tx) => grant.guard(tx)), { lockOnly: true });
      await em.transactional(async (tx) => {
        const concert = tx.create(Concert, { id: newName() });
        await lockIn(tx, id, () => {}, { lockOnly: true });
        assert.deepEqual([buyer.credit, tx.getUnitOfWork().getPersistStack().has(concert)], [100, true]);
      });
      await refused(LOCKS.lockIn(em, id, never, { lockOnly: 1 as never }), 'HF_EINVALID', /lockOnly/);
    });

    /** Locks the first of many buyers, so that the entity manager has reloaded them all. */
    async function beginBatch() {
      const [em, ids] = [newRequest(), Array.from({ length: 120 }, newName)];
      await em.insertMany(Buyer, ids.map((id) => ({ id, credit: 100, secret: 's', version: 1 })));
      const buyers = await em.find(Buyer, ids);
      await LOCKS.lockIn(em, newName(), () => {});
      return { em, buyers };
    }

    const debit = ({ id }: Buyer) =>
      LOCKS.lockIn(newRequest(), id, (tx) => tx.execute(`UPDATE buyer SET credit = credit - 1 WHERE id = '${id}'`));

    describe('a batch of transaction locks', () => {
      if (!target.isMysql) {
        test('reads each row only a few times', async (t) => {
          const { em, buyers } = await beginBatch();
          const reads = watchReads(t);
          for (const buyer of buyers.slice(0, 10)) await LOCKS.lockIn(em, buyer.id, () => buyer.credit--);
          assert.ok(reads.rows <= 20, `it has read ${reads.rows} rows`);
        });
      }

      test('shows a holder that has come since the last reload', async () => {
        const { em, buyers: [buyer] } = await beginBatch();
        for (const credit of [99, 98]) {
          await debit(buyer);
          assert.equal(await LOCKS.lockIn(em, buyer.id, () => buyer.credit), credit);
          await LOCKS.lockIn(em, newName(), () => {});
        }
      });

      for (const [roles, [own, other]] of Object.entries(READER_AND_WRITER)) {
        test(`shows a holder of a shared name (${roles})`, async () => {
          const name = newName();
          await share(newRequest(), name, () => {}); // only a name's first reader changes its row
          const { em, buyers: [buyer] } = await beginBatch();
          await other(newRequest(), name, (tx) => tx.execute(`UPDATE buyer SET credit = 70 WHERE id = '${buyer.id}'`));
          assert.equal(await own(em, name, () => buyer.credit), 70);
        });
      }

      for (const isNewName of [true, false]) {
        test(`shows a holder for which it has waited (new name: ${isNewName})`, async () => {
          const { em, buyers: [buyer] } = await beginBatch();
          if (!isNewName) await LOCKS.lockIn(em, buyer.id, () => {}).then(() => LOCKS.lockIn(em, buyer.id, () => {}));
          let credit: Promise<number> | undefined;
          await LOCKS.lockIn(newRequest(), buyer.id, async (tx) => {
            await tx.execute(`UPDATE buyer SET credit = 70 WHERE id = '${buyer.id}'`);
            credit = inOtherTask(() => LOCKS.lockIn(em, buyer.id, () => buyer.credit));
            await untilWaiting();
          });
          assert.equal(await credit, 70);
        });
      }

      test("takes a deleted entity out of another's collection", async () => {
        const { em, buyers: [buyer] } = await beginBatch();
        const ticket = em.create(Ticket, { id: newName(), concert: '', buyer });
        await em.flush().then(() => buyer.tickets.load());
        await LOCKS.lockIn(em, newName(), () => (ticket.concert = 'moved'));
        await newRequest().nativeDelete(Ticket, ticket.id);
        assert.equal(await LOCKS.lockIn(em, newName(), () => buyer.tickets.length), 0);
      });

      test('repairs an entity whose flush was rolled back', async () => {
        const { em, buyers: [buyer] } = await beginBatch();
        buyer.credit--;
        await assert.rejects(em.transactional((tx) => tx.flush().then(never)), /must not run/);
        assert.equal(await LOCKS.lockIn(em, buyer.id, () => buyer.credit), 100);
      });

      test("does not spare a guard the reload, since a store's holder may leave no trace", async () => {
        const { em, buyers: [buyer] } = await beginBatch();
        await store.withLock(buyer.id, () => query(target, `UPDATE buyer SET credit = 70 WHERE id = '${buyer.id}'`));
        assert.equal(await LOCKS.guard(em, buyer.id, () => buyer.credit), 70);
      });
    });

    describe('with a schema for each tenant', () => {
      const [north, south] = ['north', 'south'].map((name) => `${name}_${newName().slice(0, 8)}`);
      const LOADS: Record<string, (em: Em, id: string) => Promise<Buyer>> = {
        'the default schema': (em, id) => em.findOneOrFail(Buyer, id),
        'the option of a find': (em, id) => em.findOneOrFail(Buyer, id, { schema: north }),
        'its entity manager': (em, id) => Object.assign(em, { schema: north }).findOneOrFail(Buyer, id),
        'a query builder': (em, id) =>
          em.qb(Buyer).withSchema(north).where({ id }).getSingleResult() as Promise<Buyer>,
      };

      before(async () => {
        for (const schema of [north, south]) {
          await query(target, `CREATE SCHEMA ${schema}`);
          await query(target, `CREATE TABLE ${schema}.${BUYER}`);
        }
      });

      after(async () => {
        const cascade = target.isMysql ? '' : 'CASCADE';
        for (const schema of [north, south]) await query(target, `DROP SCHEMA ${schema} ${cascade}`);
      });

      for (const [source, load] of Object.entries(LOADS)) {
        test(`an entity from ${source} keeps its row after a switch to another schema`, async () => {
          const [em, id] = [newRequest(), await newBuyer()];
          for (const schema of [north, south]) {
            await query(target, `INSERT INTO ${schema}.buyer VALUES ('${id}', 100, '${schema}', 1)`);
          }
          const buyer = await load(em, id);
          const { secret } = buyer;
          em.schema = south;
          for (const call of Object.values(LOCKS)) assert.equal(await call(em, id, () => buyer.secret), secret);
        });
      }
    });
  });
}
