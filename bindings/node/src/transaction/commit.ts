// SPDX-License-Identifier: MIT
/**
 * PostgreSQL answers the COMMIT of a failed transaction with ROLLBACK and no error, which most libraries take for a
 * success. The connection of pg emits each of the server's messages, so the truth costs no round trip.
 */
import type { EventEmitter } from 'node:events';
import { HoldfastError } from '../error';
import { hasMethod, isObject, type Session } from '../sql/session';

const IDLE = 'I';

export class CommitWatch {
  /** It is `open` until the server has ended the transaction. */
  state: 'open' | 'committed' | 'rolled back' = 'open';
  readonly #connection: EventEmitter;

  /** The tag ROLLBACK proves nothing: a rollback to a savepoint has it too, and a commit with an error has no tag. */
  readonly #onCommand = ({ text }: { text: string }) => {
    if (text === 'COMMIT') this.#end('committed');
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

  #end(state: 'committed' | 'rolled back'): void {
    this.state = state;
    this.stop();
  }
}

/** Returns nothing if the driver is not pg, or is hidden by its library. Otherwise `stop()` must follow. */
export async function watchCommit(session: Session): Promise<CommitWatch | undefined> {
  if (session.dialect !== 'postgresql') return undefined;
  const client = await session.client?.();
  const connection = isObject(client) && 'escapeLiteral' in client ? client.connection : undefined;
  return hasMethod(connection, 'off') ? new CommitWatch(connection as EventEmitter) : undefined;
}

/** postgres.js 4 and Kysely hide their connection, but notice the rollback themselves. */
export function reportsRollback(error: unknown): boolean {
  return isObject(error) && (error.code === 'TRANSACTION_ROLLED_BACK' || error.name === 'AbortedTransactionError');
}

export function rolledBack(options?: { cause: unknown }): HoldfastError {
  return new HoldfastError(
    'HF_ETRANSACTION',
    'the server has answered COMMIT with a rollback, because a statement has failed; await each one in the work, and ' +
      'ignore no error in begin or in a hook',
    options,
  );
}
