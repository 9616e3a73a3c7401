// SPDX-License-Identifier: MIT
import type { HolderReply } from './protocol';

/**
 * One holder of a name. What the store does not know is `undefined`. Another program has written the texts, so escape
 * them before you display them.
 */
export interface Holder {
  /** `exclusive` for a mutex or a writer, `shared` for a reader, and `counted` for a semaphore. */
  mode: 'exclusive' | 'shared' | 'counted';
  /** The name of the holder's machine. */
  host?: string;
  /** The holder's process id. */
  pid?: number;
  /** The holder's option `note`. */
  note?: string;
  /** When the holder asked for the lock, by its own clock. */
  since?: Date;
  /** The milliseconds until the lease ends, unless it is renewed. */
  left?: number;
  /** The number of a semaphore's permits that the holder has. */
  weight?: number;
  /** The same as the holder's `Grant.fence`. */
  fence: bigint;
}

/** @internal */
export function holderOf(reply: HolderReply): Holder {
  return {
    mode: reply.mode,
    host: reply.host || undefined,
    pid: reply.pid || undefined,
    note: reply.note || undefined,
    since: reply.since ? new Date(reply.since) : undefined,
    left: reply.left || undefined,
    weight: reply.weight || undefined,
    fence: BigInt(reply.fence),
  };
}
