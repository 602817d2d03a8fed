// @module-tag integration

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { needsLinux } from '../../support/needs.ts';
import { runInProcess, start, withDirectory } from '../command-line.ts';

const check = (...args: string[]) => runInProcess(['model', 'check', ...args]);

describe('model check', () => {
  it('finds no violation up to a depth, and reports examples and coverage', async () => {
    const { status, stdout, stderr } = await check('--nodes', '3', '--depth', '7');
    expect(status).toBe(0);
    expect(stdout).toMatch(/^Done\. states=\d+, unique=\d+, depth=7, sec=/);
    expect(stdout).toContain('All states up to depth 7 were visited; longer paths were not.');
    expect(stderr).toContain('Log Liveness needs --depth 14');
    expect(stdout).toMatch(/Discovered "Election Liveness" example Path\[5\]:\n- n\d: election timeout\n/);
    expect(stdout).toContain('Leader Completeness: no counterexample so far');
    expect(stderr).not.toContain('Discovered');
  });

  it('removes its signal listeners', async () => {
    const before = process.listenerCount('SIGINT');
    await check('--nodes', '3', '--depth', '2');
    expect(process.listenerCount('SIGINT')).toBe(before);
  });

  it('shows a counterexample, draws it, and exits with 1', async () => {
    await withDirectory(async (directory) => {
      const file = join(directory, 'two-leaders.svg');
      const { status, stdout } = await check('--bug', 'forgotten-vote', '--no-lost-writes', '--diagram', file);
      expect(status).toBe(1);
      expect(stdout).toContain('Discovered "Election Safety" counterexample Path[6]:');
      expect(readFileSync(file, 'utf8')).toContain('Election Safety: counterexample');
    });
  });

  it('rejects an unwritable diagram path before searching', async () => {
    const { status, stdout, stderr } = await check('--bug', 'forgotten-vote', '--diagram', '/nonexistent/x.svg');
    expect([status, stdout]).toEqual([255, '']);
    expect(stderr).toContain('diagram /nonexistent/x.svg');
  });

  it.runIf(needsLinux('/dev/full'))('exits with 1 for a counterexample whose diagram hits a full disk', async () => {
    const { status, stdout, stderr } = await check('--bug', 'forgotten-vote', '--diagram', '/dev/full');
    expect(stdout).toContain('Discovered "Election Safety" counterexample');
    expect(stderr).toContain('diagram /dev/full');
    expect(status).toBe(1);
  });

  it('writes no file if there is nothing to draw', async () => {
    await withDirectory(async (directory) => {
      const file = join(directory, 'none.svg');
      const { status, stderr } = await check('--depth', '2', '--diagram', file);
      expect(status).toBe(0);
      expect(stderr).toContain('no diagram written');
      expect(existsSync(file)).toBe(false);
    });
  });

  it('warns if a search was too short to reach its examples', async () => {
    const short = await check('--depth', '6', '--json');
    expect(short.status).toBe(0);
    expect(short.stderr).toContain(
      'no example of Log Liveness up to this depth: the check may be vacuous; try a greater --depth',
    );
    expect(short.stderr).not.toContain('no example of Election Liveness');
    expect(JSON.parse(short.stdout).withoutExample).toContain('Log Liveness');
    const violated = await check('--bug', 'forgotten-vote', '--json');
    expect(violated.stderr).not.toContain('no example of');
    expect(JSON.parse(violated.stdout).withoutExample).toEqual([]);
  });

  it('prints one JSON document, with paths as data', async () => {
    const { status, stdout } = await check('--bug', 'forgotten-vote', '--json');
    expect(status).toBe(1);
    const report = JSON.parse(stdout);
    const found = report.properties.find((property: { outcome: string }) => property.outcome === 'violated');
    expect(found).toMatchObject({ name: 'Election Safety', expectation: 'always' });
    expect(found.path.fingerprints).toHaveLength(found.path.steps.length + 1);
    expect(found.path.steps[0]).toMatchObject({
      description: expect.stringMatching(/^n\d: election timeout$/),
      kind: 'timeout',
      lifeline: expect.any(Number),
    });
  });

  it('searches a membership change exhaustively', async () => {
    const scope = ['--nodes', '2', '--members', '1', '--change', 'n2', '--broadcasts', '0', '--depth', 'none'];
    const { status, stdout } = await check(...scope);
    expect(status).toBe(0);
    expect(stdout).toContain('All states within the bounds were visited.');
    expect(stdout).toMatch(/Discovered "Membership Changed" example/);
    expect(stdout).toContain('change membership to n2');
  });

  it('searches a user-defined model exhaustively, including on worker threads', async () => {
    const { status, stdout } = await check('--model', 'examples/models/two-phase-commit.ts');
    expect(status).toBe(0);
    expect(stdout).toMatch(/unique=288,/);
    expect(stdout).toContain('All states within the bounds were visited.\nConsistency: holds');
  });

  it('exits with 2 if the time limit is reached', async () => {
    const { status, stdout } = await check('--depth', '40', '--time', '1');
    expect(status).toBe(2);
    expect(stdout).toMatch(/Stopped at the time limit\. All states up to depth \d+ were visited\./);
  });

  it("has raft-lite's nondeterminism, and the properties of its model", async () => {
    const { status, stdout } = await check('--compat', 'raft-lite', '--depth', '9', '--json');
    expect(status).toBe(0);
    const report = JSON.parse(stdout);
    // Both liveness properties of raft-lite's README have an example.
    expect(report.withoutExample).toEqual([]);
    expect(report.properties.map(({ name }: { name: string }) => name)).toEqual([
      'Election Liveness',
      'Log Liveness',
      'Delivered In Order',
      'No Assertion Failure',
      'Election Safety',
      'State Machine Safety',
    ]);
  });

  it.each([
    [['--bug', 'nothing'], 'Allowed choices are early-ack, lost-ack'],
    [['--depth', '0'], '--depth "0"'],
    [['--nodes', 'x'], '--nodes "x"'],
    [['--network', 'pigeons'], 'pigeons'],
    [['--model', 'nothing.ts'], 'there is no such file'],
    [['--model', 'systems/etcd.ts'], 'the default export is not a model'],
    [
      ['--model', 'examples/models/two-phase-commit.ts', '--crashes', '1'],
      '--crashes: cannot be combined with --model',
    ],
    [['--model', 'examples/models/two-phase-commit.ts', '--diagram', 'x.svg'], 'no actors to draw'],
    [['--memory', 'much'], '--memory "much"'],
    [['--compat', 'raft-lite', '--crashes', '9', '--reads', '5', '--lossy'], '--lossy, --reads, --crashes: --compat'],
    [['--compat', 'raft-lite', '--no-lost-writes', '--max-term', '3'], '--max-term, --no-lost-writes: --compat'],
    [['--compat', 'raft-lite', '--bug', 'lost-ack'], '--bug: --compat raft-lite supports only'],
    [['--members', '4'], '--members "4"'],
    [['--members', '2', '--symmetry'], 'cannot be combined with --members'],
    [['--change', 'n2,n4'], 'List distinct nodes from n1, n2, n3'],
    [['--change', 'n1~'], 'at least one voter'],
    [['--broadcasts', '20', '--reads', '10', '--snapshots', '1'], 'too many client requests: 31'],
    [['--compat', 'raft-lite', '--change', 'n2', '--prevote'], '--change, --prevote: --compat'],
  ])('%s is bad usage', async (args, output) => {
    const { status, stderr } = await check(...args);
    expect(status).toBe(254);
    expect(stderr).toContain(output);
  });

  it.each(['1', '2'])(
    'reports partial results on the first Ctrl-C, with %s workers',
    { tags: 'slow' },
    async (workers) => {
      const running = start(['model', 'check', '--depth', 'none', '--workers', workers]);
      await running.waitForStderr('Checking.');
      running.kill('SIGINT');
      const { status, stdout } = await running.finished;
      expect(status).toBe(2);
      expect(stdout).toContain('Interrupted.');
    },
  );
});
