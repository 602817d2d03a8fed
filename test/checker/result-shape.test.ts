import { expect, it } from 'vitest';
import { validateResult } from '../../src/checker/result-shape.ts';

it.each([
  ['marks', { a: 3 }],
  ['unlisted', { a: 'many' }],
  ['stats', null],
])('rejects a result with malformed %s', (name, value) => {
  expect(validateResult({ valid: false, reason: '', anomalies: [], [name]: value })).toMatch(
    new RegExp(`^${name}(\\.a)?: expected`),
  );
});
