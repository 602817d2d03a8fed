import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type ChaosOptions, check, nightly, type ProgressEvent, replay, runChaos } from '../../src/index.ts';
import { withDirectory } from '../cli/command-line.ts';

const small: ChaosOptions = { backend: 'sim', nodes: 3, timeLimit: 2, rate: 20, seed: 1 };

describe('a swarm in a test', () => {
  it('fails with the shrunk run, which can be checked and replayed', async () => {
    await withDirectory(async (runsDir) => {
      const types = new Set<ProgressEvent['type']>();
      const nemesis = 'partition:shape=isolate-leader:every=1:for=0.9';
      const options = { ...small, backend: undefined, runsDir, nemesis, bug: 'lost-ack', seeds: 4, shrink: 1 };
      const result = await runChaos({ ...options, onProgress: ({ type }) => types.add(type) });
      const { folder = '', report = '' } = result.shrunk ?? {};
      expect(result).toMatchObject({ valid: false, shrunk: { valid: false, backend: 'sim' } });
      expect(result.assertValid).toThrow(
        expect.objectContaining({ shrunk: result.shrunk, message: expect.stringContaining(report) }),
      );
      expect([...types]).toEqual(expect.arrayContaining(['log', 'swarm', 'phase', 'run', 'shrink']));
      const [checked, replayed] = await Promise.all([check(folder), replay(folder, { runsDir })]);
      expect(checked).toMatchObject({ status: 1, valid: false });
      expect(replayed).toMatchObject({ status: 1, identical: 1 });
    });
  });

  it('has no verdict if it is aborted', async () => {
    await withDirectory(async (runsDir) => {
      const abort = new AbortController();
      const onProgress = ({ type }: ProgressEvent) => type === 'swarm' && abort.abort();
      const result = await runChaos({ ...small, runsDir, seeds: 100_000, signal: abort.signal, onProgress });
      expect(result).toMatchObject({ valid: 'unknown', details: { interrupted: true } });
      expect(result.assertValid).toThrow(expect.objectContaining({ code: 'unknown' }));
      await expect(runChaos({ ...small, runsDir, signal: abort.signal })).rejects.toMatchObject({ name: 'AbortError' });
    });
  });
});

it('executes a nightly run', async () => {
  await withDirectory(async (directory) => {
    const output = { nightlyDir: directory, knownFailures: join(directory, 'failures.json') };
    const tests = [{ workload: ['set', 'register'] }];
    const { status, report, record } = await nightly({ ...small, ...output, nemesis: 'kill', seeds: 2, tests });
    expect([status, existsSync(report)]).toEqual([0, true]);
    expect(record.tests.map(({ counts }) => counts.valid)).toEqual([2, 2]);
  });
});
