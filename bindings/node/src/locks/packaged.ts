// SPDX-License-Identifier: MIT
/** Finds the agent among the installed packages, even if a bundler has moved this code. */
import { existsSync } from 'node:fs';
import { Module } from 'node:module';
import { resolve } from 'node:path';
import { ownFile } from '../origin';

const AGENT_PACKAGE = `holdfast-locks-${process.platform}-${process.arch}`;

const RELEASED_AGENT = `${AGENT_PACKAGE}/${process.platform === 'win32' ? 'holdfast.exe' : 'holdfast'}`;

/** The search never begins in the working folder, which may hold a stranger's files. */
export function findPackagedAgent(script: string | undefined): string | undefined {
  return findFrom(ownFile()) ?? findFrom(script);
}

function findFrom(origin: string | undefined): string | undefined {
  // pnpm and Yarn show a package's dependencies only to that package, and not to a bundle that contains its code.
  const own = resolveFrom(origin, 'holdfast-locks/package.json');
  const released = resolveFrom(origin, RELEASED_AGENT) ?? resolveFrom(own, RELEASED_AGENT) ?? findUnlinked(own);
  // A package that was built from source on Linux has its own agent, which is of no use if it is installed elsewhere.
  return released ?? (process.platform === 'linux' ? resolveFrom(origin, 'holdfast-locks/agent') : undefined);
}

/** pnpm keeps each package in NAME@VERSION/node_modules/NAME. Next.js copies those folders without their links. */
function findUnlinked(own: string | undefined): string | undefined {
  const [, store, version] = own?.match(/^(.*)holdfast-locks(@[^\\/]+)[\\/]node_modules[\\/]holdfast-locks[\\/]/) ?? [];
  const file = store && `${store}${AGENT_PACKAGE}${version}/node_modules/${RELEASED_AGENT}`;
  return file && existsSync(file) ? file : undefined;
}

/** Bundlers rewrite `require.resolve()` and an imported `createRequire()`, but leave this form alone. */
function resolveFrom(origin: string | undefined, name: string): string | undefined {
  try {
    return origin && Module.createRequire(resolve(origin)).resolve(name);
  } catch {
    return undefined;
  }
}
