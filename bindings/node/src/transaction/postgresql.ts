// SPDX-License-Identifier: MIT
/** The scope of a whole transaction on PostgreSQL, which can tell the outcome of a transaction by its id. */
import type { Session } from '../drivers/session';
import { monotonicNow } from '../instant';
import { nested, Scope, type Answer, type Terms } from '../sql/scope';
import { findAnswer, run, unknownAnswer } from '../sql/statements';
import type { Ending, OuterScope } from './commit';
import type { Pipeline } from './pipeline';
import { watchCommit, type CommitWatch } from './watch';

/** A transaction holds a lock on its own id, and one more for each savepoint under which it has written. */
const OWN_IDS = "SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'transactionid'";
const PLACE = "CASE WHEN pg_is_in_recovery() THEN ' on a replica' ELSE '' END";
const AGE = 'floor(1000 * extract(epoch FROM clock_timestamp() - now()))';
const ENDINGS = new Map<Answer, Ending>([
  ['committed', 'committed'],
  ['committed on a replica', 'committed'],
  ['aborted', 'rolled back'],
  ['in progress', 'open'],
]);

export class PostgresqlScope extends Scope implements OuterScope {
  readonly #pipeline?: Pipeline;
  /** The time before `begin` was called. */
  readonly #began: number;
  #watch?: CommitWatch;
  #id?: string;

  constructor(session: Session, terms: Terms, began: number, pipeline?: Pipeline) {
    super(session, terms);
    this.#began = began;
    this.#pipeline = pipeline;
  }

  /** The server itself refuses to commit a scope that is still open. */
  async abandon(): Promise<void> {}

  leave(): Ending | undefined {
    this.#watch?.stop();
    return this.#pipeline?.hasCommitted ? 'committed' : this.#watch?.ending;
  }

  /** A replica may lag, so only its yes counts. FOR UPDATE locks nothing, but tells a proxy to choose the primary. */
  async ask(session: Session): Promise<Ending> {
    const sql = `SELECT 'hf1:${this.nonce}:' || txid_status(${this.#id}) || ${PLACE} AS v FOR UPDATE`;
    const status = findAnswer(await run(session, sql), this.nonce);
    const ending = ENDINGS.get(status);
    if (!ending) throw unknownAnswer('txid_status', status);
    return ending;
  }

  /** Where only the server can see a savepoint, it refuses one in the same statement. */
  protected override async sendOpen(literals: string): Promise<Answer> {
    if (this.#pipeline) {
      return findAnswer(await this.#pipeline.beginAndRun(`SELECT holdfast_open(${literals})`), this.nonce);
    }
    if (this.session.beginsBlindly) return this.#openUnlessOlder(literals);
    if (!this.session.hidesSavepoints) return super.sendOpen(literals);
    const unlessNested = `CASE WHEN (${OWN_IDS}) > 1 THEN 'hf1:${this.nonce}:nested' ELSE state END`;
    const answer = await this.select(`(SELECT ${unlessNested} FROM holdfast_open(${literals}) AS state)`);
    if (answer === 'nested') throw nested('begin has set a savepoint in a transaction that is already open');
    return answer;
  }

  /** A transaction that is older than the call of `begin` is the caller's. The hundredth allows for a clock's drift. */
  async #openUnlessOlder(literals: string): Promise<Answer> {
    const answer = await this.select(`(SELECT state || ' ' || ${AGE} FROM holdfast_open(${literals}) AS state)`);
    const [state, age] = answer?.split(' ') ?? [];
    if (Number(age) > 1.01 * (monotonicNow() - this.#began) + 1)
      throw nested("begin's connection had an open transaction");
    return state;
  }

  protected override async sendClose(result: string): Promise<Answer> {
    if (this.#pipeline?.mayCommit) {
      return findAnswer(await this.#pipeline.runAndCommit(`SELECT ${this.closing(result)}`), this.nonce);
    }
    this.#watch = watchCommit(await this.session.client?.());
    const answer = await this.select(`${this.closing(result)} || ':' || txid_current()`);
    this.#id = answer?.match(/^closed:(\d+)$/)?.[1];
    return this.#id ? 'closed' : answer;
  }
}
