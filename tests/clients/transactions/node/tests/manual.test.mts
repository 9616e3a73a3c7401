// SPDX-License-Identifier: MIT
/** Runs each example of examples/guards/node.md as a program, twice. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { query, targets } from './bank.mjs';

const folder = new URL('../..', import.meta.url);
const manual = readFileSync(new URL('node.md', folder), 'utf8');
const [prelude, ...examples] = Array.from(manual.matchAll(/^```js\n(.*?)^```/gms), (match) => match[1]);

async function run(example: string, url: string): Promise<void> {
  const code = example
    .replace("'@prisma/client'", "'prisma-postgresql'")
    .replace("'./contract.js'", "'./compiled/libraries/prisma-8.mjs'");
  const program = `const url = '${url}';\n${prelude}${code}process.exit();`;
  const env = { ...process.env, HOLDFAST_STORE: 'memory:' };
  await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { cwd: folder, env });
}

for (const [number, example] of examples.entries()) {
  for (const target of targets.filter(({ isMysql }) => isMysql === example.includes('createPool'))) {
    test(`example ${number + 1} at ${target.url}`, { timeout: 300_000 }, async () => {
      await query(target, "DELETE FROM holdfast_done WHERE name = 'order:1001'");
      await query(target, "DELETE FROM account WHERE id = '7'");
      await query(target, "INSERT INTO account VALUES ('7', 0)");
      await run(example, target.url);
      await run(example, target.url);
      const [[balance]] = await query(target, "SELECT balance FROM account WHERE id = '7'");
      assert.equal(balance, example.includes('order:1001') ? 10 : 0);
    });
  }
}
