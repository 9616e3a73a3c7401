// SPDX-License-Identifier: MIT
/** Sends Holdfast's own statements, and reads their answers. */
import { randomBytes } from 'node:crypto';
import { types } from 'node:util';
import { hasMethod, isObject, type Session } from '../drivers/session';
import { HoldfastError } from '../error';
import { countStatement } from '../orm/tally';
import { refusesSavepoints, translateRefusal } from './refusals';

/** On MySQL, a plain ROLLBACK closes a connection whose permission asks for that. */
export const END_TRANSACTION = 'ROLLBACK AND NO CHAIN NO RELEASE';

const RESPONSE_DEPTH = 5;

/** Returns the library's response. A refusal of the server becomes a `HoldfastError`. */
export async function run(session: Session, sql: string): Promise<unknown> {
  countStatement(session.identity);
  try {
    return await promised(session.send(sql));
  } catch (error) {
    throw translateRefusal(error);
  }
}

/** Returns whether the statements succeeded. It stops at the first that fails. */
export async function tryToRun(session: Session, ...statements: string[]): Promise<boolean> {
  try {
    for (const sql of statements) await run(session, sql);
    return true;
  } catch {
    return false;
  }
}

/** Without a promise, a refusal would pass for a success. */
function promised(response: unknown): unknown {
  if (hasMethod(response, 'then')) return response;
  if (hasMethod(response, 'on')) (response as NodeJS.EventEmitter).on('error', () => {}); // or it would end the process
  throw new HoldfastError(
    'HF_ETRANSACTION',
    "the function that sends SQL has returned no promise, so the server's answer is unknown; roll back, and pass " +
      'adapt(transaction, dialect, send) with a send that returns one',
  );
}

/** An answer begins with `hf1:NONCE:`, so nothing else in a response can be mistaken for it. */
export function newNonce(): string {
  return randomBytes(16).toString('hex');
}

/** Returns what follows `hf1:NONCE:`. It searches the response, whose shape depends on library and options. */
export function findAnswer(response: unknown, nonce: string): string | undefined {
  return findAnswers(response, nonce).at(0);
}

/** The same for a response with several rows. */
export function findAnswers(response: unknown, nonce: string): string[] {
  const prefix = `hf1:${nonce}:`;
  let level = [response];
  for (let depth = 0; depth <= RESPONSE_DEPTH; depth++) {
    const answers = level.map(textOf).flatMap((text) => (text?.startsWith(prefix) ? text.slice(prefix.length) : []));
    if (answers.length > 0) return answers;
    level = level.flatMap(membersOf);
  }
  return [];
}

function textOf(value: unknown): string | undefined {
  if (types.isUint8Array(value)) return Buffer.from(value).toString('latin1');
  return typeof value === 'string' ? value : undefined;
}

function membersOf(value: unknown): unknown[] {
  return isObject(value) && !types.isUint8Array(value) ? Object.values(value) : [];
}

/** Returns the value of an expression, which must not be NULL. */
export async function selectText(session: Session, expression: string): Promise<string> {
  const nonce = newNonce();
  const answer = findAnswer(await run(session, `SELECT CONCAT('hf1:${nonce}:', ${expression}) AS v`), nonce);
  if (answer === undefined) throw unknownAnswer('a query of Holdfast', answer);
  return answer;
}

export function unknownAnswer(routine: string, answer: string | undefined): HoldfastError {
  const what = answer === undefined ? 'no answer' : `the unknown answer ${JSON.stringify(answer.slice(0, 80))}`;
  return new HoldfastError(
    'HF_ETRANSACTION',
    `${routine} gave ${what}; roll back, and check that the library sends SQL in the transaction, and returns its rows`,
  );
}

/** Whether MySQL commits each statement that follows a deadlock. A server that does not answer counts as a yes. */
export async function mayAutocommit(session: Session): Promise<boolean> {
  return session.dialect === 'mysql' && (await selectText(session, '@@autocommit + 0').catch(() => '1')) !== '0';
}

async function hasMysqlTransaction(session: Session): Promise<boolean> {
  try {
    for (const verb of ['SAVEPOINT', 'RELEASE SAVEPOINT']) await run(session, `${verb} holdfast_probe`);
    return true;
  } catch (error) {
    return refusesSavepoints(error);
  }
}

/** Whether a connection has an open transaction. It asks the server, unless the client knows that it has none. */
export async function isInTransaction(session: Session): Promise<boolean> {
  if (session.role !== 'connection') return session.role !== 'pool';
  if (session.isIdle?.()) return false;
  if (session.dialect === 'mysql') return hasMysqlTransaction(session);
  if (session.kind !== 'driver') return false; // the times below differ whenever a library prepares the statement
  const nonce = newNonce();
  const response = await run(session, `SELECT 'hf1:${nonce}:' || (now() = statement_timestamp()) AS v`);
  return findAnswer(response, nonce) !== 'true';
}
