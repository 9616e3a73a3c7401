// SPDX-License-Identifier: MIT
/** An ORM that Holdfast knows only through the hooks of `adapt()`. */
import { HoldfastError } from '../error';
import { refuseRefresh, type Orm } from './orm';

/** What Holdfast needs of an ORM that caches objects or delays its writes. Each may return a promise. */
export interface Hooks {
  /** Forgets all cached objects. Holdfast calls it after the guard, so that the work reads current rows. */
  clear?(): unknown;
  /** Sends all pending writes. Holdfast calls it after the work, before it stores the result. */
  flush?(): unknown;
}

export function hookedOrm(hooks: Hooks): Orm {
  checkHooks(hooks);
  return {
    flush: () => hooks.flush?.(),
    clear: () => hooks.clear?.(),
    renewal(options) {
      refuseRefresh(options);
      return {
        async finish() {
          if (options.lockOnly) return;
          await hooks.flush?.(); // the clear would drop pending writes
          await hooks.clear?.();
        },
      };
    },
  };
}

function checkHooks(hooks: unknown): void {
  const isHook = ([name, hook]: [string, unknown]) =>
    /^(clear|flush)$/.test(name) && (hook === undefined || typeof hook === 'function');
  if (hooks && typeof hooks === 'object' && Object.entries(hooks).every(isHook)) return;
  throw new HoldfastError('HF_EINVALID', 'the hooks of adapt() are an object with the functions clear and flush');
}
