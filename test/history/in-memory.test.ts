import { expect, it } from 'vitest';
import * as api from '../../src/checker/index.ts';

type Row = readonly [process: number, f: string, value: unknown, result?: unknown];

const calls = (...rows: Row[]) =>
  rows.flatMap(([process, f, value, result = value]) => [
    { type: 'invoke', process, f, value },
    { type: 'ok', process, f, value: result },
  ]);
const numbered = (records: readonly object[], step = 1) =>
  records.map((record, position) => ({ ...record, index: position * step }));
const withKey = (key: string, records: readonly object[]) => records.map((record) => ({ ...record, key }));
const named = ({ anomalies }: api.CheckerResult) => anomalies.flatMap(({ operations }) => operations);

const stale = calls([0, 'write', 1], [0, 'write', 2], [1, 'read', null, 1]);
const lowCounter = calls([0, 'add', 1], [0, 'add', 2], [1, 'read', null, 0]);
const readList = (list: number[]): Row => [1, 'txn', [['r', 'k', null]], [['r', 'k', list]]];
const staleList = calls([0, 'txn', [['append', 'k', 1]]], readList([]), readList([1]));
const reversed = calls(
  [0, 'broadcast', 'a', { message: 'a', position: 2 }],
  [0, 'broadcast', 'b', { message: 'b', position: 1 }],
  [1, 'deliveries', { from: 1, final: true }, { node: 'n1', boot: 1, from: 1, messages: ['b', 'a'] }],
);
const callRecords = [
  { process: 0, f: 'write', value: 1, start: 1, end: 2 },
  { process: 1, f: 'read', result: 2, start: 3, end: 4 },
];

it.each<[string, (history: api.HistoryInput) => api.CheckerResult, object[], boolean]>([
  ['a stale read', api.checkRegister, stale, false],
  ['times in reverse', api.checkRegister, stale.map((record, time) => ({ ...record, time })).reverse(), false],
  ['call records', api.checkRegister, callRecords, false],
  [
    'keys in values',
    api.checkRegister,
    calls([0, 'write', ['x', 1]], [0, 'write', ['y', 2]], [1, 'read', ['x', null], ['x', 1]]),
    true,
  ],
  ['a lost element', api.checkSetFull, calls([0, 'add', 1], [1, 'read', null, [1]], [1, 'read', null, []]), false],
  ['a correct set', api.checkSetFull, calls([0, 'add', 1], [1, 'read', null, [1]]), true],
  ['a low counter', api.checkCounter, lowCounter, false],
  ['a stale list', api.checkListAppend, staleList, false],
  ['broadcasts against real time', api.checkTotalOrder, reversed, false],
])('checks %s with or without indices, and leaves the input unchanged', (_, check, records, valid) => {
  for (const history of [records, numbered(records)]) {
    const frozen = history.map((record) => Object.freeze(record));
    expect([check(frozen).valid, check(frozen.values()).valid]).toEqual([valid, valid]);
  }
});

it('every function that takes a history refuses an unknown field, with its line', () => {
  const checks = Object.entries(api).filter(([name]) => /^check(?!Logs)/.test(name));
  const readers = [
    ...checks.map(([, check]) => check),
    api.pairOperations,
    ...[api.compose({}), api.independently(api.checkCounter), api.defineInvariant(() => [])],
  ] as ((history: unknown) => unknown)[];
  for (const read of readers) {
    expect(() => read(numbered([stale[0]!, { ...stale[1], output: 1 }]))).toThrow(/line 2: unknown field "output"/);
    expect(() => read('history.jsonl')).toThrow(api.UsageError);
  }
});

it('keeps indices that have gaps', () => {
  const expected = named(api.checkRegister(stale)).map((index) => index * 10);
  const nonNative = stale.map((record) => ({ ...record, error: null }));
  expect(named(api.checkRegister(numbered(stale, 10)))).toEqual(expected);
  expect(named(api.checkRegister(numbered(nonNative, 10)))).toEqual(expected);
});

it('a checker of one object needs `independently` for two keys', () => {
  const history = [...withKey('a', calls([0, 'add', 1], [0, 'read', null, 1])), ...withKey('b', lowCounter)];
  expect(() => api.checkCounter(history)).toThrow(/operation 4 .* one key/);
  expect(named(api.independently(api.checkCounter)(history))).toContain(9);
});

it('keeps the order that a parser chose for clock skew', () => {
  const parser = new api.JsonlParser('skewed', { clockErrorNs: 100, timeUnit: 'ns' });
  for (const [time, record] of stale.entries()) {
    parser.line(JSON.stringify({ ...record, time }));
  }
  expect(api.checkRegister(parser.end().operations).valid).toBe(true);
});

it('streams a long iterator, and validates all of it', () => {
  const sends = Array.from({ length: 600 }, (_, n): Row => [0, 'send', [['send', 'k', n]], [['send', 'k', [n, n]]]]);
  const history = numbered(calls(...sends));
  expect(api.checkOffsets(history.values()).stats).toMatchObject({ acknowledged: 600 });
  expect(() => api.checkOffsets([...history, {}].values())).toThrow(/line 1201/);

  const source = history.values();
  expect(() => api.checkWatch(source)).toThrow(/operation 0/);
  expect(source.next().done).toBe(false);
});
