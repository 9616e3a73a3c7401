// SPDX-License-Identifier: MIT
// Bundles a program with esbuild and webpack, as CommonJS and as an ES module. A warning is an error.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import esbuild from 'esbuild';
import webpack from 'webpack';

const work =
  "open().then((store) => store.withLock('a', () => store.lock('a'))).catch(({ code }) => console.log(code));";
writeFileSync('main.cjs', `const { open } = require('holdfast-locks');\n${work}`);
writeFileSync('main.mjs', `import { open } from 'holdfast-locks';\n${work}`);

for (const [format, extension] of Object.entries({ cjs: 'cjs', esm: 'mjs' })) {
  const entry = `./main.${extension}`;
  const outfile = `bundles/esbuild.${extension}`;
  const built = await esbuild.build({
    entryPoints: [entry],
    outfile,
    format,
    bundle: true,
    minify: true,
    platform: 'node',
  });
  assert.deepEqual(built.warnings, []);

  const isModule = format === 'esm';
  const output = { path: resolve('bundles'), filename: `webpack.${extension}`, module: isModule };
  const experiments = { outputModule: isModule };
  const stats = await promisify(webpack)({ entry, output, experiments, mode: 'production', target: 'node26' });
  assert.ok(!stats.hasErrors() && !stats.hasWarnings(), stats.toString());
}
