// SPDX-License-Identifier: MIT
import { errorOf, failure, periodMarkOf, type Agent, type PeriodMark, type Reply } from './agent';
import { guard } from './database';

/** A lock that is held. It is renewed until `release()`, which must be called even after a loss. */
export class Grant {
  readonly #agent: Agent;
  readonly #reply: Reply;
  #released = false;
  #guarded = false;

  /** @internal */
  constructor(agent: Agent, reply: Reply) {
    this.#agent = agent;
    this.#reply = reply;
  }

  /** The milliseconds until the grant's deadline, or 0 after a loss. */
  get left(): number {
    return this.#reply.lease.check();
  }

  /** Aborts at a loss, and at the release. */
  get signal(): AbortSignal {
    return this.#reply.lease.signal;
  }

  /** Rises with each exclusive grant of the first name; 0 if there is none. */
  get fence(): bigint {
    return BigInt(this.#reply.fence);
  }

  /** The stamp of each name, for guards in Redis, SQLite and files. Readers and semaphores have none. */
  get stamps(): string[] {
    return [...this.#reply.stamps];
  }

  /** The label of the period, for work with `every`. */
  get period(): string | undefined {
    return this.#reply.period;
  }

  /** @internal An old agent gives none. */
  get periodMark(): PeriodMark | undefined {
    return periodMarkOf(this.#reply);
  }

  /**
   * Makes the database refuse earlier holders of this lock. Call it before the transaction reads what the lock
   * protects, and release after the commit. It waits at most 10 s for an earlier holder's transaction.
   *
   * The guard ends with its transaction. It cannot notice if the work ends that early, for example by beginning an
   * ORM's transaction on the same connection. `Store.transaction()` does, so prefer it where you can.
   *
   * @param transaction a connection of pg, mysql2 or mariadb after BEGIN, the transaction of a library that Holdfast
   *   knows, or one from `adapt()`
   * @throws HoldfastError `HF_STALE` if a later holder has been here, `HF_RETRY` after a conflict, `HF_BUSY` if the
   *   wait ends, and `HF_ETRANSACTION` if no transaction is open. Roll back after each
   */
  async guard(transaction: object): Promise<void> {
    this.#guarded = false;
    await guard(transaction, this.stamps);
    this.#guarded = true;
  }

  /**
   * Rejects only with `HF_LOST`: work without a guard may have overlapped with another holder's. If the store cannot
   * be reached, the lease frees the name. Further calls do nothing.
   */
  async release(): Promise<void> {
    const reply = await this.end();
    if (reply.status === 'HF_LOST' && !this.#guarded) throw errorOf(reply);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** @internal The work of a lost grant may have been cut short, so it is never marked done. */
  end(result?: string): Reply | Promise<Reply> {
    if (this.#released) return failure('HF_NOT_OWNER', 'the grant was released before');
    this.#released = true;
    if (this.left > 0) return this.#agent.release(this.#reply.id, result);
    void this.#agent.release(this.#reply.id);
    return failure('HF_LOST', 'the lock was lost before its release');
  }
}
