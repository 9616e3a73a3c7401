// SPDX-License-Identifier: MIT
/**
 * Gets ahead of the end of a transaction on a connection of mysql2 or mariadb. A library rolls back as soon as any task
 * of its transaction fails, tells nobody first, and gives the connection to its next user at once.
 */
import { hasMethod, isObject, type Session } from './session';

const ENDING = /^\s*(COMMIT|ROLLBACK)\b(?!.*\bTO\b)/is;

type Methods = Record<string, (...args: unknown[]) => unknown>;

interface Steps {
  before: Set<() => void>;
  after: (() => void)[];
}

const stepsByConnection = new WeakMap<object, Steps>();

/** What `step` sends precedes the COMMIT or ROLLBACK in the driver's queue. Returns a function that cancels it. */
export function beforeEnd({ identity }: Session, step: () => void): () => void {
  const { before } = stepsByConnection.get(identity) ?? wrap(identity as Methods);
  before.add(step);
  return () => void before.delete(step);
}

/** What `step` sends at once follows the COMMIT or ROLLBACK in the driver's queue, ahead of any other statement. */
export function behindEnd({ identity }: Session, step: () => void): void {
  (stepsByConnection.get(identity) ?? wrap(identity as Methods)).after.push(step);
}

/** The wrappers stay, because a tracer may wrap them in turn. Without a step, they change nothing. */
function wrap(connection: Methods): Steps {
  const steps: Steps = { before: new Set(), after: [] };
  stepsByConnection.set(connection, steps);
  for (const name of ['query', 'commit', 'rollback', 'release'].filter((each) => hasMethod(connection, each))) {
    const method = connection[name];
    connection[name] = function (...args) {
      const hasSteps = steps.before.size > 0 || steps.after.length > 0;
      if (!hasSteps || (name === 'query' && !isEnding(args[0]))) return method.apply(this, args);
      for (const step of steps.before) if (steps.before.delete(step)) step();
      const result = method.apply(this, args);
      if (name !== 'release') for (const step of steps.after.splice(0)) step();
      return result;
    };
  }
  return steps;
}

function isEnding(query: unknown): boolean {
  return ENDING.test(String(isObject(query) ? query.sql : query));
}
