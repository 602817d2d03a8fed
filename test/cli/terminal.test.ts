import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { wrap } from '../../src/cli/terminal.ts';
import type { CheckedRun } from '../../src/runner/run-result.ts';
import { runInProcess, withDirectory } from './command-line.ts';

const cli = (args: string, environment = {}) => runInProcess(args.split(' '), { COLUMNS: '', ...environment });
const linesOf = (text: string): string[] => text.trimEnd().split('\n');

const widerThan = (columns: number, text: string): string[] =>
  linesOf(text).filter((line) => line.length > columns && !/^ {2}(signature|reproduce|report|history):/.test(line));

const lostAck = 'run --backend sim --bug lost-ack --nodes 3 --time-limit 3 --rate 30 --seed 1';
const partition = '--nemesis partition:shape=isolate-leader:at=1:for=1.5';

it('wraps at spaces, but not within a path, a command or a quantity', () => {
  const path = `/${'long/'.repeat(8)}`;
  expect(wrap(`see ${path} or run \`raft-chaos list nemeses\` and then wait for 15 s\n  at f`, 20)).toEqual([
    'see',
    path,
    'or run',
    '`raft-chaos list nemeses`',
    'and then wait for',
    '15 s',
    '  at f',
  ]);
});

it('prints each finding and failed check once, the figures, and last the report', { tags: 'integration' }, async () => {
  await withDirectory(async (runs) => {
    const { stdout } = await cli(`${lostAck} ${partition} --runs-dir ${runs}`, { COLUMNS: '70' });
    const { findings, checkers, stats }: CheckedRun = JSON.parse(
      readFileSync(join(runs, 'latest/results.json'), 'utf8'),
    );
    const text = stdout.replaceAll(/\s+/g, ' ');
    expect(text).toMatch(/^INVALID .* cause: .* example: lost: .* faults: .* ✓ .*crashes/);
    for (const { title } of findings) {
      expect(text.split(title)).toHaveLength(2);
    }
    for (const [name, { valid }] of Object.entries(checkers)) {
      expect(new RegExp(`\n  ✗ (failed: .*)?${name}\\b`).test(stdout)).toBe(valid === false);
    }
    expect(text).toMatch(/✗ total-order .* linearizability.* convergence /);
    expect(text).toContain(`operations: ${stats.operations} (${stats.ok} ok, ${stats.fail} failed,`);
    expect(widerThan(70, stdout)).toEqual([]);
    expect(stdout).toMatch(/\n {2}reproduce: +raft-chaos run .* --rate 30\n {2}report: +\S+report\.html\n$/);
  });
});

it('reports each fault in the words of the report, and then gives a short verdict', {
  tags: 'integration',
}, async () => {
  await withDirectory(async (runs) => {
    const nemesis = 'partition:shape=isolate-leader:every=3:for=1.5';
    const args = `run --backend sim --seed 1 --nemesis ${nemesis} --time-limit 7 --rate 30 --runs-dir ${runs}`;
    const { stdout, stderr } = await cli(args, { COLUMNS: '200' });
    const { faults }: CheckedRun = JSON.parse(readFileSync(join(runs, 'latest/results.json'), 'utf8'));
    const report = readFileSync(join(runs, 'latest/report.html'), 'utf8');

    const lines = [...stderr.matchAll(/^ +[\d.]+ s {2}isolate the leader (n\d)\n +→ (.*)$/gm)];
    expect(lines.map(([, node]) => node)).toEqual(faults.map(({ leader }) => leader));
    expect(lines[0]?.[2]).toMatch(new RegExp(`^lasted .* s; ${faults[1]?.leader} took over in .*${faults[0]?.leader}`));
    for (const [, , outcome] of lines) {
      expect(report).toContain(`>${outcome}</td>`);
    }
    expect(stdout).toMatch(
      new RegExp(`^VALID +\\d+ messages, none lost or reordered, under ${faults.length} partition faults`),
    );
    expect(stdout.match(/not tested.*/g)).toEqual([expect.stringContaining('`raft-chaos run')]);
    expect(stdout).not.toContain('errors:');
    expect(report).toContain('All errors');
    expect(linesOf(stdout).length).toBeLessThanOrEqual(12);
  });
});

it('colours a pipe only with FORCE_COLOR, and ends a check with its report', async () => {
  await withDirectory(async (directory) => {
    const history = join(directory, 'h.jsonl');
    const events = ['invoke', 'ok'].map((type) => JSON.stringify({ type, process: 0, f: 'write', value: 1 }));
    writeFileSync(history, events.join('\n'));
    const check = `check ${history} --model register --report ${directory}/h.html`;
    expect((await cli(check, { FORCE_COLOR: '1', NO_COLOR: '' })).stdout).toContain('\u001b[32m✓');
    const { stdout } = await cli(check, { FORCE_COLOR: undefined, NO_COLOR: undefined });
    expect(stdout).not.toContain('\u001b');
    expect(stdout).toMatch(/^VALID .*report: +\S+h\.html\n$/s);
  });
});

it.each(['run', 'check', 'replay', 'shrink', 'nightly', 'model check', 'list'])(
  'has examples in the help of %s, within 100 columns',
  async (command) => {
    const { stdout } = await cli(`${command} --help`);
    expect(stdout).toContain(`\n  raft-chaos ${command} `);
    expect(widerThan(100, stdout)).toEqual([]);
  },
);

it.each(['', 'nemeses', 'nemeses network', 'workloads', 'checkers', 'models', 'bugs', 'systems', 'systems raft'])(
  'fits `list %s` on a screen',
  async (topic) => {
    const { stdout, status } = await cli(`list ${topic}`.trim());
    expect([status, widerThan(100, stdout)]).toEqual([0, []]);
    expect(linesOf(stdout).length).toBeLessThanOrEqual(40);
  },
);

it.each([
  ['check --depth 10', '`raft-chaos model check --depth 10`'],
  ['explore', '`raft-chaos model explore`'],
  ['-m check --depth 10', '`raft-chaos model check --compat raft-lite --depth 10`'],
  ['-m explore', '`raft-chaos model explore --compat raft-lite`'],
  ['-s 5 --mode check -d 8 -n ordered', 'model check --compat raft-lite --nodes 5 --depth 8 --network ordered`'],
  ['check h.jsonl --modle x', 'Did you mean --model?'],
  ['list nemeses partiton', 'partition'],
])('suggests what %s may mean', async (args, hint) => {
  expect(await cli(args)).toMatchObject({ status: 254, stdout: '', stderr: expect.stringContaining(hint) });
});

it('prints the shrunk failure of a swarm in full, and a line for each cause', { tags: 'slow' }, async () => {
  await withDirectory(async (runs) => {
    const { stdout } = await cli(`${lostAck} ${partition} --seeds 4 --keep-going --shrink 5 --runs-dir ${runs}`, {
      COLUMNS: '200',
    });
    const [, invalid] = /(\d+) invalid/.exec(stdout) ?? [];
    expect(stdout.match(/^INVALID /gm)).toHaveLength(1);
    expect(stdout.match(/^ {2}INVALID {2}seed /gm)).toHaveLength(1);
    const counts = [...stdout.matchAll(/(\d+) runs? \(seeds? /g)].map(([, count]) => Number(count));
    expect(counts.reduce((sum, count) => sum + count, 0)).toBe(Number(invalid));
    expect(widerThan(200, stdout)).toEqual([]);
    const [, run, seed] = /found in: +run (\d+), with seed (\d+)\n/.exec(stdout) ?? [];
    expect(Number(run)).toBe(Number(seed ?? 0));
    expect(linesOf(stdout).length).toBeLessThanOrEqual(20);
    expect(stdout).toMatch(/shrunk: +from .*reproduce: +raft-chaos replay .*report\.html\n$/s);
  });
});
