import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { pageAt, pagePaths, root, withoutBlocks } from './support/pages.ts';

interface Section {
  readonly title: string;
  readonly figures: readonly { readonly name: string; readonly ratio?: number; readonly expected?: number }[];
  readonly problem?: string;
}

const { compareWithBaseline } = (await import(join(root, 'bench/runner/regressions.mjs'))) as {
  compareWithBaseline(runs: {
    baseline: readonly Section[];
    baselineCommit: string;
    tonight: readonly Section[];
    lastNight: unknown;
  }): { worse: readonly { name: string; isRepeated: boolean }[]; state: unknown };
};

describe('the nightly benchmarks', () => {
  const baseline = [
    {
      title: 'Checker',
      figures: [
        { name: 'a', ratio: 3, expected: 3 },
        { name: 'b', ratio: 3, expected: 3 },
        { name: 'noisy', ratio: 3 },
      ],
    },
  ];

  /**
   * Returns the numbers of the runs that fail. A ratio that a run does not name is unchanged,
   * and null removes it.
   */
  function failingRuns(runs: readonly Record<string, number | null>[], commits: readonly string[] = []): number[] {
    let lastNight: unknown = null;
    return runs.flatMap((changes, index) => {
      const ratios = Object.entries<number | null>({ a: 3, b: 3, noisy: 3, ...changes });
      const figures = ratios.flatMap(([name, ratio]) => (ratio === null ? [] : [{ name, ratio }]));
      const tonight = [{ title: 'Checker', figures }];
      const baselineCommit = commits[index] ?? 'first';
      const { worse, state } = compareWithBaseline({ baseline, baselineCommit, tonight, lastNight });
      lastNight = JSON.parse(JSON.stringify(state));
      return worse.some(({ isRepeated }) => isRepeated) ? [index + 1] : [];
    });
  }

  it.each<[string, Record<string, number | null>[], number[]]>([
    ['fail from the second bad night until the fix', [{ a: 2 }, { a: 2 }, { a: 2 }, { a: 2 }, {}], [2, 3, 4]],
    ['pass if a ratio is worse by less than half', [{ a: 2.01 }, { a: 2.01 }], []],
    ['pass if the bad nights are not in a row', [{ a: 1 }, {}, { a: 1 }], []],
    ['pass if the bad ratios are different ones', [{ a: 1 }, { b: 1 }], []],
    ['fail after a gradual decline', [{ a: 2.6 }, { a: 2.2 }, { a: 1.9 }, { a: 1.7 }], [4]],
    ['fail if a ratio disappears', [{ a: null }, { a: null }], [2]],
    ['fail if a measurement is broken', [{ a: Number.NaN }, { a: Number.POSITIVE_INFINITY }], [2]],
    ['ignore noisy and new figures', Array(2).fill({ noisy: 0.1, added: 0.1 }), []],
  ])('%s', (_, runs, failing) => {
    expect(failingRuns(runs)).toEqual(failing);
  });

  it('count again after a new baseline', () => {
    expect(failingRuns([{ a: 1 }, { a: 1 }, { a: 1 }], ['first', 'second', 'second'])).toEqual([3]);
  });

  it('have a baseline in which everything was measured', () => {
    const { sections } = JSON.parse(pageAt('bench/results.json')) as { sections: readonly Section[] };
    expect(sections.filter(({ problem }) => problem !== undefined)).toEqual([]);
  });
});

describe('quoted speeds', () => {
  const amount = String.raw`(?:\d[\d,.]*|half an?|an?|two|three|four|five|ten|twenty|hundreds of|thousands of)(?: (?:hundred|thousand|million))?`;
  const duration = `${amount} (?:µs|ms|s|(?:micro|milli)?seconds?)`;
  const about = '(?:about|around|roughly|only|under|less than)';
  /**
   * Rates and timeouts are usually settings, so most patterns also need a word that reports a
   * measurement.
   */
  const speed = new RegExp(
    [
      `(?:${amount} ?(?:times|x|×|%)|twice) (?:faster|as fast|real time)`,
      `${amount} (?:unique )?(?:states|runs|events|seeds|simulations)(?: per second| a second|/s)`,
      String.raw`(?:reaches|sustains|handles|checks|commits|completes) (?:${about} )?${amount} \w+(?: per second| a second|/s)`,
      `(?:operations|transactions|states|messages) (?:are checked in|in|takes?) (?:${about} )?${duration}`,
      `(?:check|checker|search) takes (?:${about} )?${duration}`,
      `${duration} (?:per|for each) (?:operation|request|event|write|message|state)`,
    ]
      .map((pattern) => String.raw`\b${pattern}\b`)
      .join('|'),
    'gi',
  );
  const speedsIn = (text: string) => withoutBlocks(text).replaceAll(/\s+/g, ' ').match(speed) ?? [];

  it.each([
    'It is 3.5 times faster than Porcupine.',
    'It runs at 40× real time.',
    'A swarm completes about five runs per\nsecond.',
    'The library commits 20,000 writes/s.',
    'It checks a million operations in 1.3 s.',
    'At depth 10 our search takes half a second.',
    'It costs 3.5 ms per request.',
  ])('include %j', (text) => {
    expect(speedsIn(text)).not.toEqual([]);
  });

  it('do not include settings', () => {
    expect(speedsIn('Clients send 100 operations a second, and time out after 4 s.')).toEqual([]);
  });

  it('are only in docs/evidence.md', () => {
    const pages = [...pagePaths, 'CHANGELOG.md'].filter((path) => path !== 'docs/evidence.md');
    expect(pages.flatMap((path) => speedsIn(pageAt(path)).map((found) => `${path}: ${found}`))).toEqual([]);
  });
});
