import { describe, expect, it } from 'vitest';
import { quantile } from '../../../src/base/numbers.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { clientOperations } from '../../../src/report/outcomes.ts';
import { decodePoints } from '../../../src/report/page-data.ts';
import { operationSeries } from '../../../src/report/timeline/series.ts';
import { buildTimeline } from '../../../src/report/timeline/timeline.ts';
import { lostRun, SECOND, validRun } from '../fixture-run.ts';

const NONE = new Set<number>();

describe('quantile', () => {
  it('uses the nearest-rank method', () => {
    const hundred = Array.from({ length: 100 }, (_, at) => at + 1);
    expect([0, 0.5, 0.95, 0.99, 1].map((q) => quantile(hundred, q))).toEqual([1, 50, 95, 99, 100]);
    expect(quantile([7], 0.99)).toBe(7);
    expect(quantile([], 0.5)).toBeNull();
  });
});

describe('client operations', () => {
  it('assigns outcomes, and `open` to operations without a completion', () => {
    const step = (index: number, process: number | 'nemesis', type: Operation['type']): Operation => {
      return { index, time: index * 10, process, type, f: 'write' };
    };
    const history = [
      step(0, 0, 'invoke'),
      step(1, 'nemesis', 'invoke'),
      step(2, 1, 'invoke'),
      step(3, 0, 'fail'),
      step(4, 'nemesis', 'info'),
    ];
    const found = clientOperations(history).map(({ invocation, outcome, latencyNs }) => [
      invocation.index,
      outcome,
      latencyNs,
    ]);
    expect(found).toEqual([
      [0, 'fail', 30],
      [2, 'open', null],
    ]);
  });
});

describe('the series of the charts', () => {
  const pair = (index: number, f: string, latencyNs: number, outcome: 'ok' | 'fail' = 'ok') => {
    const invocation = { index, time: index * 1_234_567, process: 0, type: 'invoke', f } as const;
    return { invocation, completion: null, outcome, latencyNs };
  };

  it('are split by name and outcome, and combine the rarest names', () => {
    const pairs = [...'abbcdef'].map((f, at) => pair(at, f, 0, at === 2 ? 'fail' : 'ok'));
    const series = operationSeries(pairs, NONE).map(
      ({ name, outcome, points }) => `${name} ${outcome} ${points.values.length}`,
    );
    expect(series).toEqual(['b ok 1', 'b fail 1', 'a ok 1', 'c ok 1', 'd ok 1', '2 others ok 2']);
  });

  it('have every operation to a millisecond, and describe the slow and the cited ones', () => {
    const pairs = Array.from({ length: 60_000 }, (_, at) => pair(at, 'read', at === 9 ? 1_049_400_000 : 123_456));
    const { points, details, cited } = operationSeries(pairs, new Set([7]))[0]!;
    const { times, values } = decodePoints(points);
    expect([times.length, times.at(-1)]).toEqual([60_000, 74.072]);
    expect([values[8], values[9]]).toEqual([0.12, 1049]);
    expect([Object.keys(details), cited]).toEqual([['7', '9'], [7]]);
  });
});

describe('timeline', () => {
  it('never has overlapping faults in a row', () => {
    const run = lostRun();
    const overlapping = run.results.faults.map((fault, at) => ({
      ...fault,
      nemesis: 'partition',
      endTime: (20 + at) * SECOND,
    }));
    const { bands } = buildTimeline({ ...run, results: { ...run.results, faults: overlapping } });
    for (const one of bands) {
      for (const other of bands) {
        if (one === other || one.row !== other.row) {
          continue;
        }
        expect(one.toNs <= other.fromNs || other.toNs <= one.fromNs).toBe(true);
      }
    }
    expect(bands.map((band) => band.id)).toEqual(['F1', 'F2', 'F3', 'F4', 'F5']);
  });

  it('marks a listed anomaly where its finding does, and selects the others by their operation', () => {
    const run = lostRun();
    const [first = 0, ...others] = run.results.findings[0]?.operations ?? [];
    const { marks, ticks } = buildTimeline(run);
    expect(marks[0]?.atNs).toBe(run.operations[first]?.time);
    expect(ticks.map(({ item }) => item)).toEqual(['A1', ...others.map((index) => `op${index}`)]);
  });

  it('draws a fault that was never healed until the end', () => {
    const run = validRun();
    const [first] = run.results.faults;
    if (first === undefined) {
      throw new Error('the fixture has faults');
    }
    const { endTime: _, ...open } = first;
    const timeline = buildTimeline({ ...run, results: { ...run.results, faults: [open] } });
    expect(timeline.bands[0]?.toNs).toBe(timeline.endNs);
  });
});
