// SPDX-License-Identifier: MIT
import js from '@eslint/js';
import ts from 'typescript-eslint';

const globals = Object.fromEntries(Object.getOwnPropertyNames(globalThis).map((name) => [name, 'readonly']));

export default [
  { ignores: ['dist', 'compiled', '**/*.generated.ts'] },
  js.configs.recommended,
  ...ts.configs.recommended,
  { languageOptions: { globals }, rules: { 'max-len': ['error', 120] } },
];
