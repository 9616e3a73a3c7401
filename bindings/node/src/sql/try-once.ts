// SPDX-License-Identifier: MIT
/**
 * A mark through holdfast_try_once and holdfast_complete. The drivers' `onceIn()` falls back to these, because it must
 * work with the schema and the rights of 0.3.0 and 0.4.0. Here, work that commits halfway leaves a mark without a
 * result, so such a mark cannot count as done.
 */
import { createHash } from 'node:crypto';
import { NO_RESULT } from '../result';
import { firstRow } from './drivers';
import { halfway, hexOf, resultIn, type Mark } from './mark';
import { runWithResult } from './packet';
import type { Session } from './session';
import { findAnswer, newNonce, run } from './statements';

export class TryOnce {
  readonly #session: Session;
  readonly #key: string;
  /** An SQL expression for the mark's name. */
  readonly #name: string;
  readonly #call: string;

  constructor(session: Session, { key, digest, keep }: Mark, wait: number) {
    this.#session = session;
    this.#key = key;
    this.#name = session.dialect === 'mysql' ? `CONVERT(X'${hexOf(key)}' USING utf8mb4)` : postgresqlName(key);
    this.#call = `holdfast_try_once(${this.#name}, '${digest}', ${keep}, ${wait})`;
  }

  /** Returns the stored result if the work is done. If it returns nothing, the work and `close()` must follow. */
  async open(): Promise<Buffer | undefined> {
    const answer = await (this.#session.dialect === 'mysql' ? this.#askMysql() : this.#askPostgresql());
    const isBare = answer === 'done:' && !(await this.#hasResult());
    if (isBare) throw halfway(`${this.#key} has a mark but no result`);
    return resultIn(answer, 'holdfast_try_once', this.#key);
  }

  async close(stored: Buffer): Promise<void> {
    const hex = (stored.length > 0 ? stored : NO_RESULT).toString('hex');
    if (this.#session.dialect === 'mysql') {
      await runWithResult(this.#session, `CALL holdfast_complete(${this.#name}, X'${hex}')`);
    } else {
      await run(this.#session, `SELECT holdfast_complete(${this.#name}, decode('${hex}', 'hex'))`);
    }
  }

  async #askPostgresql(): Promise<string | undefined> {
    const nonce = newNonce();
    const answer = `concat('hf1:${nonce}:', state, ':' || encode(result, 'hex'))`;
    return findAnswer(await run(this.#session, `SELECT ${answer} AS v FROM ${this.#call}`), nonce);
  }

  async #askMysql(): Promise<string | undefined> {
    const [state, result] = firstRow(await run(this.#session, `CALL ${this.#call}`));
    if (!Buffer.isBuffer(state)) return undefined;
    return Buffer.isBuffer(result) ? `${state}:${result.toString('hex')}` : `${state}`;
  }

  /** The routine gives the same answer for an empty result, and for a mark that was never completed. */
  async #hasResult(): Promise<boolean> {
    const nonce = newNonce();
    // On MySQL, a plain read might see an older snapshot.
    const name = this.#session.dialect === 'mysql' ? `CAST(${this.#name} AS BINARY)` : this.#name;
    const lock = this.#session.dialect === 'mysql' ? 'LOCK IN SHARE MODE' : '';
    const sql = `SELECT 'hf1:${nonce}:yes' AS v FROM holdfast_done WHERE result IS NOT NULL AND name = ${name} ${lock}`;
    return findAnswer(await run(this.#session, sql), nonce) === 'yes';
  }
}

/** PostgreSQL's text cannot hold a NUL, so such a key gets the name that holdfast_open gives it. */
function postgresqlName(key: string): string {
  if (key.includes('\0')) return `'#holdfast-sha256-${createHash('sha256').update(key).digest('hex')}'`;
  return `convert_from(decode('${hexOf(key)}', 'hex'), 'UTF8')`;
}
