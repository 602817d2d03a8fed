import { expect, it } from 'vitest';
import { WorkingOperations } from '../../src/workload/client-bugs.ts';
import { run } from '../cli/command-line.ts';
import { withService } from '../support/tiny-service.ts';

const malformed = { code: 'wrong-result', message: 'returned "5"' };

it.each([
  [5, malformed, 'corrupt-result'],
  [[['r', 'k1', [5]]], malformed, 'corrupt-result'],
  [null, malformed, 'wrong-result'],
  [0, malformed, 'wrong-result'],
  [[['r', 'k1', []]], malformed, 'wrong-result'],
  [null, { code: 'client-bug', message: 'TypeError: no items' }, 'client-error'],
  [5, { code: 'client-bug', message: 'ReferenceError: no items' }, 'client-bug'],
])('after the result %j, the error %j is a %s', (value, error, code) => {
  const working = new WorkingOperations();
  const invocation = { f: 'txn', value: [['r', 'k1', null]] };
  working.attribute(invocation, { type: 'ok', value });
  expect(working.attribute(invocation, { type: 'info', error }).error?.code).toBe(code);
  expect(working.attribute({ f: 'other' }, { type: 'info', error }).error).toEqual(error);
});

it('a service that returns one malformed value is invalid', { tags: 'integration' }, () => {
  const server = `let n = 0;
    require('node:http').createServer((_, response) => response.end(JSON.stringify(++n === 5 ? {} : n))).listen(80);`;
  return withService({ 'server.cjs': server }, async (args) => {
    const { status, stdout } = await run([...args, '--json']);
    expect(JSON.parse(stdout).anomalies).toMatchObject([{ kind: 'corrupt-result', nodes: ['n1'] }]);
    expect(status).toBe(1);
  });
});
