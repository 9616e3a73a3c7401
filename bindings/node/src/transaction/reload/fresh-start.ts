// SPDX-License-Identifier: MIT
/**
 * On MySQL, a savepoint from before the transaction's first use of a table. A rollback to it ends InnoDB's part, which
 * closes the snapshot and frees all rows, while the library sees no rollback.
 *
 * That rollback would also undo the statements of other tasks. The server's count of all statements reveals those.
 */
import { isObject, type Session } from '../../drivers/session';
import { HoldfastError } from '../../error';
import type { Tally } from '../../orm/tally';
import { seal } from '../../sql/part';
import { run, tryToRun } from '../../sql/statements';

/** `Handler_savepoint` rises at a savepoint once for each engine that has a part in the transaction. */
const COUNTERS = "SHOW SESSION STATUS WHERE Variable_name IN ('Handler_savepoint', 'Questions')";
const SAVEPOINT = 'SAVEPOINT holdfast_fresh';
const ENDED = 'the transaction has ended before its first lock, as after a deadlock; roll back and start over';
const MIXED =
  'another task has sent a statement while this call took the first lock of the transaction, which is rolled back ' +
  'for that; start over, and await the lock before other statements, or pass lockOnly';

interface Counters {
  savepoints: number;
  /** The statements that the tally has not counted. */
  others: number;
}

export class FreshStart {
  private constructor(
    private readonly session: Session,
    private readonly tally: Tally,
    private readonly others: number,
  ) {}

  /** Gives nothing unless the transaction has used no table for certain. The tally must be running. */
  static async set(session: Session, tally: Tally): Promise<FreshStart | undefined> {
    const before = await readCounters(session, tally);
    await run(session, SAVEPOINT);
    const after = await readCounters(session, tally);
    const isFresh = after.savepoints === before.savepoints && after.others === before.others;
    return isFresh ? new FreshStart(session, tally, after.others) : undefined;
  }

  /** Calls `prepare` and rolls back, unless another task has sent a statement. Returns whether it has done so. */
  async goBack(prepare?: () => unknown): Promise<boolean> {
    if (!(await this.#isAlone())) return false;
    await prepare?.();
    const hasGoneBack = await tryToRun(this.session, `ROLLBACK TO ${SAVEPOINT}`);
    if (hasGoneBack && (await this.#isAlone())) return true;
    await seal(this.session);
    throw new HoldfastError('HF_RETRY', hasGoneBack ? MIXED : ENDED);
  }

  async #isAlone(): Promise<boolean> {
    return (await readCounters(this.session, this.tally)).others === this.others;
  }
}

/** A counter that the server does not tell is NaN, which equals nothing. */
async function readCounters(session: Session, tally: Tally): Promise<Counters> {
  const response = await run(session, COUNTERS);
  const rows = Array.isArray(response) ? response[0] : (response as { rows?: unknown }).rows;
  const pairs = (Array.isArray(rows) ? rows : []).filter(isObject).map((row) => Object.values(row).map(String));
  const counters = Object.fromEntries(pairs);
  return { savepoints: Number(counters.Handler_savepoint), others: Number(counters.Questions) - tally.statements };
}
