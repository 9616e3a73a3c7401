// SPDX-License-Identifier: MIT
/** One call of `begin`, which is the application's code, and so is not trusted. */
import { surviveEnd } from '../drivers/connection';
import { transactionOf } from '../drivers/recognise';
import type { Session } from '../drivers/session';
import { hasCode, HoldfastError } from '../error';
import { monotonicNow } from '../instant';
import { DEFAULT_WAIT } from '../limit';
import { noteTakeOver, watchTakeOvers, type Waiter } from '../metrics/take-overs';
import { refuseResultCache, type Checkpoint, type RefreshOption } from '../orm/orm';
import { digestIn } from '../sql/mark';
import { codeOf, findServerError, messageOf, translateConflict, translateRefusal } from '../sql/refusals';
import { nested, type Terms } from '../sql/scope';
import { mayAutocommit } from '../sql/statements';
import { within } from '../timers';
import type { Transactor } from './begin';
import {
  askServer,
  isClosedConnection,
  reportsRollback,
  rolledBack,
  stayPending,
  type Ending,
  type OuterScope,
} from './commit';
import { inDoubt, isCertain } from './doubt';
import { enclose, type Enclosing } from './enclosing';
import { findCut, noteEnded, SHORTEST_SILENCE } from './ended';
import { serveOverdue } from './lock-in/look';
import { MysqlScope } from './mysql';
import { Overlap } from './overlap';
import type { Pipeline } from './pipeline';
import { PostgresqlScope } from './postgresql';
import { Reload } from './reload';

const EXAMPLE = 'write it like (fn) => db.transaction(fn)';
const LEFT_OPEN = 'begin has left its transaction open, and the work is still part of it';
const FAILED_LATER = 'the work has committed, but begin has failed after that; do not repeat the work';
const NO_RECEIPT = `begin has not returned the result of its function; ${EXAMPLE}, and leave the commit to it`;
const STRAY_WRITES =
  'a conflict has rolled the transaction back while the work of another lockIn() was running, so writes of that work ' +
  'may have committed by themselves; check the data before you call again, and give all names to one lockIn()';

/** What a transaction has given. It has `stored` if it has a key, and `value` if its work has run. */
export interface Outcome {
  stored?: Buffer;
  value?: unknown;
  /** An earlier call has done the work. */
  isRepeat?: boolean;
}

/** The transaction that has been opened for the work. */
export interface Opened {
  transaction: unknown;
  session: Session;
  reload: Reload;
}

export type Work = (opened: Opened) => Promise<Outcome>;

export class Attempt {
  /** Until the work begins, a transaction that has failed can begin again. */
  hasWorkBegun = false;

  readonly #transactor: Transactor;
  readonly #terms: Terms;
  readonly #work: Work;
  readonly #waiter: Waiter;
  readonly #options: RefreshOption;
  /** `begin` must return this very object, which proves that it has not swallowed the failure of the commit. */
  readonly #receipt = Object.freeze({});
  readonly #afterEnd: Enclosing['afterEnd'] = [];
  readonly #overlap = new Overlap();
  readonly #began = monotonicNow();
  /** `calling` lasts until `begin` returns its promise, and `waiting` until that has settled. */
  #stage: 'calling' | 'waiting' | 'over' = 'calling';
  #body?: Promise<Outcome>;
  #session?: Session;
  #pipeline?: Pipeline;
  #scope?: OuterScope;
  /** By the wall clock, which also counts a suspend. */
  #openedAt = 0;
  #checkpoint?: Checkpoint;
  #isClosed = false;
  #hasLostConnection = false;
  /** An error of the body that says more than whatever `begin` has made of it. */
  #failure?: { error: unknown };

  constructor(transactor: Transactor, terms: Terms, work: Work, waiter: Waiter, options: RefreshOption) {
    this.#transactor = transactor;
    this.#terms = terms;
    this.#work = work;
    this.#waiter = waiter;
    this.#options = options;
  }

  /** Returns only after a commit. It does not end while the work runs, so that the locks outlast the work. */
  async run(): Promise<Outcome> {
    try {
      return await this.#run();
    } catch (error) {
      // Without the undo, a retry would repeat the work's changes, and a later flush would write them without the lock.
      // But after a commit, the undo would make a later flush insert the earlier new entities again.
      const mayHaveCommitted = this.#isClosed && !hasCode(error, 'HF_RETRY');
      if (!mayHaveCommitted) this.#checkpoint?.undo();
      throw error;
    } finally {
      this.#checkpoint?.release();
    }
  }

  async #run(): Promise<Outcome> {
    const [ending] = await Promise.allSettled([this.#begin()]);
    this.#stage = 'over';
    this.#hasLostConnection = ending.status === 'rejected' && isClosedConnection(ending.reason);
    const [body] = await Promise.allSettled([this.#body]);
    const seen = this.#scope?.leave(ending.status === 'fulfilled' ? 'committed' : 'rolled back');
    for (const step of this.#afterEnd) await step();

    if (this.#failure) throw this.#withNote(this.#failure.error);
    if (ending.status === 'rejected') throw this.#withNote(await this.#explainEnding(ending.reason, seen));
    if (!this.#body) throw misuse('has ended without calling its function');
    if (body.status === 'rejected') throw inDoubt(NO_RECEIPT, { cause: body.reason });
    if (ending.value !== this.#receipt) throw inDoubt(NO_RECEIPT);
    await this.#checkCommit(this.#scope as OuterScope, this.#session as Session, seen);
    return body.value as Outcome;
  }

  /** On MySQL, take-over ends only holders of locks. */
  #withNote(error: unknown): unknown {
    const canBeEnded = this.#session?.dialect === 'postgresql' || this.#terms.stamps.length > 0;
    const wasOpenLongEnough = this.hasWorkBegun && Date.now() - this.#openedAt >= SHORTEST_SILENCE;
    if (canBeEnded && wasOpenLongEnough) noteEnded(error, error === this.#failure?.error);
    return error;
  }

  /** A conflict may also come after the commit, from a hook. A retry would then commit the work twice. */
  async #explainEnding(cause: unknown, seen: Ending | undefined): Promise<unknown> {
    const error = translateEnding(cause);
    if ((this.#isClosed || this.#pipeline?.hasSentCommit) && !isCertain(error)) {
      return inDoubt(messageOf(findCut(cause) ?? cause), { cause });
    }
    if (!hasCode(error, 'HF_RETRY') || !this.#isClosed) return error;
    const ask = () => askServer(this.#scope as OuterScope, this.#session as Session, this.#transactor.transact);
    const ending = seen ?? (await ask().catch(() => undefined));
    return ending === 'committed' ? new HoldfastError('HF_ETRANSACTION', FAILED_LATER, { cause }) : error;
  }

  async #checkCommit(scope: OuterScope, session: Session, seen: Ending | undefined): Promise<void> {
    if (session.role === 'transaction' && session.isIdle?.() === false) throw nested(LEFT_OPEN);
    if (!this.hasWorkBegun) return;
    const ending = seen ?? (await askServer(scope, session, this.#transactor.transact));
    if (ending === 'rolled back') throw rolledBack();
    if (ending === 'open') throw nested(LEFT_OPEN);
  }

  async #begin(): Promise<unknown> {
    const { transact, isOwn } = this.#transactor;
    const ending = transact((transaction, pipeline?: Pipeline) => {
      if (isOwn) this.#pipeline = pipeline;
      const receipt = this.#enter(transaction);
      receipt.catch(() => {}); // `begin` might ignore it, and that must not end the process
      return receipt;
    });
    this.#stage = 'waiting';
    return ending;
  }

  async #enter(transaction: unknown): Promise<object> {
    if (this.#stage === 'over') throw misuse('has called its function after its own end');
    if (this.#body) throw misuse('has called its function twice, and the first call may have committed');
    this.#body = this.#runBody(transaction);
    await Promise.allSettled([this.#body]);
    if (this.#hasLostConnection && this.#session?.usesPostgresJs) return stayPending();
    await this.#body;
    return this.#receipt;
  }

  async #runBody(transaction: unknown): Promise<Outcome> {
    try {
      const session = this.#accept(transaction);
      await serveOverdue(session.origin ?? this.#transactor.transact, session);
      this.#scope = this.#newScope(session);
      this.#openedAt = Date.now();
      const opened = { transaction, session, reload: new Reload(session, this.#options) };
      const stored = await this.#open(opened, this.#scope);
      return stored ? { stored, isRepeat: true } : await this.#workAndClose(opened, this.#scope);
    } catch (error) {
      if (error instanceof HoldfastError && this.#stage !== 'over') this.#failure ??= { error };
      await this.#abandon(error);
      throw error;
    }
  }

  /** Calls of `lockIn()` that the failed work has left running must not write after the rollback, or into a retry. */
  async #abandon(cause: unknown): Promise<void> {
    this.#overlap.noteFailure(cause);
    const { hasStrayWrites } = this.#overlap;
    await this.#scope?.abandon(this.hasWorkBegun && this.#stage !== 'over');
    const hasSettled = await within(DEFAULT_WAIT, this.#overlap.settled());
    // One call's failed proof can overtake the deadlock of another, which has caused it.
    const { conflict } = this.#overlap;
    if (conflict && hasStrayWrites && codeOf(cause) === 'LK010') this.#failure = { error: conflict };
    if (!hasCode(this.#failure?.error, 'HF_RETRY')) return;
    if (hasSettled && !(hasStrayWrites && (await mayAutocommit(this.#session as Session)))) return;
    this.#failure = { error: new HoldfastError('HF_ETRANSACTION', STRAY_WRITES, { cause }) };
  }

  /** PostgreSQL reports a take-over in a warning, and MySQL in the error that asks for a new transaction. */
  async #open({ session, reload }: Opened, scope: OuterScope): Promise<Buffer | undefined> {
    using _watch = watchTakeOvers(session, this.#waiter);
    try {
      const { stamps, limit } = this.#terms;
      const [take, giveUp] = [() => scope.open(), () => scope.abandon(false)];
      return await reload.around({ digests: stamps.map(digestIn), limit, take, giveUp });
    } catch (error) {
      const hasTakenOver = session.dialect === 'mysql' && noteTakeOver(this.#waiter, messageOf(error));
      if (hasTakenOver) this.#terms.limit.allowForTakeOver();
      throw error;
    }
  }

  #accept(transaction: unknown): Session {
    // A library awaits its BEGIN before it calls the function. So a call without any delay has an older transaction.
    if (this.#stage === 'calling') throw nested('begin has called its function without beginning a transaction');
    this.#session = transactionOf(transaction);
    if (this.#session.role === 'savepoint') throw nested('begin has set a savepoint in an open transaction');
    if (this.#terms.stamps.length > 0) refuseResultCache(this.#session, this.#options);
    if (!this.#transactor.isOwn) surviveEnd(this.#session);
    return this.#session;
  }

  #newScope(session: Session): OuterScope {
    if (session.dialect === 'mysql') return new MysqlScope(session, this.#terms, this.#transactor);
    return new PostgresqlScope(session, this.#terms, this.#began, this.#pipeline);
  }

  async #workAndClose(opened: Opened, scope: OuterScope): Promise<Outcome> {
    this.#checkpoint = await opened.session.orm?.checkpoint?.();
    this.#checkNotOver();
    this.hasWorkBegun = true;
    let outcome: Outcome;
    try {
      outcome = await this.#runWork(opened);
    } catch (error) {
      this.#checkNotOver();
      this.#failure = { error: translateConflict(error) };
      throw error;
    }
    this.#checkNotOver();
    await scope.close(outcome.stored);
    this.#isClosed = true;
    return outcome;
  }

  #runWork(opened: Opened): Promise<Outcome> {
    const outer = {
      transactor: this.#transactor,
      permissions: [],
      afterEnd: this.#afterEnd,
      overlap: this.#overlap,
    };
    return enclose(opened.session, outer, () => this.#work(opened));
  }

  /** Once `begin` has ended, its connection may serve another caller. */
  #checkNotOver(): void {
    if (this.#stage === 'over') throw misuse('has ended before its function');
  }
}

/** Of the errors of a BEGIN or a commit, it translates conflicts, rollbacks, and the refusals of Holdfast's trigger. */
function translateEnding(error: unknown): unknown {
  const isOwn = !(error instanceof HoldfastError) && findServerError(error)?.code.startsWith('LK');
  const translated = isOwn ? translateRefusal(error) : translateConflict(error);
  return reportsRollback(translated) ? rolledBack({ cause: error }) : translated;
}

function misuse(finding: string): HoldfastError {
  return new HoldfastError('HF_ETRANSACTION', `begin ${finding}; ${EXAMPLE}`);
}
