// SPDX-License-Identifier: MIT
/** A library that Holdfast does not know. It hides a driver's connection behind its own class. */
import { adapt } from 'holdfast-locks';
import type { Library, Target } from '../library.mjs';

class Unit {
  readonly #driver: Library;
  readonly #connection: object;

  constructor(driver: Library, connection: object) {
    this.#driver = driver;
    this.#connection = connection;
  }

  async execute(sql: string): Promise<{ response: unknown }> {
    return { response: await this.#driver.sql(this.#connection, sql) };
  }

  read(id: string): Promise<number> {
    return this.#driver.read(this.#connection, id);
  }

  write(id: string, balance: number): PromiseLike<unknown> {
    return this.#driver.write(this.#connection, id, balance);
  }
}

export async function connect(target: Target): Promise<Library<Unit>> {
  const module = await import(target.isMysql ? './mysql2.mjs' : './pg.mjs');
  const driver: Library = await module.connect(target);
  const dialect = target.isMysql ? 'mysql' : 'postgresql';

  function unitOf(connection: object): Unit {
    const unit = new Unit(driver, connection);
    return adapt(unit, dialect, (sql) => unit.execute(sql));
  }

  function transact<T>(body: (unit: Unit) => Promise<T>): Promise<T> {
    return driver.transact((connection) => body(unitOf(connection)));
  }

  return {
    database: unitOf(driver.database),
    begin: (fn) => transact(fn),
    beginInside: (unit) => (fn) => fn(unit),
    transact,
    peek: (id) => driver.peek(id),
    read: (unit, id) => unit.read(id),
    write: (unit, id, balance) => unit.write(id, balance),
    sql: (unit, text) => unit.execute(text),
    close: () => driver.close(),
  };
}
