import { afterEach, expect, it, vi } from 'vitest';
import type { RunsResult } from '../../src/api/run.ts';
import type { CheckedRun } from '../../src/api/run-result.ts';
import { exitStatusOf } from '../../src/api/status.ts';
import type { SwarmResult } from '../../src/api/swarm.ts';
import type { Validity } from '../../src/checker/verdict.ts';
import { printRuns } from '../../src/cli/print-results.ts';
import { Terminal } from '../../src/cli/terminal.ts';
import { digestOf } from '../../src/report/digest.ts';
import { lostRun } from '../report/fixture-run.ts';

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
  const episode = { number: 1, hasEnded: true, steps: many((timeNs) => ({ timeNs, sentence: 'a step' })) };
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
    servers: texts,
    ...(valid !== true && { cause: long }),
    findings: valid === false ? many(() => ({ ...lost.results.findings[0]!, episode, precedesFaults: true })) : [],
    signatures: valid === false ? texts.map((id) => ({ id }) as CheckedRun['signatures'][number]) : [],
    digest: { ...digestOf(lost), ...lists, headline: long, hardCases: '1 of 2 reached', checks },
  };
}

const limits = [
  [true, 12],
  [false, 20],
  ['unknown', 20],
] as const;

it.each(limits)('fits a run whose verdict is %s into %i lines, without hiding its limits', (valid, maxLines) => {
  const text = printed(crowdedRun(valid));
  expect(text.split('\n')).toHaveLength(maxLines);
  const gaps = valid === true ? ['not tested:', 'hard cases:'] : [];
  for (const part of [command, `report:     ${path}`, 'errors:', 'warning:', 'not checked:', ...gaps]) {
    expect(text).toContain(part);
  }
});

it.each(limits)('fits a swarm whose verdict is %s into %i lines', (valid, maxLines) => {
  const run = crowdedRun(valid);
  const counts = { completed: 9, requested: 9, valid: 1, invalid: 4, unknown: 4, failed: 0, seconds: 1 };
  const swarm = {
    ...counts,
    kind: 'swarm',
    status: run.status,
    systemKind: 'service',
    firstSeed: 0,
    runs: [run],
    notValid: many((seed) => ({ ...run, seed, valid: seed % 2 ? valid : 'unknown', abortCode: 'hung', options: {} })),
    shrunk: valid === false ? { to: null, reason: long, isMinimal: false } : null,
    situations: [],
    servers: texts,
    outcomes: run.stats,
    errors: texts.map((message) => ({ message, count: 1, unexplained: 1 })),
    warnings: texts.map((sentence) => ({ sentence, runs: 1, seed: 1 })),
    unseen: texts,
    untestedFaults: [],
    skippedScenarios: [],
    rareStates: [],
  };
  expect(printed(swarm as unknown as SwarmResult).split('\n')).toHaveLength(maxLines);
});
