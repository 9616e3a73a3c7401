// SPDX-License-Identifier: MIT
import type { Sql, TransactionSql } from 'postgres';
import postgres from 'postgres4';
import type { Library, Target } from '../library.mjs';
import { postgresJsSettings } from '../settings.mjs';
import { libraryOf } from './postgres.mjs';

/** Version 4 has all calls of version 3 that are used here. */
export function connect(target: Target): Library<TransactionSql> {
  return libraryOf(postgres(target.url, postgresJsSettings(target)) as unknown as Sql);
}
