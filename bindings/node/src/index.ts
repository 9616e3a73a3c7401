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
export { onceIn, type OnceInOptions } from './transaction/joined';
export { ErrorCode, hasCode, HoldfastError } from './error';
export { Grant, type Work } from './locks/grant';
export type { Holder } from './locks/holder';
export { lockIn } from './transaction/lock-in';
export type { LockInOptions } from './transaction/lock-in/terms';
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
} from './locks/options';
export type { Hooks } from './orm/hooks';
export { installGuards, pruneGuards, type InstallOptions } from './transaction/schema';
export type { RefreshOption } from './orm/orm';
export { adapt } from './drivers/recognise';
export type { Dialect } from './drivers/session';
export { open, Store } from './locks/store';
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
