// SPDX-License-Identifier: MIT
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { open } from 'holdfast-locks';
import { decodeResult, encodeAsJson, encodeExactly, encodeLoosely } from '../dist/result.js';
import { readVectors } from './vectors.mjs';

const vectors = readVectors('results.json');
const evaluate = (expression) => new Function(`return ${expression}`)();

for (const vector of vectors.results) {
  test(`the vector: ${vector.name}`, () => {
    const stored = vector.stored_hex ? Buffer.from(vector.stored_hex, 'hex') : Buffer.from(vector.stored);
    if (vector.node === null) assert.throws(() => decodeResult(stored), { code: 'HF_RESULT_LOST' });
    else assert.deepEqual(decodeResult(stored), evaluate(vector.node));
    if (vector.writers.includes('node')) assert.deepEqual(encodeExactly(evaluate(vector.node)), stored);
  });
}

test('a transaction refuses the unwritable vectors', () => {
  for (const expression of vectors.unwritable.node) {
    assert.throws(() => encodeExactly(evaluate(expression)), { code: 'HF_EINVALID' }, expression);
  }
});

test('a refusal names the member', () => {
  const cycle = { order: {} };
  cycle.order.parent = cycle;
  const cases = [
    [{ items: [1, { price: NaN }] }, /result\.items\[1\]\.price is NaN/],
    [{ order: new (class Order {})() }, /result\.order is an instance of Order/],
    [new Array(1), /result\[0\] is undefined/],
    [Object.assign([1], { count: 1 }), /result is an array with named members/],
    [cycle, /result\.order\.parent contains itself/],
    [{ at: new Date('+010000-01-01T00:00:00Z') }, /result\.at is not a valid Date/],
    [[new Date(0), { 'holdfast:datetime': '1970-01-01T00:00:00.000+00:00' }], /result\[1\] has the reserved member/],
  ];
  for (const [value, message] of cases) assert.throws(() => encodeExactly(value), { code: 'HF_EINVALID', message });
});

test('awkward values come back equal', () => {
  const shared = { a: 1 };
  const numbers = [-0, 2 ** 53, -(2 ** 60), 1e21, 1e-7, 0.12345678901234568, Number.MAX_VALUE];
  const texts = ['\\', '"12345678901234567890', '\\"12345678901234567891', '\ufeff'];
  for (const value of [...numbers, ...texts, [shared, shared], JSON.parse('{"__proto__":{"a":1}}')]) {
    for (const result of [value, [value, new Date(0), 2n ** 53n]]) {
      assert.deepEqual(decodeResult(encodeExactly(result)), result);
    }
  }
});

test('an object of another realm is plain, and an undefined member is left out', () => {
  const value = runInNewContext('({ list: [new Date(0)], coupon: undefined })');
  assert.deepEqual(decodeResult(encodeExactly(value)), { list: [new Date(0)] });
});

test('once and onceIn keep the conventions of JSON.stringify', () => {
  const value = [
    new Date(0),
    new (class Header {
      rows = 1;
    })(),
    undefined,
    2 ** 60,
  ];
  assert.deepEqual(decodeResult(encodeLoosely(value)), ['1970-01-01T00:00:00.000Z', { rows: 1 }, null, 2 ** 60]);
});

test('once refuses a result that JSON would change, for all callers alike', async () => {
  const store = await open('memory:');
  for (const [i, value] of [NaN, { mean: Infinity }, [new Date(NaN)], { pdf: Buffer.from('a') }].entries()) {
    const refusal = { code: 'HF_RESULT_LOST', message: /json: true/ };
    for (const work of [() => value, assert.fail])
      await assert.rejects(store.once(`changed-${i}`, work, { keep: 60_000 }), refusal);
  }
  store.close();
});

test('with the option json, every caller gets the same copy', async () => {
  const store = await open('memory:');
  const value = { id: 5n, mean: NaN, total: { toJSON: () => '19.90' } };
  for (const work of [() => value, assert.fail]) {
    assert.deepEqual(await store.once('json', work, { keep: 60_000, json: true }), {
      id: '5',
      mean: null,
      total: '19.90',
    });
  }
  await assert.rejects(store.once('json', assert.fail, { keep: 60_000, json: 'yes' }), { code: 'HF_EINVALID' });
  store.close();
});

test('the option json also applies to a result that was stored without it', () => {
  assert.deepEqual(decodeResult(encodeExactly([new Date(0)]), true), ['1970-01-01T00:00:00.000Z']);
  assert.equal(decodeResult(encodeExactly(undefined), true), undefined);
});

test('the option json refuses to drop content', () => {
  assert.throws(() => encodeAsJson({ rows: [{}, { tags: new Set() }] }), /result\.rows\[1\]\.tags is a Set/);
});
