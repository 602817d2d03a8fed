import { existsSync, readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Results } from '../../../src/checker/verdict.ts';
import type { TestRecord } from '../../../src/controller/store/run-folder.ts';
import { runInProcess, withDirectory } from '../command-line.ts';

/** Runs the reproduce command printed for a shrunk history, and returns its results. */
async function recheck(stdout: string): Promise<Results> {
  const [, args = ''] = /reproduce: +raft-chaos (.*)/.exec(stdout) ?? [];
  const checked = await runInProcess([...args.split(' '), '--json']);
  return JSON.parse(checked.stdout) as Results;
}

describe('a history that cannot be replayed', () => {
  const call = (process: number, f: string, value: string, type = 'ok'): string =>
    `{:type :invoke :process ${process} :f :${f} :value ${f === 'read' ? 'nil' : value}}
     {:type :${type} :process ${process} :f :${f} :value ${value}}\n`;
  const early = call(0, 'write', '1') + call(1, 'read', 'nil') + call(2, 'cas', '[3 4]', 'fail') + call(1, 'read', '1');

  it.each<[string, string, readonly string[]]>([
    ['thin-air-read', early + call(1, 'read', '7') + call(2, 'read', 'nil'), []],
    ['nonlinearizable', early + call(2, 'cas', '[1 2]', 'fail'), ['--failed-cas', 'value-differed']],
    ['stale-read', early, ['--nil-read', 'absent']],
    ['duplicated', call(0, 'generate', '1') + call(1, 'generate', '2') + call(2, 'generate', '1'), []],
    // In every format, a key-value get that returns nil means that the key is absent.
    ['stale-read', call(0, 'put', '["x" 1]') + call(1, 'get', '["x" nil]') + call(1, 'get', '["y" nil]'), []],
  ])('is printed with a command that shows the same %s', async (kind, text, args) => {
    await withDirectory(async (directory) => {
      const file = join(directory, 'history.edn');
      writeFileSync(file, text);
      const whole = JSON.parse((await runInProcess(['check', file, ...args, '--json'])).stdout) as Results;
      const { status, stdout, stderr } = await runInProcess(['shrink', file, ...args]);
      expect(status, stdout + stderr).toBe(1);
      const small = await recheck(stdout);
      expect(whole.anomalies.map((anomaly) => anomaly.kind)).toEqual([kind]);
      expect(small.anomalies.map((anomaly) => anomaly.kind)).toEqual([kind]);
    });
  });

  it('is checked as a run if it comes from a Docker run', { tags: 'integration' }, async () => {
    await withDirectory(async (runs) => {
      const args = ['run', '--backend', 'sim', '--bug', 'unanimous-quorum', '--nodes', '3', '--workload', 'register'];
      const faultArgs = [
        '--nemesis',
        'kill:target=one:every=9:for=7',
        '--time-limit',
        '10',
        '--rate',
        '10',
        '--seed',
        '1',
      ];
      await runInProcess([...args, ...faultArgs, '--runs-dir', runs]);
      const folder = realpathSync(join(runs, 'latest'));
      const path = join(folder, 'test.json');
      const test = JSON.parse(readFileSync(path, 'utf8')) as TestRecord;
      writeFileSync(
        path,
        JSON.stringify({ ...test, options: { ...test.options, backend: 'docker', latencyUs: null } }),
      );
      const { status, stdout, stderr } = await runInProcess(['shrink', folder, '--only-history']);
      expect(status, stdout + stderr).toBe(1);
      expect(existsSync(join(folder, 'smallest', 'report.html'))).toBe(true);
      const small = await recheck(stdout);
      expect(small.anomalies.map(({ kind }) => kind)).toContain('no-progress');
    });
  });
});

describe('a simulated run', { tags: 'slow' }, () => {
  /** A workload whose checker always reports an anomaly. */
  const alwaysInvalid = `
    import { defineWorkload } from 'raft-chaos';
    const read = () => ({ f: 'read' });
    const anomalies = [{ kind: 'discontent', sentence: 'This is not enough.', operations: [] }];
    export default defineWorkload({
      name: 'discontent',
      summary: 'is never content',
      client: 'counter',
      start: () => ({ next: read, nextRead: read, probe: read, finalReads: () => [] }),
      operations: { read: (client) => client.read('x') },
      checkers: { discontent: () => ({ valid: false, reason: 'always', anomalies }) },
    });`;

  /** Stores a failing run in `runs`. Returns the arguments for its workload and directory. */
  async function createFailingRun(runs: string): Promise<readonly string[]> {
    const workload = join(runs, 'discontent.ts');
    writeFileSync(workload, alwaysInvalid);
    const commonArgs = ['--workload', workload, '--runs-dir', runs];
    const short = ['--time-limit', '1', '--nodes', '2', '--nemesis', 'none', '--rate', '20', '--seed', '1'];
    expect((await runInProcess(['run', '--backend', 'sim', ...short, ...commonArgs])).status).toBe(1);
    return commonArgs;
  }

  it('is shrunk until it is minimal', async () => {
    await withDirectory(async (runs) => {
      const commonArgs = await createFailingRun(runs);
      const shrunk = await runInProcess(['shrink', join(runs, 'latest'), '--budget', '60', ...commonArgs]);
      expect(shrunk.stdout, shrunk.stderr).toContain('to 0 faults, 0 operations, 1 node and ');
      expect(shrunk.status).toBe(1);
      const smallest = realpathSync(join(runs, 'latest'));
      const before = readdirSync(runs, { recursive: true }).length;
      const { status, stdout } = await runInProcess(['shrink', smallest, '--budget', '60', ...commonArgs]);
      expect(stdout).toContain('not shrunk: the run is already minimal');
      expect(status).toBe(2);
      expect(readdirSync(runs, { recursive: true })).toHaveLength(before);
    });
  });
});

it('says why it does not read the standard input', async () => {
  const { status, stderr } = await runInProcess(['shrink', '-']);
  expect(status).toBe(254);
  expect(stderr).toContain('cannot read a pipe');
});
