import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { LogLine } from '../../src/report/input.ts';
import { answer, periodOf, tellingLines, wholeRun } from '../../src/report/inspection/inspect.ts';
import { runInProcess } from '../cli/command-line.ts';
import { lostRun } from './fixture-run.ts';

/** Writes are lost at 8.5 s, in a partition from 4 s on. */
function runWith(...extra: (readonly [time: number, node: string, text: string])[]) {
  const routine = Array.from({ length: 300 }, (_, at) => [at / 10, `n${(at % 5) + 1}`, `applied entry ${at}`] as const);
  const lines = [...routine, ...extra]
    .map(([time, node, text], at): LogLine => ({ node, stream: 'stderr', line: at + 1, time, source: '', text }))
    .sort((a, b) => a.time! - b.time!);
  return { ...lostRun(), output: { lines, problems: [] }, explanations: [] };
}

function around(run: ReturnType<typeof runWith>, changes = {}) {
  const [finding] = run.results.findings;
  return answer(run, { finding, period: periodOf(run, finding!), limit: 40, ...changes });
}

const logsOf = ({ entries }: ReturnType<typeof answer>) =>
  entries.filter(({ kind }) => kind === 'log').map(({ nodes, text, repeats = 0 }) => `${nodes} ${text} +${repeats}`);

describe('the list around a finding', () => {
  it('has its fault and operations in time order, and only the lines that are not routine', () => {
    const run = runWith([8, 'n2', 'dropped 7 entries'], [9, 'n2', 'dropped 8 entries'], [9, 'n4', 'dropped 1 entries']);
    const found = around(run);
    expect(logsOf(found)).toEqual(['n2 dropped 7 entries +1', 'n4 dropped 1 entries +0']);
    expect(found.folded).toBeGreaterThan(50);
    const cited = found.entries.filter(({ isCited }) => isCited);
    expect(cited[0]).toMatchObject({ kind: 'fault', time: 4, text: expect.stringMatching(/^F1: /) });
    expect(cited.map(({ text }) => text).join()).toContain(`#${run.results.findings[0]!.operations[0]} ok`);
    const times = found.entries.map(({ time }) => time!);
    expect(times).toEqual(times.toSorted((a, b) => a - b));
  });

  it('keeps a warning that was seen once before, but not the frames of a stack', () => {
    const stack = ['panic: no log', 'main.load(0x1)', '\t/src/load.go:7', 'main.start()', '\t/src/main.go:9'];
    const run = runWith(
      [1, 'n1', 'WARN orphan'],
      [8, 'n3', 'WARN orphan'],
      ...stack.map((text) => [9, 'n2', text] as const),
    );
    expect(logsOf(around(run))).toEqual(['n3 WARN orphan +0', 'n2 panic: no log +0', 'n2 main.load(0x1) +0']);
  });

  it('gives its room to errors first, and counts the rest', () => {
    const words = Array.from({ length: 100 }, (_, at) => [7, 'n1', `step ${'x'.repeat(at + 1)}`] as const);
    const run = runWith(...words, [9, 'n5', 'ERROR lost my log']);
    const found = around(run, { limit: 10 });
    expect(found.entries).toHaveLength(10);
    expect(found.omitted).toBeGreaterThan(90);
    expect(logsOf(found)).toContain('n5 ERROR lost my log +0');
    expect(tellingLines(run).at(-1)).toBe('9.000 s  n5: ERROR lost my log');
  });

  it('is narrowed by a node or a pattern, and unfolded', () => {
    const run = runWith([8, 'n2', 'dropped'], [9, 'n4', 'dropped']);
    expect(logsOf(around(run, { node: 'n4' }))).toEqual(['n4 dropped +0']);
    expect(around(run, { node: 'n4', isUnfolded: true, limit: 1000 }).folded).toBe(0);
    expect(logsOf(around(run, { period: wholeRun, pattern: /entry 29[89]/ }))).toHaveLength(2);
  });
});

describe('raft-chaos inspect', () => {
  const folder = join(import.meta.dirname, '../frozen/88866a64e/runs/lost-writes');

  it('shows the first finding, as text and as JSON', async () => {
    const { stdout, status } = await runInProcess(['inspect', folder]);
    expect(status).toBe(0);
    expect(stdout).toMatch(/^INVALID .* lost.*^> +[\d.]+ +operation .*ask with: +--node/ms);
    expect(stdout.split('\n').length).toBeLessThan(60);
    const { finding, entries } = JSON.parse((await runInProcess(['inspect', folder, '--json'])).stdout);
    expect(finding.number).toBe(1);
    expect(entries).toContainEqual(expect.objectContaining({ kind: 'fault' }));
  });

  it('stays with a chosen finding at another time, and says where a long list is cut', async () => {
    const flags = '--finding 1 --at 0..9999 --grep . --limit 3 --json'.split(' ');
    const { finding, entries, omittedFrom } = JSON.parse((await runInProcess(['inspect', folder, ...flags])).stdout);
    expect([finding.number, entries.length, omittedFrom]).toEqual([1, 3, expect.any(Number)]);
  });

  it.each([
    ['--finding 9', '--finding 9: the run has'],
    ['--node n77', 'n77'],
    ['--key nothing', '--key does not apply to the workload broadcast'],
    ['--at 5..2', 'neither a time nor a period'],
    ['--at 9999', 'the run ended at'],
    ['--grep (', '--grep: Invalid regular expression'],
    ['--limit 0', '--limit'],
  ])('refuses %s', async (flags, message) => {
    const { stderr, status } = await runInProcess(['inspect', folder, ...flags.split(' ')]);
    expect([status, stderr]).toEqual([254, expect.stringContaining(message)]);
  });
});
