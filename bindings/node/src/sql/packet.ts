// SPDX-License-Identifier: MIT
/** MySQL answers a statement beyond max_allowed_packet by closing the connection, so a large one is checked first. */
import type { Session } from '../drivers/session';
import { HoldfastError } from '../error';
import { findAnswer, newNonce, run } from './statements';

const LARGE_STATEMENT = 128 * 1024;

/** Sends a statement in ASCII that may carry a result. */
export function runWithResult(session: Session, sql: string): Promise<unknown> {
  if (sql.length < LARGE_STATEMENT) return run(session, sql);
  return checkSize(session, sql.length).then(() => run(session, sql));
}

async function checkSize(session: Session, size: number): Promise<void> {
  const nonce = newNonce();
  const limit = findAnswer(await run(session, `SELECT CONCAT('hf1:${nonce}:', @@max_allowed_packet) AS v`), nonce);
  if (!limit || size < Number(limit)) return;
  throw new HoldfastError(
    'HF_EINVALID',
    `the result needs a statement of ${size} bytes, but max_allowed_packet is ${limit}; return a smaller result, or ` +
      'raise that setting of the server',
  );
}
