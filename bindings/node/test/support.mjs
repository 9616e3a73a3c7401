// SPDX-License-Identifier: MIT
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { open } from 'holdfast-locks';

export const PATIENCE = 60_000;
export const AGENT = process.env.HOLDFAST_AGENT ?? ownAgent();

const IS_WINDOWS = process.platform === 'win32';

const folder = mkdtempSync(join(tmpdir(), 'holdfast-'));
process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
let lastFile = 0;

/** Only on Linux does the package build its agent. */
function ownAgent() {
  return process.platform === 'linux' ? createRequire(import.meta.url).resolve('holdfast-locks/agent') : 'holdfast';
}

/** Gives the options of a test that cannot apply to Windows. */
export function notOnWindows(reason) {
  return { skip: IS_WINDOWS && reason };
}

/** A store that several agents can share. Release all its locks: once the file is gone, an agent retries for 30 s. */
export function newStoreUrl() {
  if (!IS_WINDOWS) return `sqlite://${folder}/${++lastFile}.db`;
  const server = process.env.HOLDFAST_TEST_REDIS;
  if (!server) throw new Error('Windows has no SQLite store, so set HOLDFAST_TEST_REDIS to the URL of a Redis server');
  return `${server}?prefix=${randomUUID()}:`;
}

/** Gives the reply of a new agent to a request that the client does not offer. */
export async function askAgent(url, request) {
  const agent = spawn(AGENT, ['serve'], { stdio: ['pipe', 'pipe', 'inherit'], timeout: PATIENCE });
  const replies = createInterface({ input: agent.stdout })[Symbol.asyncIterator]();
  const ask = async (line) => {
    agent.stdin.write(`${JSON.stringify(line)}\n`);
    const reply = JSON.parse((await replies.next()).value);
    assert.equal(reply.status, 'HF_OK', reply.text);
    return reply;
  };
  try {
    await ask({ id: 1, op: 'hello', version: 1, url });
    return await ask({ id: 2, ...request });
  } finally {
    agent.stdin.end();
  }
}

/** A zombie counts as a process. */
export function processExists(pid) {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    assert.equal(error.code, 'ESRCH');
    return false;
  }
}

/** Gives the path of a new file with this text. */
export function fileOf(text) {
  const file = join(folder, `${++lastFile}.txt`);
  writeFileSync(file, text);
  return file;
}

/** Gives the value of HOLDFAST_AGENT that runs this shell script. */
export function agentOf(script) {
  return `sh ${fileOf(script)}`;
}

/** Opens a store whose agent is this shell script. */
export function openThrough(script, url, options) {
  process.env.HOLDFAST_AGENT = agentOf(script);
  const opening = open(url, options);
  process.env.HOLDFAST_AGENT = AGENT;
  return opening;
}

export async function run(command, args, options) {
  const { stdout } = await promisify(execFile)(command, args, { timeout: PATIENCE, ...options });
  return stdout;
}

export async function until(condition) {
  const deadline = performance.now() + PATIENCE;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`waited in vain for ${condition}`);
    await sleep(10);
  }
}

export function untilAborted(signal) {
  return until(() => signal.aborted);
}

/** Blocks the event loop, as synchronous work does. */
export function block(ms) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
