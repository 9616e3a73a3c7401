// SPDX-License-Identifier: MIT
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lacksRoutine, translateRefusal } from '../dist/sql/refusals.js';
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
    assert.equal(error === cause ? null : error.code, vector.no_code_in?.includes('node') ? null : vector.code);
    const text = error.message.toLowerCase();
    if (vector.advice && error !== cause) assert.ok(text.includes(vector.advice), text);
    if (vector.wrong_advice) assert.ok(!text.includes(vector.wrong_advice), text);
    assert.equal(lacksRoutine(error), vector.next === 'fall back');
    noteEnded(error, false);
    assert.equal(error.message.includes('may have ended'), vector.next === 'note take-over');
  });
}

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
