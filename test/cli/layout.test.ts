import { afterEach, expect, it, vi } from 'vitest';
import type { RunsResult } from '../../src/api/run.ts';
import type { Validity } from '../../src/checker/verdict.ts';
import { printRuns } from '../../src/cli/print-results.ts';
import { Terminal } from '../../src/cli/terminal.ts';
import { digestOf } from '../../src/report/digest.ts';
import type { SeedsResult } from '../../src/runner/many/seeds.ts';
import type { CheckedRun } from '../../src/runner/run-result.ts';
import { exitStatusOf } from '../../src/runner/status.ts';
import { lostRun } from '../report/fixture-run.ts';
import { planOf, recordOf, summaryOf, testOf, undecided } from '../runner/many/records.ts';

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

function printed(result: RunsResult): string {
  vi.stubEnv('COLUMNS', '100');
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  printRuns(new Terminal(), result);
  return write.mock.calls
    .map(([text]) => text)
    .join('')
    .trimEnd();
}

const path = `/${'folder/'.repeat(20)}file`;
const long = `${path}\n${'some words\n'.repeat(4)}end`;
const many = <Item>(make: (index: number) => Item): Item[] => Array.from({ length: 8 }, (_, index) => make(index));
const texts = many((index) => `${index} words\n`.repeat(4));
const command = `run ${'--flag value '.repeat(20)}--seed 1`;
const lost = lostRun();

/** A run with every kind of row, each too long. */
function crowdedRun(valid: Validity): CheckedRun {
  const outcomes = [true, 'untested', valid, valid === true || 'unknown'] as const;
  const checks = outcomes.flatMap((outcome) =>
    many(
      (index) =>
        ({ outcome, name: `c${index}`, text: texts[0]!, kinds: [], role: index ? 'guarantee' : 'caveat' }) as const,
    ),
  );
  const episode = {
    number: 1,
    firstNumber: 1,
    hasEnded: true,
    steps: many((timeNs) => ({ timeNs, sentence: 'a step' })),
  };
  const lists = { errors: texts, warnings: texts, notTested: texts };
  return {
    ...lost.results,
    kind: 'checked',
    valid,
    status: exitStatusOf(valid),
    backend: 'sim',
    folder: path,
    report: path,
    seed: 0,
    scenario: 'standard',
    command,
    historySha256: '',
    interrupted: false,
    loggedErrors: [],
    milestones: [],
    servers: texts,
    ...(valid !== true && { cause: long }),
    findings: valid === false ? many(() => ({ ...lost.results.findings[0]!, episode, precedesFaults: true })) : [],
    signatures: valid === false ? texts.map((id) => ({ id }) as CheckedRun['signatures'][number]) : [],
    digest: { ...digestOf(lost), ...lists, headline: long, hardCases: '1 of 2 reached', checks },
  };
}

/** The steps of an episode are never cut, and do not count toward a limit. */
const countedLines = (text: string): string[] => text.split('\n').filter((line) => !line.endsWith('a step'));

const limits = [
  [true, 12],
  [false, 20],
  ['unknown', 20],
] as const;

it.each(limits)('fits a run whose verdict is %s into %i lines, without hiding its limits', (valid, maxLines) => {
  const text = printed(crowdedRun(valid));
  expect(countedLines(text)).toHaveLength(maxLines);
  expect(text.match(/a step/g) ?? []).toHaveLength(valid === false ? 8 : 0);
  const gaps = valid === true ? ['not tested:', 'hard cases:'] : [];
  for (const part of [command, `report:     ${path}`, 'errors:', 'warning:', 'not checked:', ...gaps]) {
    expect(text).toContain(part);
  }
});

it.each(limits)('fits a swarm whose verdict is %s into %i lines', (valid, maxLines) => {
  const run = crowdedRun(valid);
  const errors = texts.map((message) => ({ message, count: 1, unexplained: 1 }));
  const failed = (seed: number) =>
    valid === false && seed % 2 === 0 ? { valid, signatures: run.signatures } : undecided('too-slow');
  const notValid = many((seed) => recordOf('a', { seed, index: seed, summary: long, errors, ...failed(seed) }));
  const summary = summaryOf(notValid, planOf([testOf('a', { backend: 'sim', servers: texts })]));
  const result = {
    ...{ kind: 'seeds', status: run.status, report: path, firstSeed: 0, requested: 9, wasInterrupted: false },
    summary: { ...summary, warnings: texts, notTested: texts },
    notValid,
    runs: [{ ...run, seed: 0 }],
    worstSeed: valid === true ? null : 0,
    shrunk: valid === false ? { to: null, reason: long, isMinimal: false } : null,
  };
  expect(countedLines(printed(result as SeedsResult))).toHaveLength(maxLines);
});
