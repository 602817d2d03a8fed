import { describe, expect, it } from 'vitest';
import type { Operation, Pair } from '../../../src/history/operation.ts';
import { importedTraits as traits } from '../../../src/history/operation-traits.ts';
import type { Content } from '../../../src/simulator/tracing/content.ts';
import { trafficObserver } from '../../../src/simulator/tracing/traffic-explainer.ts';
import type { DiagramRow } from '../../../src/system/explanation.ts';

/** A message that is sent at a time, and arrives at another or never. */
type Message = readonly [
  sentNs: number,
  arrivedNs: number | null,
  from: string,
  to: string,
  text: string,
  client?: string,
];

const invocation: Operation = { index: 0, time: 0, type: 'invoke', process: 0, f: 'add', value: 17, node: 'n1' };
const pair: Pair = { invocation, completion: { ...invocation, index: 1, time: 100, type: 'ok' } };

/** A message as a decoder would trace it. */
function decoded(text: string): { text: string; content: Content } {
  const [first = '', second] = text.split(' ');
  if (first === 'OK') {
    return { text, content: { kind: 'database-result', effect: second === '0' ? 'none' : undefined, dataOffset: 0 } };
  }
  if (first === 'ERROR') {
    return { text, content: { kind: 'database-error', sqlState: second } };
  }
  const status = Number(first);
  return {
    text,
    content: status > 0 ? { kind: 'http-response', status } : { kind: 'request', isShortened: text.length >= 200 },
  };
}

function explain(
  kind: string,
  messages: readonly Message[],
  details: Record<string, number> = { element: 17 },
  stoppedNodes = ['n1'],
) {
  const anomaly = { kind, sentence: '', operations: [0], details };
  const stall = ['not-resumed', 'no-recovery'].includes(kind)
    ? { fromNs: 50, untilNs: 100, lagging: [], faulted: [] }
    : undefined;
  const focus = {
    anomaly,
    stall,
    fromNs: 0,
    untilNs: 100,
    rule: null,
    traits,
    operations: [pair],
    cited: new Set([0]),
    stoppedNodes,
  };
  const rows: DiagramRow[] = [];
  const explainer = trafficObserver.explain(focus, ['n1', 'n2', 'db'], true, (row) => rows.push(row), {});
  const events = messages.flatMap(([sentNs, arrivedNs, from, to, text, client]) => [
    ...(from.startsWith('client') ? [] : [{ time: sentNs, what: 'sent', from, to, ...decoded(text), client }]),
    ...(arrivedNs === null ? [] : [{ time: arrivedNs, what: 'received', from, to, ...decoded(text) }]),
  ]);
  for (const event of events.sort((a, b) => a.time - b.time)) {
    explainer.addEvent(event.time, event);
  }
  explainer.finish(100);
  return { explainer, rows, causes: rows.filter(({ isViolation }) => isViolation).map(({ text }) => text) };
}

it.each([
  [null, 'never reaches'],
  [500, 'comes too late for'],
])('blames a duplicate on the retry, if the first response arrives at %s', (arrivedNs, fate) => {
  const { causes } = explain('duplicated', [
    [1, 2, 'n1:1', 'db:5', 'SELECT 17'],
    [3, 4, 'n1:2', 'db:5', 'SELECT 17'],
    [5, 6, 'n1:3', 'db:5', 'INSERT 17'],
    [7, arrivedNs, 'db:5', 'n1:3', 'OK INSERT 0 1'],
    [20, 21, 'n1:4', 'db:5', 'INSERT 17'],
  ]);
  expect(causes).toEqual([expect.stringContaining(fate)]);
  expect(causes).toMatchSnapshot();
});

it('counts a message without its content as unreadable', () => {
  const message = { time: 1, what: 'sent', from: 'n1:1', to: 'db:5', text: 'GET k' };
  expect(trafficObserver.parse(JSON.stringify(message), 'n1')).toBeNull();
});

it('does not blame a retry of a request that was lost or rejected', () => {
  const { causes } = explain('duplicated', [
    [1, null, 'n1:1', 'db:5', 'INSERT 17'],
    [5, 6, 'n1:2', 'db:5', 'INSERT 17'],
    [7, 8, 'db:5', 'n1:2', 'ERROR 40001'],
    [20, 21, 'n1:2', 'db:5', 'INSERT 17'],
  ]);
  expect(causes).toEqual([]);
});

it('blames a loss on the write that failed, and on none that succeeded', () => {
  expect(explain('lost', [[1, null, 'n1:1', 'db:5', 'rpush all 17']]).causes).toMatchSnapshot();
  expect(explain('lost', [[1, 2, 'n1:1', 'db:5', 'rpush all 17']]).causes).toEqual([]);
});

it("recognizes the messages of an operation that has only a value, and each one's response", () => {
  const messages: readonly Message[] = [
    [1, 2, 'n1:1', 'db:5', 'rpush all 17'],
    [3, 4, 'n1:1', 'db:5', 'rpush all 170'],
    [5, 6, 'db:5', 'n1:1', 'OK 1'],
    [7, 8, 'db:5', 'n1:1', 'OK 2'],
  ];
  expect(explain('stale', messages, {}).rows.map(({ isCited }) => isCited)).toEqual([true, false, true, false]);
});

it('finds the node that responded to a redirected client', () => {
  const { explainer } = explain('stale', [
    [1, 2, 'client:1', 'n1:80', 'POST /17'],
    [3, null, 'n1:80', 'client:1', '307'],
    [5, 6, 'client:2', 'n2:80', 'POST /17'],
    [7, null, 'n2:80', 'client:2', '200'],
    [8, 9, 'client:3', 'n1:80', 'POST /18'],
    [10, null, 'n1:80', 'client:3', '200'],
  ]);
  expect(explainer.findResponder?.(pair)).toBe('n2');
});

it.each([
  ['200', 0],
  ['504', 1],
])('blames a request that is repeated after the response %s only if that is an error', (status, count) => {
  const { causes } = explain('duplicated', [
    [1, 2, 'n1:1', 'db:5', 'PUT /17'],
    [3, 4, 'db:5', 'n1:1', status],
    [5, 6, 'n1:1', 'db:5', 'PUT /17'],
  ]);
  expect(causes).toHaveLength(count);
});

it.each([
  [20, ['A: GET s → OK user', 'B: DEL s → OK 1', 'A: SET s user → OK']],
  [40, undefined],
])('interleaves two requests only if they race: a deletion at %i', (atNs, lines) => {
  const { causes } = explain('revived', [
    [1, 2, 'client:1', 'n1:80', 'POST /visit'],
    [3, 4, 'client:2', 'n1:80', 'POST /logout'],
    [10, 11, 'n1:1', 'db:5', 'GET s', 'client:1'],
    [12, 13, 'db:5', 'n1:1', 'OK user'],
    [atNs, atNs + 1, 'n1:1', 'db:5', 'DEL s', 'client:2'],
    [atNs + 2, atNs + 3, 'db:5', 'n1:1', 'OK 1'],
    [30, 31, 'n1:1', 'db:5', 'SET s user', 'client:1'],
    [32, 33, 'db:5', 'n1:1', 'OK'],
    [50, null, 'n1:80', 'client:2', '200'],
  ]);
  expect(causes[0]?.split('\n').slice(2)).toEqual(lines);
});

it('names the loop that a worker has not resumed, and not one that still runs', () => {
  const { explainer } = explain('not-resumed', [
    [1, null, 'n1:1', 'db:5', 'PING'],
    [5, 6, 'n1:2', 'db:5', 'SELECT next_job()'],
    [7, 8, 'db:5', 'n1:2', 'ERROR 57P01'],
    [50e9, null, 'n1:1', 'db:5', 'PING'],
  ]);
  const end = { time: 60e9, what: 'waits', node: 'n1', waits: [], loans: [] };
  explainer.addEvent(end.time, end);
  expect(explainer.describeStall?.()?.text).toMatch(/next_job.*ERROR 57P01/);
});

it('does not claim that a value was never sent, if the trace has shortened a message', () => {
  const conflictAfter = (text: string) =>
    explain('lost', [[1, 2, 'n1:1', 'db:5', text]]).explainer.describeConflict(pair);
  expect(conflictAfter('INSERT 3')).not.toBe('');
  expect(conflictAfter('INSERT '.padEnd(200, 'x'))).toBe('');
});

it('does not blame durability for a loss on a node that never stopped', () => {
  const { explainer } = explain('lost', [[1, 2, 'n1:1', 'db:5', 'INSERT 3']], { element: 17 }, []);
  expect(explainer.describeConflict(pair)).toBe('');
});

describe('a subscription whose connection has closed', () => {
  function causesAfter(later: readonly string[], { reader = 'n1', closedNs = 2 } = {}) {
    const read = { ...invocation, index: 2, f: 'read', node: reader };
    const operations = [pair, { invocation: read, completion: read }];
    const anomaly = { kind: 'lost', sentence: '', operations: [0] };
    const focus = { anomaly, fromNs: 9e9, untilNs: 10e9, rule: null, traits, operations, cited: new Set([0]) };
    const rows: DiagramRow[] = [];
    const explainer = trafficObserver.explain(focus, ['n1', 'db'], true, (row) => rows.push(row), {});
    const events = [
      { time: 1, what: 'sent', from: 'n1:1', to: 'db:5', ...decoded('LISTEN jobs') },
      { time: closedNs, what: 'closed', from: 'n1:1' },
      ...later.map((text) => ({ time: 3, what: 'sent', from: 'n1:2', to: 'db:5', ...decoded(text) })),
    ];
    for (const event of events) {
      explainer.addEvent(event.time, event);
    }
    explainer.finish(10e9);
    return rows.filter(({ isViolation }) => isViolation).map(({ text }) => text);
  }

  it('is the cause of missing data', () => {
    expect(causesAfter(['SELECT 1'])).toEqual([expect.stringContaining('`LISTEN jobs`')]);
  });
  it('is not if another node read', () => expect(causesAfter([], { reader: 'n2' })).toEqual([]));
  it('is not if it outlasted the write', () => expect(causesAfter([], { closedNs: 1e9 })).toEqual([]));
  it('is not if it was renewed', () => expect(causesAfter(['LISTEN jobs_2'])).toEqual([]));
});

it.each([
  [
    [
      [9e9, 9e9 + 1, 'n1:2', 'db:5', 'EVALSHA 1f'],
      [9e9 + 2, 9e9 + 3, 'db:5', 'n1:2', 'ERROR NOSCRIPT'],
    ],
    /EVALSHA 1f.*NOSCRIPT/,
  ],
  [[], /has sent db no request since 1.0 s/],
] as const)('reports whether a node that keeps failing still queries its database', (calls, cause) => {
  const { explainer } = explain('no-recovery', [
    [1e9, 1e9 + 1, 'n1:1', 'db:5', 'PING'],
    [9e9 - 2, 9e9 - 1, 'client:1', 'n1:80', 'GET /'],
    ...calls,
    [9e9 + 4, null, 'n1:80', 'client:1', '500'],
  ]);
  const end = { time: 10e9, what: 'waits', node: 'n1', waits: [], loans: [] };
  explainer.addEvent(end.time, end);
  expect(explainer.describeStall?.()?.text).toMatch(cause);
});

it('does not say that a handler fails if it responded with success', () => {
  const { explainer } = explain('no-recovery', [
    [1e9, 1e9 + 1, 'n1:1', 'db:5', 'PING'],
    [9e9, 9e9 + 1, 'client:1', 'n1:80', 'GET /'],
    [9e9 + 2, null, 'n1:80', 'client:1', '200'],
  ]);
  const end = { time: 10e9, what: 'waits', node: 'n1', waits: [], loans: [] };
  explainer.addEvent(end.time, end);
  expect(explainer.describeStall?.()).toBeNull();
});

it.each([
  [null, ['n1 acknowledges POST /add 17, although its COMMIT got no response']],
  [8, []],
])('blames a loss on an acknowledged commit whose response arrives at %s', (arrivedNs, expected) => {
  const { causes } = explain('lost', [
    [1, 2, 'client:1', 'n1:80', 'POST /add 17'],
    [5, 6, 'n1:1', 'db:5', 'COMMIT', 'client:1'],
    [7, arrivedNs, 'db:5', 'n1:1', 'OK COMMIT'],
    [9, null, 'n1:80', 'client:1', '201'],
  ]);
  expect(causes).toEqual(expected);
});

it('names a race with a decrement that reaches zero', () => {
  const { causes } = explain('oversold', [
    [1, 2, 'client:1', 'n1:80', 'POST /take'],
    [3, 4, 'client:2', 'n1:80', 'POST /take'],
    [10, 11, 'n1:1', 'db:5', 'GET left:17', 'client:1'],
    [12, 13, 'db:5', 'n1:1', 'OK 1'],
    [20, 21, 'n1:1', 'db:5', 'DECR left:17', 'client:2'],
    [22, 23, 'db:5', 'n1:1', 'OK 0'],
    [30, 31, 'n1:1', 'db:5', 'DECR left:17', 'client:1'],
    [32, 33, 'db:5', 'n1:1', 'OK -1'],
  ]);
  expect(causes).toEqual([expect.stringContaining('B: DECR left:17 → OK 0')]);
  expect(causes[0]?.split('\n')[0]).toBe(
    'Two requests race, A and B, both on n1. A reads with `GET left:17`. Then B commits `DECR left:17`. Then A commits `DECR left:17`',
  );
});
