// SPDX-License-Identifier: MIT
/** A holder that take-over has ended sees only a lost connection, and can no longer ask the server why. */
import { withCauses } from '../causes';
import { CODES } from '../sql/error-table';
import { codeOf, messageOf } from '../sql/refusals';

export const SHORTEST_SILENCE = 1000;

const NOTE = 'take-over may have ended this transaction because it was silent: see docs/operation/take-over.md';

/** The last two are the numbers of the driver mariadb. */
const SERVER_CODES = [...CODES.LOST_CONNECTION, '45009', '45013'];
/** Those of mysql2, postgres.js, Prisma and TypeORM. */
const LIBRARY_CODES = /^(PROTOCOL_CONNECTION_LOST|CONNECTION_CLOSED|P1017|QueryRunner(Provider)?AlreadyReleasedError)$/;
/** PgBouncer, pg and mysql2 have no codes for these. */
const WORDS = /server conn crashed|Connection terminated unexpectedly|error and is not queryable|is in closed state/;

/** In the work, a socket's error may stem from any other connection, unless a driver has marked it as fatal. */
function isLostConnection(error: Record<string, unknown>, isOfWork: boolean): boolean {
  const code = String(error.code ?? error.name);
  if (code === 'ECONNRESET' || code === 'EPIPE') return !isOfWork || error.fatal === true;
  return SERVER_CODES.includes(codeOf(error) ?? '') || LIBRARY_CODES.test(code) || WORDS.test(messageOf(error));
}

/** Returns the loss of the connection that has failed one of Holdfast's own statements, or a commit. */
export function findCut(error: unknown): object | undefined {
  return withCauses(error).find((each) => isLostConnection(each, false));
}

/** Adds the note to the message of a lost connection, and to a wrapper's copy of it. Any of them may be frozen. */
export function noteEnded(error: unknown, isOfWork: boolean): void {
  const errors = withCauses(error);
  const message = errors.find((each) => isLostConnection(each, isOfWork))?.message;
  if (typeof message !== 'string' || message.includes(NOTE)) return;
  const noted = `${message}; ${NOTE}`;
  for (const loss of errors.filter((each) => String(each.message).endsWith(message))) {
    const stack = String(loss.stack).replace(message, () => noted);
    Reflect.set(loss, 'stack', stack);
    Reflect.set(loss, 'message', `${loss.message}; ${NOTE}`);
  }
}
