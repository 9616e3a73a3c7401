// SPDX-License-Identifier: MIT
/** Finds the agent's command, and fixes how it is started. */
import { existsSync } from 'node:fs';
import { Module } from 'node:module';
import { basename, resolve } from 'node:path';
import { HoldfastError } from './error';
import type { StoreOptions } from './options';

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

const PACKAGED_AGENTS = [`holdfast-locks-${PLATFORM}/${IS_WINDOWS ? 'holdfast.exe' : 'holdfast'}`];

// A package that was built from source on Linux has its own agent, which is of no use if it is installed elsewhere.
if (process.platform === 'linux') PACKAGED_AGENTS.push('holdfast-locks/agent');

export function whyNotStarted(error: Error): string {
  return `cannot start the agent: ${error.message}; ${REMEDY}`;
}

export function prepareLaunch(url = process.env.HOLDFAST_STORE || undefined, options: StoreOptions): Launch {
  const { shared = false, ...forAgent } = options ?? {};
  if (typeof shared !== 'boolean') throw new HoldfastError('HF_EINVALID', 'the option shared must be true or false');
  const argv = findCommand();
  return {
    argv: argv.at(-1) === 'serve' ? argv : [...argv, 'serve'],
    cwd: process.cwd(),
    env: { ...process.env, HOLDFAST_AGENT_FOR: programName() },
    hello: { url, ...forAgent, op: 'hello', version: 1, pid: process.pid },
    mustBeShared: shared,
  };
}

/** The name that listings show. With `node -e`, the first argument is no script, and may be confidential. */
function programName(): string {
  const script = process.argv[1];
  return basename(script && existsSync(script) ? script : process.execPath);
}

function findCommand(): string[] {
  const named = process.env.HOLDFAST_AGENT?.trim();
  if (named) return existsSync(named) ? [named] : named.split(/\s+/);
  // A bundle that is an ES module has no __filename, so the search begins at the main script there.
  const origin = typeof __filename === 'string' ? __filename : process.argv[1];
  const packaged = PACKAGED_AGENTS.map((name) => findInPackages(name, origin)).find(Boolean);
  return [packaged ?? 'holdfast'];
}

/** Bundlers rewrite `require.resolve()` and an imported `createRequire()`, but leave this form alone. */
function findInPackages(name: string, origin: string): string | undefined {
  try {
    return Module.createRequire(resolve(origin)).resolve(name);
  } catch {
    return undefined;
  }
}
