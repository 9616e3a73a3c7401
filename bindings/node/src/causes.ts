// SPDX-License-Identifier: MIT
/** The errors inside an error. */
import { isObject } from './drivers/session';

const ERRORS_MAX = 16;

/** Lists an error and all that it wraps, the outermost first. */
export function withCauses(error: unknown): Record<string, unknown>[] {
  const errors = new Set([error].filter(isObject));
  for (const each of errors) {
    if (errors.size >= ERRORS_MAX) break;
    for (const inner of wrappedBy(each).filter(isObject)) errors.add(inner);
  }
  return [...errors];
}

/** Objection has `nativeError`, Sequelize `original`, TypeORM `driverError`, and Prisma `meta`. */
function wrappedBy(error: Record<string, unknown>): unknown[] {
  const ofPrisma = isObject(error.meta) ? error.meta.driverAdapterError : undefined;
  return [error.cause, error.originalError, error.nativeError, error.original, error.driverError, ofPrisma];
}
