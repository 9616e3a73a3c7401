// SPDX-License-Identifier: MIT
/**
 * Locks that hold across machines, and guards that keep a database right when a lock fails.
 *
 * Begin with `open()`, which gives a `Store`. A child process, the agent, holds and renews the store's locks. A `Grant`
 * is a lock that is held, and its lease is the time for which the store keeps it without a renewal. A guard makes a
 * database refuse a holder that has lost its lock. A mark is the record that some work is done.
 *
 * @packageDocumentation
 */
export type { AsJson, JsonOption, Result } from './as-json';
export { onceIn, type OnceInOptions } from './database';
export { ErrorCode, hasCode, HoldfastError } from './error';
export { Grant, type Work } from './grant';
export type { Holder } from './holder';
export { lockIn } from './lock-in';
export type { LockInOptions } from './lock-in/terms';
export { metrics } from './metrics';
export type { MetricFamily, Metrics, MetricSample } from './metrics/snapshot';
export type {
  LeadOptions,
  LockOptions,
  Names,
  OnceOptions,
  SemaphoreOptions,
  ShutdownOptions,
  StoreOptions,
} from './options';
export type { Hooks } from './orm/hooks';
export { installGuards, pruneGuards, type InstallOptions } from './schema';
export type { RefreshOption } from './sql/orm';
export { adapt } from './sql/recognise';
export type { Dialect } from './sql/session';
export { open, Store } from './store';
export { transaction } from './transaction';
export { isInDoubt } from './transaction/doubt';
export type {
  Begin,
  ConnectionOf,
  Driver,
  KeyOptions,
  Receipt,
  TransactionContext,
  TransactionOptions,
  TransactionWork,
} from './transaction/types';
