// SPDX-License-Identifier: MIT
/** Makes an ORM read under a transaction lock, and write while it has the permission. */
import { renewObjects, type Session } from '../sql/session';

/** A call whose work is running. Its `manager` is the caller's object, which has cached nothing before the lock. */
interface Call {
  manager: object;
  digests: ReadonlySet<string>;
  refresh?: readonly object[];
}

const running = new WeakMap<object, Set<Call>>();

/** A re-entry does not clear the cache, because the enclosing work still uses the objects that it has loaded. */
export async function withFreshCache(session: Session, call: Call, work?: () => unknown): Promise<unknown> {
  if (!session.flush && !call.refresh) return work?.();
  const calls = running.get(session.identity) ?? new Set<Call>();
  running.set(session.identity, calls);
  await (isReentry(call, calls) ? session.flush?.() : renewObjects(session, call.refresh));
  if (!work) return undefined;
  calls.add(call);
  try {
    const result = await work();
    await session.flush?.();
    return result;
  } finally {
    calls.delete(call);
  }
}

function isReentry({ manager, digests }: Call, calls: Set<Call>): boolean {
  const enclosing = [...calls].filter((call) => call.manager === manager);
  return [...digests].every((digest) => enclosing.some((call) => call.digests.has(digest)));
}
