// SPDX-License-Identifier: MIT
/** Translates the errors of a database, however a library has wrapped them. */
import { withCauses } from '../causes';
import { isObject, type Dialect } from '../drivers/session';
import { HoldfastError } from '../error';
import { ADVICE, CODES, REFUSALS } from './error-table';

/** `code` is PostgreSQL's SQLSTATE, MySQL's error number, or Holdfast's own, such as LK001. */
interface ServerError {
  code: string;
  message: string;
}

/** An unknown library may keep only the text of an error. */
const CODES_OF_TEXTS: [text: RegExp, code: string][] = [
  [/function holdfast_\w+\(.*\) does not exist/, '42883'],
  [/PROCEDURE .*holdfast_\w+ does not exist/, '1305'],
  [/execute command denied .*holdfast_.*/, '1370'],
];

export function howToInstall(dialect: Dialect): string {
  return dialect === 'mysql' ? ADVICE.INSTALL_ON_MYSQL : ADVICE.INSTALL_ON_POSTGRESQL;
}

/** Translates the error of one of Holdfast's own statements. It returns an unknown error unchanged. */
export function translateRefusal(error: unknown): unknown {
  const found = findServerError(error) ?? findOwnCode(error);
  if (!found) return error;
  const refusal = REFUSALS.find(
    ({ codes, pattern }) => (codes.length === 0 || codes.includes(found.code)) && pattern.test(found.message),
  );
  return refusal ? new HoldfastError(refusal.status, found.message + refusal.advice, { cause: error }) : error;
}

/** Translates a deadlock or a serialization failure into `HF_RETRY`. It returns any other error unchanged. */
export function translateConflict(error: unknown): unknown {
  const conflict = error instanceof HoldfastError ? undefined : findServerError(error);
  if (!conflict || !CODES.CONFLICT.includes(conflict.code)) return error;
  const message = `${conflict.message}; the transaction is rolled back, so repeat it`;
  return new HoldfastError('HF_RETRY', message, { cause: error });
}

/** Takes the innermost one, since a wrapper may copy its members, and put the whole statement into the message. */
export function findServerError(error: unknown): ServerError | undefined {
  return withCauses(error).map(asServerError).findLast(Boolean);
}

/** The server's code for the failure of one of Holdfast's own statements. */
export function codeOf(error: unknown): string | undefined {
  return (findServerError(error) ?? findOwnCode(error))?.code;
}

/** Whether an error of MySQL has this SQLSTATE. Prisma calls it `state`. */
export function hasSqlState(error: unknown, sqlState: string): boolean {
  return withCauses(error).some((each) => (each.sqlState ?? each.state) === sqlState);
}

/** MariaDB does so in a transaction that has read an Aria table. */
export function refusesSavepoints(error: unknown): boolean {
  return codeOf(error) === '1178';
}

/** Whether a routine does not exist, or is not granted. */
export function lacksRoutine(error: unknown): boolean {
  const isOfSavepoint = findServerError(error)?.message.includes('SAVEPOINT holdfast_');
  return /^(42883|42501|1305|1370)$/.test(codeOf(error) ?? '') && !isOfSavepoint;
}

/** Whether MySQL lacks or denies a routine or a table, as it does after the `USE` of another database. */
export function isOutOfReach(error: unknown): boolean {
  const code = codeOf(error) ?? '';
  return code === '1305' ? lacksRoutine(error) : CODES.OUT_OF_REACH.includes(code);
}

/** A code alone is not enough, since an error of the application may have the same one. */
function asServerError(error: Record<string, unknown>): ServerError | undefined {
  if (typeof error.originalCode === 'string') return serverError(error.originalCode, error.originalMessage);
  if (error.code === 'P2034' && 'clientVersion' in error) return serverError('40001', error.message);
  if (typeof error.errno === 'number' && 'sqlState' in error) {
    return serverError(error.errno, error.sqlMessage ?? error.message);
  }
  if (typeof error.code === 'string' && 'severity' in error) return serverError(error.code, error.message);
  return undefined;
}

function serverError(code: string | number, text: unknown): ServerError {
  const message = String(text).replace(/^(SELECT|SAVEPOINT|RELEASE|DO|--) .* - /s, ''); // Knex puts the statement first
  return { code: String(code).replace(/^31(0\d\d)$/, 'LK$1'), message };
}

function findOwnCode(error: unknown): ServerError | undefined {
  const own = /holdfast (LK\d{3}): .*/.exec(messageOf(error));
  if (own) return { code: own[1], message: own[0] };
  for (const [text, code] of CODES_OF_TEXTS) {
    const message = text.exec(messageOf(error))?.[0];
    if (message) return { code, message };
  }
  return undefined;
}

export function messageOf(error: unknown): string {
  return String(isObject(error) ? error.message : error);
}
