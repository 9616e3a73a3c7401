// SPDX-License-Identifier: MIT
/** A holder that take-over has ended sees only a lost connection, and can no longer ask the server why. */
import { withCauses } from '../causes';
import { codeOf, messageOf } from '../sql/refusals';

export const SHORTEST_SILENCE = 1000;

const NOTE =
  'if take-over is on, it may have ended this transaction because it was silent: see docs/operation/take-over.md';

const SERVER_CODES = /^(57P01|0800[0367]|1927|2006|2013)$/;
/** Those of mysql2, mariadb, postgres.js and Prisma. */
const DRIVER_CODES =
  /^(PROTOCOL_CONNECTION_LOST|ER_CMD_CONNECTION_CLOSED|ER_SOCKET_UNEXPECTED_CLOSE|CONNECTION_CLOSED|P1017)$/;
/** PgBouncer, pg and mysql2 have no codes for these. */
const WORDS = /server conn crashed|Connection terminated unexpectedly|error and is not queryable|is in closed state/;

/** A socket's error may stem from any other connection of the work, unless a driver has marked it as fatal. */
export function isLostConnection(error: Record<string, unknown>): boolean {
  const code = String(error.code);
  if (code === 'ECONNRESET' || code === 'EPIPE') return error.fatal === true;
  return SERVER_CODES.test(codeOf(error) ?? '') || DRIVER_CODES.test(code) || WORDS.test(messageOf(error));
}

/** Adds the note to the message of a lost connection. The error stays the same object, and may be frozen. */
export function noteEnded(error: unknown): void {
  const loss = withCauses(error).find(isLostConnection);
  const message = messageOf(loss);
  if (!loss || message.includes(NOTE)) return;
  const noted = `${message}; ${NOTE}`;
  const stack = String(loss.stack).replace(message, () => noted);
  Reflect.set(loss, 'stack', stack);
  Reflect.set(loss, 'message', noted);
}
