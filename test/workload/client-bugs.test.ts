import { expect, it } from 'vitest';
import { realClock } from '../../src/base/real/clock.ts';
import { WorkingOperations } from '../../src/workload/client-bugs.ts';
import { typedClient } from '../../src/workload/typed-client.ts';
import { getWorkload } from '../../src/workload/workloads.ts';
import { run } from '../cli/command-line.ts';
import { moduleOf, withService } from '../support/tiny-service.ts';

const malformed = { code: 'wrong-result', message: 'returned "5"' };

it.each([
  [5, malformed, 'corrupt-result'],
  [[['r', 'k1', [5]]], malformed, 'corrupt-result'],
  [null, malformed, 'wrong-result'],
  [0, malformed, 'wrong-result'],
  [[['r', 'k1', []]], malformed, 'wrong-result'],
  [null, { code: 'client-type-error', message: 'TypeError: no items' }, 'bad-response'],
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

it.each([
  ['torn JSON', '{"item":'],
  ['a body that makes the client throw', '{}'],
])('%s needs an excuse', { tags: 'integration' }, (_, body) => {
  const server = `let n = 0;
    require('node:http').createServer((_, response) =>
      response.end(++n === 5 ? '${body}' : JSON.stringify({ item: { id: n } }))).listen(80);`;
  const clients = `clients: { 'unique-ids': (node) => ({ generate: async () => (await node.get('/')).item.id }) }`;
  return withService({ 'server.cjs': server, 'system.ts': moduleOf(clients) }, async (args) => {
    const { stdout } = await run([...args, '--json']);
    expect(JSON.parse(stdout).anomalies).toMatchObject([{ kind: 'unexplained-error' }]);
  });
});

it.each([
  ['register', 'cas', [true], 'wrong-result'],
  ['register', 'cas', [true, false], 'corrupt-result'],
  ['register', 'read', [5], 'wrong-result'],
  ['register', 'read', [5, null], 'corrupt-result'],
  ['counter', 'read', [5], 'corrupt-result'],
])('undefined from a %s %s after %j is a %s', async (workload, f, earlier, code) => {
  const results: unknown[] = [...earlier];
  const open = () => ({ [f]: async () => results.shift() });
  const deps = { clock: realClock(), node: 'n1', timeoutMs: 5000, open, working: new WorkingOperations() };
  const client = typedClient(getWorkload(workload), deps);
  const invoke = () => new Promise((resolve) => client.invoke({ f, value: [1, 2] }, resolve));
  while (results.length > 0) {
    await invoke();
  }
  expect(await invoke()).toMatchObject({ error: { code } });
});
