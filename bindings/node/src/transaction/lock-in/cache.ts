// SPDX-License-Identifier: MIT
/** Makes an ORM read under a transaction lock, and write while it has the permission. */
import { asMember } from '../../disposal';
import type { Session } from '../../drivers/session';
import { Reload } from '../reload';
import type { Terms } from './terms';

/** The calls of each transaction whose work is running on objects that they have renewed. */
const running = new WeakMap<object, Set<FreshCache>>();

export class FreshCache {
  readonly reload: Reload;
  readonly #calls: Set<FreshCache>;

  constructor(
    private readonly session: Session,
    /** The caller's object, which has cached nothing before the lock. */
    private readonly manager: object,
    private readonly terms: Terms,
  ) {
    this.#calls = running.get(session.identity) ?? new Set();
    if (session.orm) running.set(session.identity, this.#calls);
    this.reload = new Reload(session, terms);
  }

  /** Follows the lock. */
  async run(work?: () => unknown): Promise<unknown> {
    const { orm } = this.session;
    if (!orm) return work?.();
    const { refresh, lockOnly } = this.terms;
    const isReentry = this.#isReentry(); // the enclosing work still uses the objects that it has loaded
    await (isReentry ? orm.renewal({ refresh, lockOnly: true }).finish({}) : this.reload.finish());
    if (lockOnly) return work?.();
    if (isReentry) await orm.flush();
    if (!work) return undefined;
    using _running = asMember(this.#calls, this);
    const result = await work();
    await orm.flush();
    return result;
  }

  #isReentry(): boolean {
    const enclosing = [...this.#calls].filter((call) => call.manager === this.manager);
    const held = new Set(enclosing.flatMap((call) => call.terms.digests));
    const read = held.union(new Set(enclosing.flatMap((call) => call.terms.shared)));
    return held.isSupersetOf(new Set(this.terms.digests)) && read.isSupersetOf(new Set(this.terms.shared));
  }
}
