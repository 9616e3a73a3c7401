// SPDX-License-Identifier: MIT
/**
 * Gets ahead of the end of a transaction on a connection of mysql2 or mariadb. A library rolls back as soon as any task
 * of its transaction fails, tells nobody first, and gives the connection to its next user at once.
 */
import { hasMethod, isObject, type Session } from './session';

const ENDING = /^\s*(COMMIT|ROLLBACK)\b(?!.*\bTO\b)/is;

type Methods = Record<string, (...args: unknown[]) => unknown>;

const stepsByConnection = new WeakMap<object, Set<() => void>>();

/** What `step` sends precedes the COMMIT or ROLLBACK in the driver's queue. Returns a function that cancels it. */
export function beforeEnd({ identity }: Session, step: () => void): () => void {
  const steps = stepsByConnection.get(identity) ?? wrap(identity as Methods);
  steps.add(step);
  return () => void steps.delete(step);
}

/** The wrappers stay, because a tracer may wrap them in turn. Without a step, they change nothing. */
function wrap(connection: Methods): Set<() => void> {
  const steps = new Set<() => void>();
  stepsByConnection.set(connection, steps);
  for (const name of ['query', 'commit', 'rollback', 'release'].filter((each) => hasMethod(connection, each))) {
    const method = connection[name];
    connection[name] = function (...args) {
      if (steps.size > 0 && (name !== 'query' || isEnding(args[0]))) {
        for (const step of steps) if (steps.delete(step)) step();
      }
      return method.apply(this, args);
    };
  }
  return steps;
}

function isEnding(query: unknown): boolean {
  return ENDING.test(String(isObject(query) ? query.sql : query));
}
