// SPDX-License-Identifier: MIT
/** MySQL limits an idle transaction only through wait_timeout, which also ends a connection that has none. */
import type { Session } from '../drivers/session';
import { tryToRun } from '../sql/statements';
import { startTimer, stopTimer } from '../timers';
import { isBusy } from './driver';

const PING_PAUSE = 1000;

/** Pings the caller's own connection, if there is one, until the wait for a lock has settled. */
export async function keepingAlive<T>(session: Session | undefined, wait: Promise<T>): Promise<T> {
  if (session?.dialect !== 'mysql') return wait;
  let isWaiting = true;
  const ping = async (): Promise<void> => {
    const isAlive = isBusy(session) || (await tryToRun(session, 'SELECT 1'));
    if (isAlive && isWaiting) timer = startTimer(PING_PAUSE, () => void ping());
  };
  let timer = startTimer(PING_PAUSE, () => void ping());
  try {
    return await wait;
  } finally {
    isWaiting = false;
    stopTimer(timer);
  }
}
