import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { summarizeTrace } from '../../../src/simulator/nodejs/logged-error.ts';

const cause = new Error('no connection', { cause: new RangeError('bad port') });
const frame = '\n    at main (/app/server.js:1:1)';

it.each([
  [inspect(new Error('Failed query\nparams: 1', { cause })), 'Error: Failed query, caused by RangeError: bad port'],
  [`{"message":"Error: x","stack":"Error: a\nb${frame}\ncaused by: error: c${frame}"}`, 'Error: a, caused by error: c'],
  [`12:00 ERROR: request failed\nTypeError: no user${frame}`, 'TypeError: no user'],
  [`RequestError: \nInvalid call:\n\nNo such row\nmore${frame}`, 'RequestError: Invalid call: No such row'],
  [`request failed\nConflict: taken${frame}`, 'Conflict: taken'],
])('a logged error is summarized by its first line and its innermost cause: %#', (trace, summary) => {
  expect(summarizeTrace(trace)).toBe(summary);
});
