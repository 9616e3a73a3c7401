// SPDX-License-Identifier: MIT
/** Translates the errors of a database, however a library has wrapped them. */
import { withCauses } from '../causes';
import { isObject, type Dialect } from '../drivers/session';
import { HoldfastError } from '../error';

/** `code` is PostgreSQL's SQLSTATE, MySQL's error number, or Holdfast's own, such as LK001. */
interface ServerError {
  code: string;
  message: string;
}

const CONFLICT = /^(40001|40P01|1213|1020|LK008)$/;
const REPEAT = 'roll back and repeat the transaction';
const LOCK_FIRST =
  'If it has read before this lock, take all locks in the outer call, give that call retries, or run the transaction ' +
  'at READ COMMITTED';
const NO_TRANSACTION = 'no transaction is open, or the work has ended it';
const NAME_IN_USE = 'another transaction uses this name, and is slow or frozen';
const TAKE_OVER =
  'if that transaction is stuck, end it by hand, or let holdfast_take_over() end the silent holders of transaction ' +
  'locks: see docs/operation/take-over.md';

const REFUSALS: [codes: RegExp, code: string, remedy?: string][] = [
  [/^LK00[125]$/, 'HF_STALE'],
  [/^(1020|LK008)$/, 'HF_RETRY', `${REPEAT}. ${LOCK_FIRST}`],
  [CONFLICT, 'HF_RETRY', REPEAT],
  [/^(55P03|1205)$/, 'HF_BUSY', `${NAME_IN_USE}; ${TAKE_OVER}`],
  [/^LK003$/, 'HF_EINVALID'],
  [/^(LK004|LK010|LK011|LK013|LK014|LK015|LK017)$/, 'HF_ETRANSACTION'],
  [/^(25P01|3B001)$/, 'HF_ETRANSACTION', NO_TRANSACTION],
  [/^25P02$/, 'HF_ETRANSACTION', 'a statement has failed and its error was ignored, so roll back'],
  [/^(25006|1792)$/, 'HF_ETRANSACTION', 'Holdfast needs a transaction that can write, on the primary'],
  [/^(42883|42P01)$/, 'HF_ETRANSACTION', howToInstall('postgresql')],
  [/^(1305|1146)$/, 'HF_ETRANSACTION', howToInstall('mysql')],
  [/^(42501|1142|1370)$/, 'HF_ETRANSACTION', 'grant this account the rights that docs/operation/schema.md lists'],
  [/^1449$/, 'HF_ETRANSACTION', 'create that account, and grant it rights on this database'],
  [/^1295$/, 'HF_ETRANSACTION', "it must be sent as text; give Prisma's adapter the option useTextProtocol"],
];

/** The servers use the same codes for other things, so these refusals are told by their messages. */
const ENDED = /holdfast LK003: this key has no open mark|SAVEPOINT holdfast_/;

/** An unknown library may keep only the text of an error. */
const CODES_OF_TEXTS: [text: RegExp, code: string][] = [
  [/function holdfast_\w+\(.*\) does not exist/, '42883'],
  [/PROCEDURE .*holdfast_\w+ does not exist/, '1305'],
  [/execute command denied .*holdfast_.*/, '1370'],
];

export function howToInstall(dialect: Dialect): string {
  return (
    "the schema's owner must install Holdfast's schema in this database, on the primary: call installGuards(), or " +
    `apply the output of 'holdfast schema --guards ${dialect}'`
  );
}

/** Translates the error of one of Holdfast's own statements. It returns an unknown error unchanged. */
export function translateRefusal(error: unknown): unknown {
  const refusal = findServerError(error) ?? findOwnCode(error);
  if (!refusal) return error;
  if (ENDED.test(refusal.message)) return explain('HF_ETRANSACTION', refusal, NO_TRANSACTION, error);
  const [, code, remedy] = REFUSALS.find(([codes]) => codes.test(refusal.code)) ?? [];
  if (code === 'HF_BUSY' && refusal.message.includes('take-over')) return explain(code, refusal, NAME_IN_USE, error);
  return code ? explain(code, refusal, remedy, error) : error;
}

/** Translates a deadlock or a serialization failure into `HF_RETRY`. It returns any other error unchanged. */
export function translateConflict(error: unknown): unknown {
  const conflict = error instanceof HoldfastError ? undefined : findServerError(error);
  if (!conflict || !CONFLICT.test(conflict.code)) return error;
  return explain('HF_RETRY', conflict, 'the transaction is rolled back, so repeat it', error);
}

function explain(code: string, { message }: ServerError, remedy: string | undefined, cause: unknown): HoldfastError {
  return new HoldfastError(code, remedy ? `${message}; ${remedy}` : message, { cause });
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
  return /^(42883|42501|1305|1370)$/.test(codeOf(error) ?? '') && !ENDED.test(findServerError(error)?.message ?? '');
}

/** Whether MySQL lacks or denies a routine or a table, as it does after the `USE` of another database. */
export function isOutOfReach(error: unknown): boolean {
  return lacksRoutine(error) || /^(1044|1046|1109|1142|1146)$/.test(codeOf(error) ?? '');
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
