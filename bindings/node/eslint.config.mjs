// SPDX-License-Identifier: MIT
import js from '@eslint/js';
import ts from 'typescript-eslint';

const globals = Object.fromEntries(Object.getOwnPropertyNames(globalThis).map((name) => [name, 'readonly']));

/** A later entry replaces an earlier one for the files of both. */
const layer = (files, regex, message) => ({
  files,
  rules: { 'no-restricted-imports': ['error', { patterns: [{ regex, message }] }] },
});
const ORMS = '/orm/(?!orm$|tally$)';
const CALLS = '/(locks|transaction|sql|metrics)(/|$)';
const LAYERS = [
  layer(['src/*/**'], ORMS, 'Reach an ORM only through the interface in orm/orm.ts.'),
  layer(['src/drivers/**'], `${ORMS}|${CALLS}`, 'A driver knows neither the calls nor an ORM.'),
  layer(['src/orm/**', 'src/drivers/recognise.ts'], CALLS, 'The code for a library does not know the calls.'),
];

export default [
  { ignores: ['dist', 'compiled', '**/*.generated.ts'] },
  js.configs.recommended,
  ...ts.configs.recommended,
  { languageOptions: { globals }, rules: { 'max-len': ['error', 120] } },
  { rules: { '@typescript-eslint/no-unused-vars': ['error', { ignoreUsingDeclarations: true }] } },
  ...LAYERS,
];
