// SPDX-License-Identifier: MIT
/** Finds the agent's command, and fixes how it is started. */
import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { findPackagedAgent } from './packaged';

/** All that decides which store an agent opens, so that its successor opens the same. */
export interface Launch {
  argv: string[];
  cwd?: string;
  env: NodeJS.ProcessEnv;
  hello: object;
  mustBeShared: boolean;
}

export const IS_WINDOWS = process.platform === 'win32';

const PLATFORM = `${process.platform}-${process.arch}`;

/** A release has a package with the agent for each of these. */
const RELEASED_PLATFORMS = ['linux-x64', 'linux-arm64', 'win32-x64', 'darwin-arm64', 'darwin-x64'];

const REMEDY = RELEASED_PLATFORMS.includes(PLATFORM)
  ? `install holdfast-locks-${PLATFORM}, put the command holdfast on the PATH, or name it in HOLDFAST_AGENT`
  : `a release has no agent for ${PLATFORM}, so put the command holdfast on the PATH, or set HOLDFAST_AGENT to a ` +
    "command such as 'docker run -i --rm IMAGE serve'";

export function whyNotStarted(error: Error): string {
  return `cannot start the agent: ${error.message}; ${REMEDY}`;
}

export function prepareLaunch(
  url = process.env.HOLDFAST_STORE || undefined,
  forAgent: object,
  mustBeShared: boolean,
): Launch {
  const argv = findCommand();
  return {
    argv: argv.at(-1) === 'serve' ? argv : [...argv, 'serve'],
    cwd: process.cwd(),
    env: { ...process.env, HOLDFAST_AGENT_FOR: basename(mainScript() ?? process.execPath) },
    hello: { url, ...forAgent, op: 'hello', version: 1, pid: process.pid },
    mustBeShared,
  };
}

/** With `node -e`, the first argument is no script, and may be confidential. */
function mainScript(): string | undefined {
  const script = process.argv[1];
  return script && existsSync(script) ? script : undefined;
}

function findCommand(): string[] {
  const named = process.env.HOLDFAST_AGENT?.trim();
  if (named) return existsSync(named) ? [named] : named.split(/\s+/);
  return [findPackagedAgent(mainScript()) ?? 'holdfast'];
}
