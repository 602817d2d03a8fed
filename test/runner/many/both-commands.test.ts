// @module-tag slow

import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type RunningCommand, start } from '../../cli/command-line.ts';
import { moduleOf, withService } from '../../support/tiny-service.ts';
import { findingsOfBoth } from './both-commands.ts';
import { parseSummary, readRecords } from './records.ts';

/** Depending on its seed, a run hands out an ID twice, crashes, does both, or passes. */
const unreliable = `const [repeats, crashes] = [Math.random() < 0.4, Math.random() < 0.4];
let count = 0;
require('node:http').createServer((_, response) => {
  if (++count === 12 && crashes) setTimeout(() => { throw new Error('cannot flush'); }, 5);
  response.end(String(repeats && count === 3 ? 2 : count));
}).listen(process.env.PORT);`;

const flagsOf = (folder: string) => [
  ...'--backend sim --nemesis none --time-limit 1 --rate 20'.split(' '),
  ...['--system', join(folder, 'system.ts')],
];

it('the same seeds give the same groups of failures through --seeds and nightly', () =>
  withService({ 'server.cjs': unreliable, 'system.ts': moduleOf() }, async (_, folder) => {
    const { nightly, seeds } = await findingsOfBoth(flagsOf(folder), 12, '5m');
    expect(nightly.groups.length).toBeGreaterThan(1);
    expect(nightly.counts?.valid).toBeGreaterThan(0);
    expect(seeds).toEqual(nightly);
  }));

describe.each([
  { command: 'run', flag: '--runs-dir', parent: 'out/seeds' },
  { command: 'nightly', flag: '--nightly-dir', parent: 'out' },
])('$command loses no finished run', ({ command, flag, parent }) => {
  /** Calls `disturb` once three runs have ended, and checks that their records survive. */
  const disturbed = (disturb: (running: RunningCommand) => void, seeds: number) =>
    withService({}, async (_, project) => {
      const own = ['--seeds', `${seeds}`, '--keep-going', '--json', flag, join(project, 'out')];
      const running = start([command, ...flagsOf(project), ...own], { RAFT_CHAOS_SIM_WORKERS: '2' });
      const storedRecords = () => {
        const folders = readdirSync(join(project, parent)).map((name) => join(project, parent, name));
        return readRecords(folders.find((folder) => existsSync(join(folder, 'records.jsonl')))!);
      };
      await expect.poll(() => storedRecords().length).toBeGreaterThanOrEqual(3);
      const before = storedRecords();
      disturb(running);
      const { status, stdout } = await running.finished;

      const records = storedRecords();
      expect(records.slice(0, before.length)).toEqual(before);
      return { status, stdout, records };
    });

  it('to Ctrl-C', async () => {
    const { status, stdout, records } = await disturbed((running) => running.kill('SIGINT'), 100_000);
    const { summary, tests } = parseSummary(stdout);
    expect([status, summary]).toEqual([2, expect.stringContaining('cut short')]);
    expect(tests[0]?.counts).toEqual({ valid: records.length, invalid: 0, inconclusive: 0 });
    // The runs that were in progress have ended too.
    expect(records.map(({ index }) => index).sort((a, b) => a - b)).toEqual([...records.keys()]);
  });

  it('to a killed worker', async () => {
    const killWorker = ({ pid }: RunningCommand) => process.kill(childrenOf(childrenOf(pid)[0]!)[0]!, 'SIGKILL');
    const { status, stdout } = await disturbed(killWorker, 24);
    const { tests, inconclusive } = parseSummary(stdout);
    expect(tests[0]?.counts).toEqual({ valid: 23, invalid: 0, inconclusive: 1 });
    expect([status, inconclusive]).toMatchObject([2, [{ code: 'killed' }]]);
  });

  it('to SIGKILL', async () => {
    expect((await disturbed((running) => running.kill('SIGKILL'), 100_000)).status).toBe(null);
  });
});

/** The subprocesses that raft-chaos has started from a process. */
function childrenOf(parent: number): number[] {
  const lines = execFileSync('ps', ['-eo', 'pid,ppid,args'], { encoding: 'utf8' }).split('\n');
  return lines
    .filter((line) => line.includes('subprocess-main'))
    .map((line) => line.trim().split(/\s+/, 2).map(Number))
    .flatMap(([pid, ppid]) => (ppid === parent ? [pid!] : []));
}
