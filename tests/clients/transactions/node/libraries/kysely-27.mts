// SPDX-License-Identifier: MIT
import { Kysely, PostgresDialect } from 'kysely27';
import type { Library, Target } from '../library.mjs';
import { pgPoolWithListeners } from '../settings.mjs';
import { libraryOf } from './kysely.mjs';

/** Version 0.27 ignores the answer to its COMMIT. */
export async function connect(target: Target): Promise<Library> {
  const dialect = new PostgresDialect({ pool: await pgPoolWithListeners(target) });
  return libraryOf(new Kysely({ dialect }) as never);
}
