// SPDX-License-Identifier: MIT
/**
 * PostgreSQL answers the COMMIT of a failed transaction with ROLLBACK and no error, which most libraries take for a
 * success. The connection of pg emits each of the server's messages, so the truth costs no round trip.
 */
import type { EventEmitter } from 'node:events';
import { hasMethod, isObject } from '../drivers/session';
import type { Ending } from './commit';

const IDLE = 'I';

export class CommitWatch {
  /** It is `open` until the server has ended the transaction, and undefined if the messages leave a doubt. */
  ending?: Ending = 'open';
  #hasSeenRollback = false;
  readonly #connection: EventEmitter;

  /** A rollback to a savepoint has the same tag as ROLLBACK AND CHAIN, and a commit with an error has no tag. */
  readonly #onCommand = ({ text }: { text: string }) => {
    if (text === 'ROLLBACK') this.#hasSeenRollback = true;
    if (text === 'COMMIT') this.#end(this.#hasSeenRollback ? undefined : 'committed');
  };

  readonly #onReady = ({ status }: { status: string }) => {
    if (status === IDLE) this.#end('rolled back');
  };

  constructor(connection: EventEmitter) {
    this.#connection = connection;
    connection.on('commandComplete', this.#onCommand);
    connection.on('readyForQuery', this.#onReady);
  }

  stop(): void {
    this.#connection.off('commandComplete', this.#onCommand);
    this.#connection.off('readyForQuery', this.#onReady);
  }

  #end(ending: Ending | undefined): void {
    this.ending = ending;
    this.stop();
  }
}

/** Returns nothing if the driver is not pg, or is hidden by its library. Otherwise `stop()` must follow. */
export function watchCommit(client: unknown): CommitWatch | undefined {
  const connection = isObject(client) && 'escapeLiteral' in client ? client.connection : undefined;
  return hasMethod(connection, 'off') ? new CommitWatch(connection as EventEmitter) : undefined;
}
