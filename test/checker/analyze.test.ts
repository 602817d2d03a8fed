import { expect, test } from 'vitest';
import { ChaosError } from '../../src/base/errors.ts';
import { analyzeHistory, analyzeStream } from '../../src/checker/analyze.ts';
import { checkSetFull, checkTotalOrder } from '../../src/checker/index.ts';
import type { CheckerResult } from '../../src/checker/verdict.ts';
import type { Operation } from '../../src/history/operation.ts';
import { NemesisScript } from './nemesis-script.ts';
import { Script } from './planted.ts';

const good: CheckerResult = { valid: true, reason: 'all is well', anomalies: [] };
const inconclusive: CheckerResult = { valid: 'unknown', reason: 'too little', anomalies: [] };
const lost = { kind: 'lost', sentence: 'Message "a" is gone.', operations: [1] };
const bad: CheckerResult = { valid: false, reason: 'anomalies', anomalies: [lost], unlisted: { lost: 2 } };

function succeeding(): NemesisScript {
  return new NemesisScript().success();
}

test('a false verdict outweighs unknown, and unknown outweighs true', () => {
  const { history } = succeeding();
  expect(analyzeHistory(history, { a: () => good }).valid).toBe(true);
  expect(analyzeHistory(history, { a: () => good, b: () => inconclusive }).valid).toBe('unknown');
  expect(analyzeHistory(history, { a: () => bad, b: () => inconclusive, c: () => good }).valid).toBe(false);
});

test('every checker counts, and the summary gives the first anomaly', () => {
  const results = analyzeHistory(succeeding().history, { a: () => good, recovery: () => bad });
  expect(results).toMatchObject({ valid: false, anomalies: [lost], summary: `3 writes were lost. ${lost.sentence}` });
  expect(Object.keys(results.checkers)).toEqual(['a', 'recovery', 'sanity']);
});

test('the summary states what was proved, or why the verdict is unknown', () => {
  const { history } = succeeding();
  expect(analyzeHistory(history, { a: () => good }).summary).toMatchSnapshot();
  expect(analyzeHistory(history, { a: () => good, b: () => inconclusive }).summary).toBe('B: too little.');
});

test('a checker that throws counts as unknown with a reason, and hides no anomaly', () => {
  const crash = (): never => {
    throw new ChaosError('out-of-memory', 'the checker needs more memory');
  };
  const results = analyzeHistory(succeeding().history, { a: crash, b: () => bad });
  expect(results.valid).toBe(false);
  expect(results.checkers['a']).toEqual({
    valid: 'unknown',
    reason: 'the checker needs more memory',
    anomalies: [],
    stats: { error: 'out-of-memory' },
  });
});

test.each([
  ['nothing', undefined, 'found undefined'],
  ['a promise', Promise.resolve(good), 'found a promise'],
  ['another word', { ...good, valid: 'yes' }, 'valid: expected (boolean | "unknown")'],
  ['a text for an anomaly', { ...bad, anomalies: ['lost'] }, 'anomalies.0: expected Object'],
  [
    'no operations',
    { ...bad, anomalies: [lost, { ...lost, operations: undefined }] },
    'anomalies.1.operations is missing',
  ],
])('a checker that returns %s gives unknown and names the invalid field', (_, returned, field) => {
  const { valid, checkers, summary } = analyzeHistory(succeeding().history, { a: () => returned as never });
  expect([valid, checkers['a']?.stats]).toEqual(['unknown', { error: 'no-verdict' }]);
  expect(summary).toContain(field);
});

test('an empty history is unknown', () => {
  expect(analyzeHistory([], { 'total-order': checkTotalOrder })).toMatchObject({
    valid: 'unknown',
    anomalies: [],
    faults: [],
  });
});

test('a guard makes a valid history unknown', () => {
  const script = succeeding().start('partition-1', { effective: false }).stop('partition-1', false);
  const results = analyzeHistory(script.history, { a: () => good });
  expect(results.valid).toBe('unknown');
  expect(results.faults).toHaveLength(1);
});

test.each([
  ['that takes all', (history: Iterable<Operation>) => ({ ...good, reason: `${[...history].length} operations` })],
  ['that leaves off', ([first]: Iterable<Operation>) => ({ ...good, reason: `operation ${first?.index}` })],
  [
    'that fails',
    (history: Iterable<Operation>): never => {
      for (const { index } of history) {
        throw new Error(`no memory for operation ${index}`);
      }
      throw new Error('no memory');
    },
  ],
])('streaming and in-memory analysis agree for a checker %s', (_, checker) => {
  const { history } = succeeding().start('partition-1').at(4).success().stop('partition-1').success();
  const taken = (function* () {
    yield* history;
  })();
  const results = analyzeStream(taken, 'a', checker);
  expect(results).toEqual(analyzeHistory(history, { a: checker }));
  expect(results.checkers['sanity']?.stats).toMatchObject({ succeeded: 3, attempted: 3 });
});

test('counts operations by name, by outcome, and during faults', () => {
  const script = succeeding();
  script.client('broadcast', 'fail').client('broadcast', 'info').client('deliveries', 'ok').start('kill-1');
  script.at(3).begin('broadcast');
  expect(analyzeHistory(script.history, {}).stats).toMatchObject({
    operations: 5,
    fail: 1,
    info: 2,
    ok: 2,
    okRate: 0.4,
    byFunction: { broadcast: { ok: 1, fail: 1, info: 2 }, deliveries: { ok: 1, fail: 0, info: 0 } },
    duringFaults: { kill: { ok: 0, all: 1 } },
    durationNs: 3e9,
  });
});

test('checks a whole run', () => {
  const script = new Script();
  script.ack('a', 1);
  script.read('n1', ['a'], { final: true });
  expect(analyzeHistory(script.history, { 'total-order': checkTotalOrder }).valid).toBe(true);
});

test('the summary begins with the share of lost writes, if the checker knows their number', () => {
  const history: Operation[] = [1, 2, 3].flatMap((value) => [
    { index: 2 * value - 2, type: 'invoke', process: value, f: 'add', value },
    { index: 2 * value - 1, type: 'ok', process: value, f: 'add', value },
  ]);
  const anomaly = { kind: 'lost', sentence: 'Element 2 is gone.', operations: [3] };
  const summaryWith = (acknowledgedWrites?: number) =>
    analyzeHistory(history, { set: () => ({ valid: false, reason: '', anomalies: [anomaly], acknowledgedWrites }) })
      .summary;
  expect(summaryWith(3)).toBe('1 of 3 acknowledged writes was lost. Element 2 is gone.');
  expect(summaryWith()).toBe('1 write was lost. Element 2 is gone.');
});

test('an anomaly that depends on a refused operation quotes the error', () => {
  const operation = { process: 1, f: 'add', value: 7, node: 'n2' };
  const error = { code: '112', message: 'WriteConflict' };
  const history: Operation[] = [
    { ...operation, index: 0, type: 'invoke' },
    { ...operation, index: 1, type: 'fail', error },
    { index: 2, type: 'invoke', process: 2, f: 'read' },
    { index: 3, type: 'ok', process: 2, f: 'read', value: [7] },
  ];
  const refusalHint =
    'Operation #1 was refused by n2 with "WriteConflict" (112), or the client wrongly reported a definite failure.';
  const results = analyzeHistory(history, { set: checkSetFull });
  expect(results.anomalies).toMatchObject([{ kind: 'unexpected', sentence: expect.stringContaining(refusalHint) }]);
  expect(results.summary).toContain(refusalHint);
  const held = history.map((each) => (each.type === 'fail' ? { ...each, error: { ...error, code: 'held' } } : each));
  expect(analyzeHistory(held, { set: checkSetFull }).summary).not.toContain('refusal');
});
