import { expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import { selectionOfFailure, sweptBy } from '../../src/controller/swept.ts';
import type { Operation } from '../../src/history/operation.ts';
import { progressOf } from '../../src/nemesis/sweep/progress.ts';
import { specOf } from '../support/spec.ts';

const spec = specOf({ backend: 'docker', scenario: 'sweep' }, 1);
const files = ['/a', '/b', '/c'];

/** Episode n lasts from 10n to 10n + 9, has a fault at 10n + 1, and strikes at 10n + 3. Operation i has the time i. */
const history = Array.from({ length: 60 }, (_, index): Operation => {
  const number = Math.floor(index / 10);
  const file = files[number - 1];
  const base = { index, time: index, process: 'nemesis', f: 'episode' } as const;
  const wait = { for: 'point', on: 'focus', when: 'before', event: `sync ${file}`, nth: 1 };
  const steps = [{ wait, kind: 'kill', target: 'struck', choice: 0, size: 0 }];
  const episode = { electionMs: 1, sweep: { cause: 'start', strike: 'kill', round: 1 }, steps };
  if (file !== undefined && index % 10 === 0) {
    return { ...base, type: 'invoke', value: { number, episode } };
  }
  return file !== undefined && index % 10 === 9
    ? {
        ...base,
        type: 'info',
        value: { number, taken: [{ index: 0, elapsedNs: 3, sentence: 'kill' }], failoversMs: [], isReached: true },
      }
    : { index, time: index, process: 0, type: 'ok', f: 'read' };
});

function resultsOf(valid: Results['valid'], operations: readonly number[] = []) {
  const shownNs = operations.at(-1) ?? 0;
  const number = Math.min(3, Math.floor(shownNs / 10));
  const episode = { number, firstNumber: number, steps: [], shownNs, hasEnded: shownNs >= 40 };
  const faults = [11, 21, 31].map((startTime) => ({ startTime }));
  const findings = valid === false ? [{ anomalies: [0], episode }] : [];
  return { valid, faults, findings, anomalies: [{ operations }] } as unknown as Results;
}

it.each([
  ['a valid run', resultsOf(true), 'passed passed passed', undefined],
  ['a run without a verdict', resultsOf('unknown'), 'unchecked unchecked unchecked', undefined],
  ['a crash', resultsOf(false, [25]), 'passed fatal', 'sync /b'],
  ['a loss across one strike', resultsOf(false, [5, 15, 24]), 'passed fatal', 'sync /b'],
  ['a loss across two strikes', resultsOf(false, [5, 15, 35]), 'passed unchecked unchecked', 'no point'],
  ['a loss in the final restart', resultsOf(false, [5, 45, 55]), 'unchecked unchecked unchecked', undefined],
])('judges the strikes of %s', (_, results, outcomes, event) => {
  const attempts = sweptBy(spec, history, results)?.points.flatMap((point) => point.attempts);
  const selection = selectionOfFailure(spec, history, results);
  expect(attempts?.map(({ outcome }) => outcome).join(' ')).toBe(outcomes);
  expect(selection && (selection.point?.event ?? 'no point')).toBe(event);
});

it('blames the cause for a failure that shows before the strike', () => {
  const results = resultsOf(false, [22]);
  const { surveys, points } = sweptBy(spec, history, results, 'crash')!;
  expect(surveys).toEqual([{ cause: 'start', round: 1, signature: 'crash' }]);
  expect(points).toMatchObject([{ event: 'sync /a', attempts: [{ outcome: 'passed' }] }]);
  expect(selectionOfFailure(spec, history, results)).toEqual({ causes: ['start'] });
});

it.each([
  ['before', 45, 'passed passed fatal'],
  ['after', 55, 'unchecked unchecked'],
])('judges a crash that follows an unfinished episode, %s the final restart', (_, crashIndex, outcomes) => {
  const unfinished = history
    .with(39, { ...history[39]!, value: { ...(history[39]!.value as object), isCutShort: true } })
    .with(50, { index: 50, time: 50, process: 'nemesis', type: 'invoke', f: 'final-restart', value: ['n1'] });
  const { points } = sweptBy(spec, unfinished, resultsOf(false, [crashIndex]))!;
  expect(points.flatMap(({ attempts }) => attempts.map(({ outcome }) => outcome)).join(' ')).toBe(outcomes);
});

it('remembers the occurrence at which a strike was fatal', () => {
  const later = JSON.parse(JSON.stringify(history).replaceAll('"nth":1', '"nth":3'));
  const memory = sweptBy(spec, later, resultsOf(false, [25]))!;
  const { fatal } = progressOf({ ...memory, causes: ['start'], strikes: ['kill'] });
  expect(fatal).toEqual(['cause=start:strike=kill:nth=3:before=sync /b']);
});
