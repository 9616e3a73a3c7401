// SPDX-License-Identifier: MIT
import { drizzle } from 'drizzle-orm/postgres-js';
import postgres from 'postgres';
import type { Target } from '../library.mjs';
import { postgresJsSettings } from '../settings.mjs';
import { libraryOf } from './drizzle-pg.mjs';

export function connect(target: Target) {
  const sql = postgres(target.url, postgresJsSettings(target));
  return libraryOf(drizzle(sql), () => sql.end({ timeout: 1 }));
}
