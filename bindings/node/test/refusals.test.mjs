// SPDX-License-Identifier: MIT
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { translateRefusal } from '../dist/sql/refusals.js';
import { noteEnded } from '../dist/transaction/ended.js';
import { readVectors } from './vectors.mjs';

function driverError({ dialect, sqlstate, number, message }) {
  const members = dialect === 'mysql' ? { errno: number, sqlState: sqlstate } : { code: sqlstate, severity: 'ERROR' };
  return Object.assign(new Error(message), members);
}

for (const vector of readVectors('errors.json').errors) {
  test(`the vector of ${vector.dialect}: ${vector.name}`, () => {
    const cause = driverError(vector);
    const error = translateRefusal(cause);
    assert.equal(error === cause ? null : error.code, vector.code);
    const text = error.message.toLowerCase();
    if (vector.advice && error !== cause) assert.ok(text.includes(vector.advice), text);
    if (vector.wrong_advice) assert.ok(!text.includes(vector.wrong_advice), text);
    noteEnded(error, false);
    assert.equal(error.message.includes('may have ended'), vector.next === 'note take-over');
  });
}

test('a missing or denied routine is known by its text alone', () => {
  for (const [text, advice] of [
    ['function holdfast_open(unknown) does not exist', /owner.*installGuards.*--guards postgresql/],
    ['PROCEDURE shop.holdfast_begin does not exist', /owner.*installGuards.*--guards mysql/],
    ["execute command denied to user 'app'@'%' for routine 'shop.holdfast_begin'", /grant this account/],
  ]) {
    const { code, message } = translateRefusal(new Error(text));
    assert.equal(code, 'HF_ETRANSACTION');
    assert.match(message, advice);
  }
});

test("the work's other sockets are no sign of take-over", () => {
  for (const isOfWork of [true, false]) {
    const error = Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' });
    noteEnded(error, isOfWork);
    assert.equal(error.stack.includes('take-over'), !isOfWork);
  }
});

test("each of TypeORM's errors for an ended connection gets the note", () => {
  for (const name of ['QueryRunnerAlreadyReleasedError', 'QueryRunnerProviderAlreadyReleasedError']) {
    const error = Object.assign(new Error('already released'), { name });
    noteEnded(error, true);
    assert.match(error.message, /may have ended/);
  }
});
