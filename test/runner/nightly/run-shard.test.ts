// @module-tag integration

import { afterEach, expect, it, vi } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import { shardVariables } from '../../../src/runner/nightly/kubernetes/job-manifest.ts';
import { prepareNightlyJob } from '../../../src/runner/nightly/kubernetes/prepare-job.ts';
import { runShard } from '../../../src/runner/nightly/kubernetes/run-shard.ts';
import { decodeShard } from '../../../src/runner/nightly/kubernetes/shard-log.ts';
import { withDirectory } from '../../cli/command-line.ts';

afterEach(() => void vi.unstubAllEnvs());

it.each([
  [2, []],
  [1000, [expect.stringContaining('a shard ended early')]],
])('a shard whose log holds 2 runs, and that is given %i, finishes with the warnings %j', (seeds, warnings) =>
  withDirectory(async (folder) => {
    const context = { interrupt: new Interrupt(), emit: () => undefined };
    const job = { kubernetes: 'ci/chaos', shards: 1, runnerImage: 'runner:1', nightlyDir: folder };
    const run = { nodes: 1, workload: 'set', nemesis: 'none', timeLimit: 1, rate: 20, seed: 1, seeds };
    const { input } = await prepareNightlyJob({ ...job, ...run }, context);
    vi.stubEnv(shardVariables.input, JSON.stringify({ ...input, warnings: [] }));
    vi.stubEnv(shardVariables.index, '0');
    vi.stubEnv('TMPDIR', folder);

    const { status, lines } = await runShard(context, 2);
    const { manifest, records } = decodeShard(lines.join('\n'), { number: 1, count: 1 }, folder);
    expect([status, manifest.isFinished, manifest.warnings]).toEqual([0, true, warnings]);
    expect(records.length).toBeLessThan(1000);
  }),
);
