// SPDX-License-Identifier: MIT
/** The messages of cli/serve/protocol.md. */
import { HoldfastError, type ErrorCode } from '../error';

/** Which members a reply has depends on its request and its status. */
export interface Reply {
  id: number;
  status: string;
  text: string;

  // The reply to hello.
  watchdog: number;
  pin: string | null;
  features?: string[];
  url: string;
  shared: number;

  // A grant, or work that is done.
  valid: number;
  margin: number;
  until?: number;
  fence: string;
  stamps: string[];
  period?: string;
  key?: string;
  keep?: number;
  result: string;

  // The replies to ping and holders, and the notice of a loss.
  grants?: [id: number, valid: number][];
  holders: HolderReply[];
  lost?: number;
}

/** The reply to stats. The first three are gauges, and the others count since the agent's start. */
export interface Stats extends Reply {
  unanswered: number;
  unconfirmed: number;
  undelivered: number;
  linger: number;
  renewed: number;
  attempts: number;
  releases: number;
  renewals: number;
  errors: number;
  notifications: number;
  unrecorded: number;
}

/** What the store does not know is '' or 0. */
export interface HolderReply {
  mode: 'exclusive' | 'shared' | 'counted';
  host: string;
  pid: number;
  note: string;
  since: number;
  left: number;
  weight: number;
  fence: string;
}

/** The key of a period's mark in a database, and how long to keep it. */
export interface PeriodMark {
  key: string;
  keep: number;
}

/** Makes the reply for a request that the agent will not answer. */
export function failure(status: ErrorCode, text: string): Reply {
  return { status, text } as Reply;
}

export function isOutage({ status }: Reply): boolean {
  return status === 'HF_EUNREACHABLE' || status === 'HF_ENOQUORUM';
}

export function errorOf(reply: Reply): HoldfastError {
  return new HoldfastError(reply.status, reply.text);
}

export function periodMarkOf({ key, keep }: Reply): PeriodMark | undefined {
  return key === undefined || keep === undefined ? undefined : { key, keep };
}
