// The part of a Kubernetes Job that runs inside each pod, as `raft-chaos nightly shard`. A shard's
// pod prints its results to its log, from which the process that started the Job reads them.
//
// A *manifest* in this file describes a nightly run and its tests. It is not a Kubernetes manifest.

import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { ChaosError, UsageError } from '../../../base/errors.ts';
import { RecordLog } from '../../many/record-log.ts';
import { writeSummary } from '../../many/report/write-report.ts';
import { describeStart, summarize } from '../../many/summarize.ts';
import type { Context } from '../../progress.ts';
import { exitStatus } from '../../status.ts';
import { createNightly, readNightly } from '../folder.ts';
import { createTestCase } from '../plan.ts';
import { executeNightly, openNightly } from '../run-nightly.ts';
import type { NightlyManifest } from '../stored-schema.ts';
import { shardVariables } from './job-manifest.ts';
import { encodeShard, maxShardRuns } from './shard-log.ts';

/**
 * The input that all pods of a Job share. If `seed` is undefined, it is derived from the Job's UID,
 * so that each Job tests new seeds, even if it is created from the same YAML.
 */
export interface ShardInput extends Omit<NightlyManifest, keyof ReturnType<typeof describeStart> | 'seed' | 'shard'> {
  readonly seed: number | undefined;
  readonly shards: number;
}

/**
 * How long a pod that is being deleted waits before it exits and its log vanishes. This gives the
 * process that started the Job time to start reading the log, within Kubernetes' grace period of 30
 * s.
 */
const lingerMs = 10_000;

/**
 * Executes the shard that the environment of a Job's pod describes. Resolves to the pod's exit
 * status, and the lines to print.
 */
export async function runShard(context: Context, maxRuns = maxShardRuns) {
  const manifest = readManifest();
  // Validate all tests first, to fail at once if the image lacks a module that one of them needs.
  for (const { options } of manifest.tests) {
    await createTestCase(options, { hasDocker: false });
  }

  const nightly = openNightly(createNightly(tmpdir(), manifest));
  const log = new RecordLog({ ...nightly, requested: null }, context, (ending) =>
    writeSummary(nightly.folder, summarize(nightly.tally, { ...manifest, ...ending })),
  );
  await executeNightly(nightly, { parallel: null, maxRuns }, log, context);
  const records = [...readNightly(nightly.folder).records];
  const fullLogWarning = `a shard ended early, because its pod's log holds only ${maxRuns} runs: use more --shards`;
  const warnings = [...(manifest.warnings ?? []), ...(records.length > maxRuns ? [fullLogWarning] : [])];
  const encode = ({ isFinished }: { readonly isFinished: boolean }) =>
    encodeShard({ folder: nightly.folder, manifest: { ...manifest, warnings, isFinished }, records });

  if (context.interrupt.requested) {
    if (records.every(({ valid, loggedErrors }) => valid !== false && loggedErrors === undefined)) {
      throw new ChaosError('pod-stopped', 'the pod was stopped before its shard ended');
    }
    // Report the failures found so far, because the replacement pod may not reach the same seeds.
    // Exit with the status of a harness failure, because Kubernetes would not start a replacement
    // after an exit status that stands for a verdict.
    await sleep(lingerMs);
    return { status: exitStatus.failure, lines: encode({ isFinished: false }) };
  }

  // A shard that had nothing to run is valid.
  const status = records.length === 0 ? exitStatus.valid : log.report({ wasInterrupted: false }).status;
  return { status, lines: encode({ isFinished: true }) };
}

function readManifest(): NightlyManifest {
  const { shards, seed, ...shared } = JSON.parse(readVariable(shardVariables.input)) as ShardInput;
  return {
    ...shared,
    ...describeStart(),
    // The Job's UID is random, but the same in all its pods.
    seed: seed ?? Number.parseInt(readVariable(shardVariables.jobId).slice(0, 8), 16),
    shard: { number: Number(readVariable(shardVariables.index)) + 1, count: shards },
  };
}

function readVariable(name: string): string {
  const value = process.env[name];
  if (value) {
    return value;
  }
  throw new UsageError('not-in-job', `${name} is not set: this command runs in the pods of a Job`, {
    remedy: 'Start one with `raft-chaos nightly --kubernetes CONTEXT/NAMESPACE --shards N`.',
  });
}
