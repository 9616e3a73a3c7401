// SPDX-License-Identifier: MIT
/** The scope of `onceIn()`. Another language can store a result that exceeds MySQL's packet in hexadecimal. */
import { createHash } from 'node:crypto';
import { firstRow } from '../drivers/drivers';
import type { Session } from '../drivers/session';
import type { Limit } from '../limit';
import { hexOf, type Mark } from './mark';
import { codeOf, messageOf } from './refusals';
import { Scope } from './scope';
import { run } from './statements';

export class OnceScope extends Scope {
  readonly #mark: Mark;

  constructor(session: Session, mark: Mark, limit: Limit) {
    super(session, { stamps: [], mark, limit });
    this.#mark = mark;
  }

  /** Only a driver is known to return bytes unchanged, so only a driver reads such a result from the table. */
  override async open(): Promise<Buffer | undefined> {
    try {
      return await super.open();
    } catch (error) {
      const { kind, dialect } = this.session;
      const stored = kind === 'driver' && dialect === 'mysql' && isAnswerTooLarge(error) && (await this.#readResult());
      if (!Buffer.isBuffer(stored)) throw error;
      return stored;
    }
  }

  /** holdfast_open has locked the row. A plain read might see an older snapshot. */
  async #readResult(): Promise<unknown> {
    const { key, digest } = this.#mark;
    for (const name of namesOf(key)) {
      const row = `FROM holdfast_done WHERE name = X'${hexOf(name)}' AND request = X'${hexOf(digest)}'`;
      const [result] = firstRow(await run(this.session, `SELECT result ${row} LOCK IN SHARE MODE`));
      if (result) return result;
    }
    return undefined;
  }
}

/** The server then gives an error, or NULL. */
function isAnswerTooLarge(error: unknown): boolean {
  return codeOf(error) === '1301' || messageOf(error).startsWith('holdfast_open gave no answer');
}

/** The names that the key's mark can have, in the order in which holdfast_open tries them. */
function namesOf(key: string): string[] {
  return key.includes('\0') ? [key, `#holdfast-sha256-${createHash('sha256').update(key).digest('hex')}`] : [key];
}
