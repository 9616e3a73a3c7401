// SPDX-License-Identifier: MIT
/** Checks the names and options of `transaction()`, before anything is sent. */
import { types } from 'node:util';
import { checkJsonOption, type JsonOption } from '../as-json';
import { HoldfastError } from '../error';
import { checkKey, checkText } from '../names';
import { checkRefreshOption } from '../orm/orm';
import { checkSignal } from '../signals';
import { finiteKeep, KEEP_MAX } from '../sql/mark';
import type { TransactionOptions } from './types';

const KEEP_MIN = 100;
const UNDEFINED_KEY =
  'the key is undefined, so the work would run at each call, and not only once; check where the key comes from, or ' +
  'leave the option key out';

export type Options = TransactionOptions & JsonOption;

/** What each option needs in order to apply. */
const NEEDS: Record<keyof Options, 'nothing' | 'a key' | 'a lock' | 'a store and a key' | 'every'> = {
  key: 'nothing',
  json: 'nothing',
  wait: 'nothing',
  retries: 'nothing',
  refresh: 'nothing',
  lockOnly: 'nothing',
  signal: 'nothing',
  request: 'a key',
  keep: 'a key',
  fair: 'a lock',
  lease: 'a lock',
  unattended: 'a lock',
  maxHold: 'a lock',
  minHold: 'a lock',
  note: 'a lock',
  every: 'a store and a key',
  zone: 'every',
  offset: 'every',
  period: 'every',
};

/** The agent checks the values of the options for locks and periods. */
export function checkOptions(options: Options, names: string[], hasStore: boolean): void {
  if (Object.prototype.toString.call(options) !== '[object Object]') {
    throw invalid('the options must be an object, such as { key, wait }');
  }
  if ('key' in options && options.key === undefined) throw invalid(UNDEFINED_KEY);
  if (names.length === 0 && options.key === undefined) throw invalid('transaction() needs a name to lock, or a key');
  checkSignal(options);
  checkThatAllApply(options, names, hasStore);
  checkMark(options);
  checkRefreshOption(options);
  checkJsonOption(options.json);
  const { retries = 0 } = options;
  if (!Number.isSafeInteger(retries) || retries < 0) throw invalid('retries must be a whole number, from 0');
}

function checkThatAllApply(options: Options, names: string[], hasStore: boolean): void {
  const has = {
    nothing: true,
    'a key': options.key !== undefined,
    'a lock': names.length > 0 || options.every !== undefined,
    'a store and a key': hasStore && options.key !== undefined,
    every: options.every !== undefined,
  };
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(NEEDS, name)) throw invalid(`transaction() has no option ${name}`);
    const need = NEEDS[name as keyof Options];
    if (value !== undefined && !has[need]) throw invalid(`the option ${name} needs ${need}`);
  }
}

function checkMark(options: Options): void {
  const { key, request = '', keep = KEEP_MIN } = options;
  if (key === undefined) return;
  if (typeof key !== 'string') throw invalid('the key must be a string');
  checkKey(key);
  if (typeof request === 'string') checkText('request', request);
  else if (!types.isUint8Array(request)) throw invalid('a request must be a string or bytes');
  if (typeof keep !== 'number' || !(keep >= KEEP_MIN && finiteKeep(keep) <= KEEP_MAX)) {
    throw invalid(`keep must be from ${KEEP_MIN} to 10^14 ms, or Infinity`);
  }
}

export function invalid(message: string): HoldfastError {
  return new HoldfastError('HF_EINVALID', message);
}
