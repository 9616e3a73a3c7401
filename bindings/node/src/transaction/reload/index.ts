// SPDX-License-Identifier: MIT
/**
 * Brings an ORM's earlier objects up to date for one lock. On MySQL, a reload under the transaction's first lock would
 * open its snapshot. So that reload comes ahead of the lock, and stands if the names have had no holder since. On
 * PostgreSQL, the reload of an earlier lock stands on the same condition.
 */
import type { Session } from '../../drivers/session';
import { monotonicNow } from '../../instant';
import type { Limit } from '../../limit';
import { refuseRefresh, type Holders, type RefreshOption, type Renewal } from '../../orm/orm';
import { runningTally } from '../../orm/tally';
import { FreshStart } from './fresh-start';
import { hasHadNoRival, readUses, type Uses } from './uses';
import { readHorizon, takeAndCompare } from './versions';

/** A lock, a guard or a key. */
export interface Step<T> {
  digests: readonly string[];
  /** The digests of a transaction lock's shared names. */
  shared?: readonly string[];
  limit: Limit;
  /** It is false for a store's lock, whose holders need not have left a trace in the database. */
  showsAllHolders?: boolean;
  take(): Promise<T>;
  /** Ends what a rollback would leave of the step. It never fails. */
  giveUp?(taken: T): unknown;
}

/** The transactions that have had a step, and so have used a table. */
const begun = new WeakSet<object>();

export class Reload {
  readonly #renewal?: Renewal;
  #holders: Holders = {};

  constructor(
    private readonly session: Session,
    options: RefreshOption,
  ) {
    if (!session.orm) refuseRefresh(options);
    this.#renewal = session.orm?.renewal(options);
  }

  around<T>(step: Step<T>): Promise<T> {
    if (!this.#renewal) return step.take();
    if (this.session.dialect === 'mysql') return this.#takeOnMysql(step, this.#renewal);
    return this.#takeOnPostgresql(step, this.#renewal);
  }

  /** Follows the step, and precedes the work. */
  async finish(): Promise<void> {
    await this.#renewal?.finish(this.#holders);
  }

  async #takeOnPostgresql<T>({ digests, showsAllHolders, take }: Step<T>, renewal: Renewal): Promise<T> {
    if (!showsAllHolders || !renewal.hasManyObjects?.()) return take();
    const last = renewal.lastHorizon?.();
    const [taken, hasSeenAll] = last ? await takeAndCompare(this.session, digests, last, take) : [await take(), false];
    this.#holders = { noneSince: hasSeenAll ? 'horizon' : undefined, horizon: await readHorizon(this.session) };
    return taken;
  }

  async #takeOnMysql<T>(step: Step<T>, renewal: Renewal): Promise<T> {
    const { identity } = this.session;
    const mayBeFirst = !begun.has(identity);
    begun.add(identity);
    if (!mayBeFirst || !renewal.canReloadAhead?.()) return step.take();
    const tally = { identity, statements: 0 };
    return runningTally.run(tally, async () => {
      // A server may refuse the question, as MariaDB refuses savepoints after a read of an Aria table.
      const start = await FreshStart.set(this.session, tally).catch(() => undefined);
      return start ? this.#takeAfterReload(step, start, true) : step.take();
    });
  }

  /** After a rival it repeats once, unless so little of the wait is left that the step might then fail. */
  async #takeAfterReload<T>(step: Step<T>, start: FreshStart, mayRepeat: boolean): Promise<T> {
    const [began, wait] = [monotonicNow(), step.limit.inDatabase];
    const uses = await this.#reloadAhead(step, start);
    const taken = await step.take();
    if (!uses) return taken;
    const giveUp = () => step.giveUp?.(taken);
    try {
      if (await hasHadNoRival(this.session, step, uses)) this.#holders.noneSince = 'ahead';
      const isEarly = monotonicNow() - began < wait / 2;
      if (this.#holders.noneSince || !mayRepeat || !isEarly || !(await start.goBack(giveUp))) return taken;
    } catch (error) {
      await giveUp();
      throw error;
    }
    return step.limit.continuing(began, () => this.#takeAfterReload(step, start, false));
  }

  /** Gives the rows from before the reload, if that has succeeded. The lock or the later reload reports a failure. */
  async #reloadAhead({ digests, shared = [] }: Step<unknown>, start: FreshStart): Promise<Uses | undefined> {
    const uses = await readUses(this.session, [...digests, ...shared]).catch(() => undefined);
    const hasReloaded = uses && (await this.#renewal?.reloadAhead?.().catch(() => false));
    this.#holders = { isFirst: await start.goBack() };
    return hasReloaded ? uses : undefined;
  }
}
