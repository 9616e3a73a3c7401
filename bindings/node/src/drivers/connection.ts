// SPDX-License-Identifier: MIT
/** The connection of pg, mysql2 or mariadb under a transaction. */
import type { EventEmitter } from 'node:events';
import { HoldfastError } from '../error';
import { within } from '../timers';
import { findSession } from './recognise';
import { hasMethod, type Session } from './session';

const ANSWER_PATIENCE = 10_000;

const listenedTo = new WeakSet<object>();

/** Gives nothing if the library hides its connection, or has another driver. */
export async function connectionOf(session: Session): Promise<Session | undefined> {
  const connection = session.kind === 'driver' ? session : findSession(await session.client?.());
  return connection?.kind === 'driver' ? connection : undefined;
}

/** Closes a connection of mysql2 or mariadb, and takes it out of its pool. */
export function close({ identity }: Session): void {
  if (hasMethod(identity, 'destroy')) (identity as { destroy(): unknown }).destroy();
}

/** Awaits a statement that waits for no lock. Without an answer it closes MySQL's session, whose state is unknown. */
export async function inTime<T>(session: Session, answer: Promise<T>): Promise<T> {
  const answered = await within(ANSWER_PATIENCE, Promise.all([answer]));
  if (answered) return answered[0];
  const connection = await connectionOf(session).catch(() => undefined);
  if (connection) close(connection);
  throw new HoldfastError(
    'HF_EUNREACHABLE',
    'the database has not answered within 10 s; roll back, and check that no statement or cursor was still running',
  );
}

/**
 * A driver emits an error if the server ends its transaction, as take-over does, and without a listener that would end
 * the process. With one, the transaction's next statement fails.
 */
export function surviveEnd(session: Session): void {
  connectionOf(session).then(listen, () => {}); // the caller's own statement reports a transaction that has ended
}

/** Holdfast does not see the transaction end, so the listener stays. Outside a transaction, it changes nothing. */
function listen(connection: Session | undefined): void {
  if (!connection?.origin || listenedTo.has(connection.origin) || !hasMethod(connection.identity, 'listeners')) return;
  listenedTo.add(connection.origin);
  const emitter = connection.identity as EventEmitter;
  const wasAlone = emitter.listeners('error').length === 0;
  emitter.on('error', (error) => {
    if (wasAlone && connection.isIdle?.() && emitter.listeners('error').length === 1) throw error;
  });
}
