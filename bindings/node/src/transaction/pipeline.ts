// SPDX-License-Identifier: MIT
/**
 * Lets BEGIN and COMMIT share the round trips of Holdfast's routines on a connection of pg. Each statement is a message
 * of its own. Pgpool-II would judge "BEGIN; SELECT ..." by its first word, and send the work's reads to a standby.
 */
import type { Writable } from 'node:stream';
import { hasMethod } from '../drivers/session';
import { translateRefusal } from '../sql/refusals';

interface Client {
  query(batch: Batch): unknown;
  connection?: Wire;
  readyForQuery?: boolean;
  pipeline?: boolean;
}

interface Wire {
  stream: Partial<Writable>;
  parse(statement: { text: string }): void;
  bind(options: object): void;
  execute(options: object): void;
  sync(): void;
}

/** The beginning and the end of one transaction. */
export class Pipeline {
  hasSentCommit = false;
  hasCommitted = false;
  readonly #client: Client;

  /** pg-native and pg's own pipeline mode take no custom query, and an application's wrapper of `query` might not. */
  static on(connection: object): Pipeline | undefined {
    const client = connection as Client;
    const isPlain = hasMethod(client.connection, 'parse') && !client.pipeline && !Object.hasOwn(client, 'query');
    return isPlain ? new Pipeline(client) : undefined;
  }

  private constructor(client: Client) {
    this.#client = client;
  }

  /** If the work has left a statement running, another may follow it, which belongs before the COMMIT. */
  get mayCommit(): boolean {
    return this.#client.readyForQuery === true;
  }

  async beginAndRun(sql: string): Promise<unknown> {
    try {
      return await new Batch(['START TRANSACTION', sql]).sendThrough(this.#client);
    } catch (error) {
      throw translateRefusal(error);
    }
  }

  /** An error of the COMMIT stays the driver's own, since it comes from the application's constraints or triggers. */
  async runAndCommit(sql: string): Promise<unknown> {
    const batch = new Batch([sql, 'COMMIT']);
    this.hasSentCommit = true;
    try {
      const rows = await batch.sendThrough(this.#client);
      this.hasCommitted = true;
      return rows;
    } catch (error) {
      throw batch.completed === 0 ? translateRefusal(error) : error;
    }
  }
}

/** What pg calls a Submittable. The server skips the statements that follow an error. */
class Batch {
  completed = 0;
  /** Tracers report this. */
  readonly text: string;
  /** pg wraps this for its option `query_timeout`. */
  callback: (error?: unknown) => void = () => {};
  readonly #statements: string[];
  readonly #rows: unknown[] = [];

  constructor(statements: string[]) {
    this.#statements = statements;
    this.text = statements.join('; ');
  }

  sendThrough(client: Client): Promise<unknown[]> {
    return new Promise((resolve, reject) => {
      this.callback = (error) => (error ? reject(error) : resolve(this.#rows));
      client.query(this);
    });
  }

  submit(wire: Wire): void {
    wire.stream.cork?.();
    for (const text of this.#statements) {
      wire.parse({ text });
      wire.bind({});
      wire.execute({});
    }
    wire.sync();
    wire.stream.uncork?.();
  }

  handleDataRow({ fields }: { fields: unknown[] }): void {
    this.#rows.push(fields);
  }

  handleCommandComplete(): void {
    this.completed++;
  }

  handleError(error: unknown): void {
    this.callback(error);
  }

  handleReadyForQuery(): void {
    this.callback();
  }
}
