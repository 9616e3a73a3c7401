// SPDX-License-Identifier: MIT
import type { Library, Target } from '../library.mjs';
import { pgPoolWithListeners } from '../settings.mjs';

/** Drizzle has other tables and types for each server. */
export async function connect(target: Target): Promise<Library> {
  if (target.isMysql) return (await import('./drizzle-mysql.mjs')).connect(target) as Library;
  const { drizzle } = await import('drizzle-orm/node-postgres');
  const { libraryOf } = await import('./drizzle-pg.mjs');
  const pool = await pgPoolWithListeners(target);
  return libraryOf(drizzle(pool), () => pool.end()) as Library;
}
