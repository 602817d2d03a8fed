import { join } from 'node:path';
import { expect } from 'vitest';
import { run, withDirectory } from '../../cli/command-line.ts';
import { parseSummary, readRecords } from './records.ts';

/**
 * Executes `count` runs as a nightly run, and the same seeds with `run --seeds`. Resolves to what
 * each found: its groups of failures, with their seeds.
 */
export function findingsOfBoth(flags: readonly string[], count: number, budget: string) {
  return withDirectory(async (directory) => {
    const shared = [...flags, '--seeds', `${count}`, '--keep-going', '--json'];
    const nightly = await findingsOf([
      'nightly',
      ...shared,
      '--seed',
      '1',
      '--budget',
      budget,
      '--nightly-dir',
      join(directory, 'nights'),
    ]);
    const own = ['--seed', `${nightly.seeds[0]}`, '--shrink', '0', '--runs-dir', join(directory, 'runs')];
    return { nightly, seeds: await findingsOf(['run', ...shared, ...own]) };
  });
}

async function findingsOf(args: readonly string[]) {
  const { status, stdout, stderr } = await run(args);
  expect(status, stdout + stderr).toBe(1);
  const { folder, failures, tests, coverage } = parseSummary(stdout);
  const records = readRecords(folder).toSorted((a, b) => a.seed - b.seed);
  const groups = failures.map(({ signature: { id }, failedRuns }) => {
    const seeds = records.filter(({ signatures }) => signatures.some((each) => each.id === id)).map(({ seed }) => seed);
    return { id, failedRuns, seeds };
  });
  const fields = Object.keys(JSON.parse(stdout));
  return { seeds: records.map(({ seed }) => seed), groups, counts: tests[0]?.counts, coverage, fields };
}
