// SPDX-License-Identifier: MIT
/**
 * Brings an ORM's earlier objects up to date for one lock. On MySQL, a reload under the transaction's first lock would
 * open its snapshot. So that reload comes ahead of the lock, and stands if the names have had no holder since.
 */
import { hasLibraryEnded, type Session } from '../../drivers/session';
import { monotonicNow } from '../../instant';
import type { Limit } from '../../limit';
import { refuseRefresh, type RefreshOption, type Renewal } from '../../orm/orm';
import { runningTally } from '../../orm/tally';
import { FreshStart } from './fresh-start';
import { hasHadNoRival, readUses, type Uses } from './uses';

/** A lock, a guard or a key. */
export interface Step<T> {
  digests: readonly string[];
  limit: Limit;
  take(): Promise<T>;
  /** Ends what a rollback would leave of the step. It never fails. */
  giveUp?(taken: T): unknown;
}

/** The transactions that have had a step, and so have used a table. */
const begun = new WeakSet<object>();

export class Reload {
  readonly #renewal?: Renewal;
  #areCurrent = false;

  constructor(
    private readonly session: Session,
    options: RefreshOption,
  ) {
    if (!session.orm) refuseRefresh(options);
    this.#renewal = session.orm?.renewal(options);
  }

  async around<T>(step: Step<T>): Promise<T> {
    const { dialect, identity } = this.session;
    const mayBeFirst = !begun.has(identity);
    if (this.#renewal) begun.add(identity);
    if (dialect !== 'mysql' || !mayBeFirst || !this.#renewal?.canReloadAhead?.()) return step.take();
    const tally = { identity, statements: 0 };
    return runningTally.run(tally, async () => {
      const start = hasLibraryEnded(this.session) ? undefined : await FreshStart.set(this.session, tally);
      return start ? this.#takeAfterReload(step, start, true) : step.take();
    });
  }

  /** Follows the step, and precedes the work. */
  async finish(): Promise<void> {
    await this.#renewal?.finish(this.#areCurrent);
  }

  /** After a rival it repeats once, unless so little of the wait is left that the step might then fail. */
  async #takeAfterReload<T>(step: Step<T>, start: FreshStart, mayRepeat: boolean): Promise<T> {
    const [began, wait] = [monotonicNow(), step.limit.inDatabase];
    const uses = await this.#reloadAhead(step, start);
    const taken = await step.take();
    if (!uses) return taken;
    const giveUp = () => step.giveUp?.(taken);
    try {
      this.#areCurrent = await hasHadNoRival(this.session, step.digests, uses);
      const isEarly = monotonicNow() - began < wait / 2;
      if (this.#areCurrent || !mayRepeat || !isEarly || !(await start.goBack(giveUp))) return taken;
    } catch (error) {
      await giveUp();
      throw error;
    }
    return step.limit.continuing(began, () => this.#takeAfterReload(step, start, false));
  }

  /** Gives the rows from before the reload, if that has succeeded. The lock or the later reload reports a failure. */
  async #reloadAhead({ digests }: Step<unknown>, start: FreshStart): Promise<Uses | undefined> {
    const uses = await readUses(this.session, digests).catch(() => undefined);
    const hasReloaded = uses && (await this.#renewal?.reloadAhead?.().catch(() => false));
    await start.goBack();
    return hasReloaded ? uses : undefined;
  }
}
