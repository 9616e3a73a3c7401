// SPDX-License-Identifier: MIT
/** Counts and logs the take-overs that a server reports to this program. */
import type { EventEmitter } from 'node:events';
import { atExit } from '../disposal';
import { hasMethod, type Session } from '../drivers/session';
import { listNames } from '../names';
import { messageOf } from '../sql/refusals';
import type { Meter } from './meter';

/** A call that waits in the database. Its names are its locks, or else its key. */
export interface Waiter {
  meter: Meter;
  names: readonly string[];
}

/** Calls that overlap on one connection all get the same notice. */
const seen = new WeakSet<object>();

/** Returns false for a message that is about anything else. */
export function noteTakeOver(waiter: Waiter, message: string): boolean {
  const report = /take-over has ended (process|connection) \d[^;\n]*/.exec(message);
  if (report) countTakeOver(waiter, report[0]);
  return report !== null;
}

export function countTakeOver({ meter, names }: Waiter, report: string): void {
  meter.add('takeOvers');
  process.emitWarning(`${report}; this program was waiting for ${listNames(names)}`, 'HoldfastWarning');
}

/** Listens for PostgreSQL's warning until the disposal. Only a connection of pg emits it. */
export function watchTakeOvers(session: Session, waiter: Waiter): Disposable | undefined {
  if (session.dialect !== 'postgresql') return undefined;
  const onNotice = (notice: object): void => {
    if (!seen.has(notice)) noteTakeOver(waiter, messageOf(notice));
    seen.add(notice);
  };
  const listen = (client: unknown): EventEmitter | undefined =>
    hasMethod(client, 'off') ? (client as EventEmitter).on('notice', onNotice) : undefined;
  const client = session.client?.();
  if (!hasMethod(client, 'then')) {
    const emitter = listen(client);
    return atExit(() => emitter?.off('notice', onNotice));
  }
  // Knex gives a promise, which rejects if the transaction has ended. The caller's own statement reports that.
  const listening = (client as Promise<unknown>).then(listen, () => undefined);
  return atExit(() => listening.then((emitter) => emitter?.off('notice', onNotice)));
}
