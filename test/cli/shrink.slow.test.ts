import { readdirSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runInProcess, withDirectory } from './command-line.ts';

describe('a simulated run', () => {
  /** A workload whose checker blocks for `checkMs`, and then always reports an anomaly. */
  const alwaysInvalid = (checkMs: number): string => `
    import { defineWorkload } from 'raft-chaos';
    const read = () => ({ f: 'read' });
    const anomalies = [{ kind: 'discontent', sentence: 'This is not enough.', operations: [] }];
    export default defineWorkload({
      name: 'discontent',
      summary: 'is never content',
      client: 'counter',
      start: () => ({ next: read, nextRead: read, probe: read, finalReads: () => [] }),
      operations: { read: (client) => client.read('x') },
      checkers: {
        discontent: () => {
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${checkMs});
          return { valid: false, reason: 'always', anomalies };
        },
      },
    });`;

  /** Stores a failing run in `runs`. Returns the arguments for its workload and directory. */
  async function createFailingRun(runs: string, checkMs: number): Promise<readonly string[]> {
    const workload = join(runs, 'discontent.ts');
    writeFileSync(workload, alwaysInvalid(checkMs));
    const commonArgs = ['--workload', workload, '--runs-dir', runs];
    const short = ['--time-limit', '1', '--nodes', '2', '--nemesis', 'none', '--rate', '20', '--seed', '1'];
    expect((await runInProcess(['run', '--backend', 'sim', ...short, ...commonArgs])).status).toBe(1);
    return commonArgs;
  }

  it('is shrunk until it is minimal, and the point of no return is reported', async () => {
    await withDirectory(async (runs) => {
      const commonArgs = await createFailingRun(runs, 0);
      const shrunk = await runInProcess(['shrink', join(runs, 'latest'), '--budget', '60', ...commonArgs]);
      expect(shrunk.stdout, shrunk.stderr).toContain('to 0 faults, 0 operations, 1 node and ');
      expect(shrunk.stdout).toContain('Point of no return: the beginning.');
      expect(shrunk.status).toBe(1);
      const smallest = realpathSync(join(runs, 'latest'));
      const before = readdirSync(runs, { recursive: true }).length;
      const { status, stdout } = await runInProcess(['shrink', smallest, '--budget', '60', ...commonArgs]);
      expect(stdout).toContain('not shrunk: the run is already minimal');
      expect(status).toBe(2);
      expect(readdirSync(runs, { recursive: true })).toHaveLength(before);
    });
  });

  it('has no point of no return if the time runs out, and prints a remedy', async () => {
    await withDirectory(async (runs) => {
      const commonArgs = await createFailingRun(runs, 1000);
      const { stdout } = await runInProcess(['shrink', join(runs, 'latest'), '--budget', '8', ...commonArgs, '--json']);
      expect(JSON.parse(stdout)).toMatchObject({
        noReturn: null,
        noReturnSentence: expect.stringMatching(/not found within \d s\. Give the search more time/),
      });
    });
  });
});
