// @module-tag slow

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readResults } from '../../src/controller/store/run-folder.ts';
import { renderReport } from '../../src/report/page.ts';
import { runInProcess } from '../cli/command-line.ts';
import { reportInput } from './fixture-input.ts';
import { lostRun } from './fixture-run.ts';

const { tileRun } = (await import(join(import.meta.dirname, '../../bench/report/tile-run.mjs'))) as {
  tileRun(source: string, target: string, seconds: number): void;
};

it('lists few of 20,000 faults, among them those of findings and the worst', () => {
  const run = lostRun();
  const faults = Array.from({ length: 20_000 }, (_, index) => ({
    ...run.results.faults[0]!,
    leader: 'n1',
    leavesQuorum: true,
    startTime: index * 1.4e9,
    endTime: index * 1.4e9 + 1e9,
    longestPauseNs: index === 12_344 ? 9e8 : 1e8,
  }));
  const findings = run.results.findings.map((finding) => ({ ...finding, faults: [17_000] }));
  const page = renderReport(reportInput({ ...run, results: { ...run.results, faults, findings } }));

  const listed = page.match(/(?<=<tr id=")F\d+/g);
  expect(listed).toHaveLength(300);
  expect(listed).toEqual(expect.arrayContaining(['F1', 'F12345', 'F17001']));
  expect(page.match(/<[a-z]/g)!.length).toBeLessThan(15_000);
});

it('checks and reports a synthetic run', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'long-run-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [short, long] = [join(folder, 'latest'), join(folder, 'long')];
  await runInProcess([
    ...'run --backend sim --nemesis partition --seed 1 --time-limit 5'.split(' '),
    '--runs-dir',
    folder,
  ]);
  tileRun(short, long, 120);

  expect((await runInProcess(['report', long])).status).toBe(0);
  const { valid, faults } = readResults(long)!;
  expect(valid).toBe(true);
  expect(faults.length).toBeGreaterThan(10 * readResults(short)!.faults.length);
  expect(readFileSync(join(long, 'report.html'), 'utf8')).toContain(`<tr id="F${faults.length}">`);
});
