import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { isReproduced, readOriginal, summarizeReplays, wilsonInterval } from '../../../src/controller/store/replay.ts';
import { readRunHistory } from '../../../src/controller/store/run-folder.ts';

function storedRun(name: string) {
  const folder = join(import.meta.dirname, '../stored-runs', name);
  const original = readOriginal(folder);
  return { ...original, options: original.test.options, operations: readRunHistory(folder).operations };
}

const lost = storedRun('lost-ack');
const stale = storedRun('stale-read');
const valid = { ...lost, failure: null, results: { ...lost.results, valid: true } };
const unknown = { ...valid, results: { ...lost.results, valid: 'unknown' as const } };

it('a replay reproduces the signature of a failure, or else the verdict', () => {
  const replays = [lost, stale, valid, unknown];
  expect(replays.map((run) => isReproduced(lost, run))).toEqual([true, false, false, false]);
  expect(replays.map((run) => isReproduced(valid, run))).toEqual([false, false, true, false]);
});

describe('the confidence interval of a rate', () => {
  // Values of Wilson's score interval without continuity correction, from Newcombe, 1998, table I.
  it.each([
    [81, 263, 0.2553, 0.3662],
    [15, 148, 0.0624, 0.1605],
    [0, 20, 0, 0.1611],
    [1, 29, 0.0061, 0.1718],
  ])('%i of %i', (successes, trials, low, high) => {
    const [lower, upper] = wilsonInterval(successes, trials);
    expect(lower).toBeCloseTo(low, 3);
    expect(upper).toBeCloseTo(high, 3);
  });

  it('contains the rate, and stays between 0 and 1', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 500 }), fc.nat(), (trials, drawn) => {
        const successes = drawn % (trials + 1);
        const [low, high] = wilsonInterval(successes, trials);
        expect(low).toBeGreaterThanOrEqual(0);
        expect(high).toBeLessThanOrEqual(1);
        expect(low).toBeLessThanOrEqual(successes / trials + 1e-12);
        expect(high).toBeGreaterThanOrEqual(successes / trials - 1e-12);
      }),
    );
  });
});

describe('a replay summary', () => {
  it('computes the rate over the checked runs', () => {
    const reproduction = summarizeReplays(lost, [lost, valid, unknown, lost]);
    expect(reproduction).toMatchObject({ times: 4, reproduced: 2, rate: 0.5 });
    expect(reproduction.interval?.[0]).toBeCloseTo(0.15, 2);
  });

  it('has no rate without checked runs', () => {
    expect(summarizeReplays(valid, [])).toEqual({ times: 0, reproduced: 0, rate: null, interval: null });
  });
});
