import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliCompressSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import type { RunRecord } from '../../src/runner/many/record.ts';
import { describeStart } from '../../src/runner/many/summarize.ts';
import type { ShardInput } from '../../src/runner/nightly/kubernetes/run-shard.ts';
import {
  decodeShard,
  encodeShard,
  mergeAttempts,
  type ShardResults,
} from '../../src/runner/nightly/kubernetes/shard-log.ts';
import { mergeShards } from '../../src/runner/nightly/merge.ts';
import { Scheduler } from '../../src/runner/nightly/scheduler.ts';
import { recordOf, recordsOf, undecided } from '../runner/many/records.ts';
import { signatureOf } from '../runner/nightly/report/fixtures.ts';
import { runInProcess, withDirectory, writeFiles } from './command-line.ts';

const job = '--kubernetes ci/chaos --shards 2 --runner-image runner:1 --dry-run';

async function dryRun(args: string) {
  const { status, stdout, stderr } = await runInProcess(`${args} ${job}`.split(' '));
  expect(status, stderr).toBe(0);
  const manifest = parse(stdout);
  const input: ShardInput = JSON.parse(manifest.spec.template.spec.containers[0].env[0].value);
  return { manifest, input, stderr };
}

describe('--dry-run', () => {
  it('prints an Indexed Job of simulated tests, without a seed or a commit that would become stale', async () => {
    const { manifest, input } = await dryRun('nightly --budget 1h --nodes 3');
    expect(manifest).toMatchObject({
      metadata: { namespace: 'chaos' },
      spec: { completionMode: 'Indexed', completions: 2 },
    });
    expect([input.seed, input.commit, input.budgetMs]).toEqual([undefined, null, 3_600_000]);
    expect(input.tests[0]?.options).toEqual({ backend: 'sim', nodes: '3' });
  });

  it('warns of tests that need Docker', async () => {
    expect((await dryRun('nightly --tests [{"backend":["sim","docker"]}]')).stderr).toContain('no Docker engine');
  });

  it.each([
    ['nightly --shards 2', '--runner-image'],
    [`nightly ${job.replace('ci/', '')}`, 'CONTEXT/NAMESPACE'],
    ['nightly collect name', 'CONTEXT/NAMESPACE'],
    [`nightly ${job} --resume`, '--resume'],
    [`nightly ${job} --shard 1/2`, '--shard '],
    [`nightly ${job} --parallel 2`, '--parallel'],
    [`nightly ${job} --backend docker`, 'requires a simulated test'],
  ])('refuses %s', async (args, message) => {
    const result = await runInProcess(args.split(' '));
    expect(result).toMatchObject({ status: 254, stderr: expect.stringContaining(message) });
  });
});

it.each([2, 401])('the shards of a Job run each of its %i seeds once', async (seeds) => {
  const { tests, seed = 0, runsPerTest } = (await dryRun(`nightly --seed 7 --seeds ${seeds}`)).input;
  const all: number[] = [];
  for (const number of [1, 2]) {
    const scheduler = new Scheduler(tests, seed, runsPerTest ?? 0, { number, count: 2 });
    for (let run = scheduler.next('sim', Boolean); run !== null; run = scheduler.next('sim', Boolean)) {
      all.push(run.seed);
    }
  }
  expect([all.length, new Set(all).size]).toEqual([seeds, seeds]);
});

describe("a shard's log", () => {
  const first = { number: 1, count: 2 };
  const test = 'raft, simulated';
  const failure = recordOf(test, { valid: false, signatures: [signatureOf('loss')] });
  const passed = recordsOf(test, 200);
  const logOf = (shard: ShardResults) => ['progress', ...encodeShard(shard), ''].join('\n');

  async function shardOf(folder: string, number: number, runs: readonly RunRecord[] = passed): Promise<ShardResults> {
    const { input } = await dryRun('nightly --seeds 400');
    const manifest = { ...input, ...describeStart(), seed: 1, shard: { number, count: 2 }, isFinished: true as const };
    return { folder, manifest, records: runs.map((run, round) => ({ ...run, index: 2 * round + number - 1 })) };
  }

  const withBank = (change: Partial<RunRecord>) => [
    ...passed.slice(2),
    ...recordsOf(test, 2, { workload: 'bank', ...change }),
  ];
  const mostlyUnknown = [...recordsOf(test, 101, undecided()), ...passed.slice(101)];
  it.each([
    ['all seeds were checked', true, [passed, passed]],
    ['a shard is missing', 'unknown', [passed]],
    ['no shard could check a workload', 'unknown', [withBank(undecided()), withBank(undecided())]],
    ['only one shard could check a workload', true, [withBank(undecided()), withBank({})]],
    ['most runs have no verdict', 'unknown', [mostlyUnknown, mostlyUnknown]],
    ['a shard is missing, and the other found a bug', false, [[failure]]],
  ])('is merged: if %s, valid is %s', (_, valid, changes) =>
    withDirectory(async (nightlyDir) => {
      const shards: ShardResults[] = [];
      for (const change of changes) {
        const shard = await shardOf(nightlyDir, shards.length + 1, change);
        shards.push(decodeShard(logOf(shard), shard.manifest.shard, nightlyDir));
      }
      expect(mergeShards(shards, { nightlyDir }).summary.valid).toBe(valid);
    }),
  );

  it('keeps the failure of a stopped pod, whose retry ran out of time before that seed', async () => {
    const failed = await shardOf('', 1, [...passed.slice(50), failure]);
    const stopped = { ...failed, manifest: { ...failed.manifest, isFinished: false } };
    const retry = await shardOf('', 1, passed.slice(100));
    for (const merged of [mergeAttempts(stopped, retry), mergeAttempts(retry, stopped)]) {
      const failed = merged.records.filter(({ valid }) => !valid);
      expect([merged.manifest.isFinished, merged.records.length, failed.length]).toEqual([true, 151, 1]);
    }
  });

  it('has the folders that fit, and lists the other failures without one', () =>
    withDirectory(async (folder) => {
      const bytes = randomBytes(1000);
      writeFiles(folder, { 'runs/large/file': Buffer.alloc(33 * 2 ** 20), 'runs/small/file': bytes });
      const runs = ['runs/large', 'runs/small'].map((path) => ({ ...failure, folder: path }));
      const { records } = decodeShard(logOf(await shardOf(folder, 1, runs)), first, join(folder, 'copy'));
      expect(records.map((run) => run.folder)).toEqual([null, 'runs/small']);
      expect(readFileSync(join(folder, 'copy/runs/small/file'))).toEqual(bytes);
    }));

  it('has the folder of a valid run that logged an error', () =>
    withDirectory(async (folder) => {
      writeFiles(folder, { 'runs/logged/file': 'stack' });
      const run = recordOf(test, { loggedErrors: [signatureOf('logged-error')], folder: 'runs/logged' });
      const { records } = decodeShard(logOf(await shardOf(folder, 1, [run])), first, join(folder, 'copy'));
      expect(records.map((each) => each.folder)).toEqual(['runs/logged']);
    }));

  it('is untrusted', () =>
    withDirectory(async (folder) => {
      const decode = (log: string) => decodeShard(log, first, join(folder, 'copy'));
      const shard = await shardOf(folder, 1, [{ ...failure, command: 'rm -r $(x)' }]);
      expect(decode(logOf(shard)).records[0]?.command).toBe("raft-chaos run '$(x)'");
      const outside = brotliCompressSync(JSON.stringify({ path: 'runs', files: [['../../x', '']] })).toString('base64');
      for (const log of [
        'killed',
        logOf(shard).slice(0, -20),
        logOf(await shardOf(folder, 2)),
        logOf({ ...shard, manifest: { ...shard.manifest, id: '../x' } }),
        `raft-chaos-run ${outside}\n${logOf(shard)}`,
      ]) {
        expect(() => decode(log)).toThrow('its log has no results');
      }
      expect(readdirSync(folder)).toEqual([]);
    }));
});
