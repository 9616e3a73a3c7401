// SPDX-License-Identifier: MIT
import { readFileSync } from 'node:fs';

const read = (path) => readFileSync(new URL(path, import.meta.url), 'utf8');

/** The file is a symbolic link. Git on Windows writes a file with the link's target in its place. */
export function readVectors(name) {
  const textOrTarget = read(name);
  return JSON.parse(textOrTarget.startsWith('..') ? read(textOrTarget) : textOrTarget);
}
