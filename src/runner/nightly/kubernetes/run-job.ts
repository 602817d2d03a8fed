// Spreads the simulated runs of a nightly run over the pods of a Kubernetes Job. prepare-job.ts
// plans the tests on this machine. Each pod executes one shard (run-shard.ts), and prints its
// results to its log (shard-log.ts). This file creates the Job, and merges what the logs hold.

import { randomBytes } from 'node:crypto';
import { mkdtempDisposableSync } from 'node:fs';
import { join } from 'node:path';
import { AbortedError, asChaosError, ChaosError, errorCode } from '../../../base/errors.ts';
import type { WithDefaults } from '../../../base/options.ts';
import type { Kubectl } from '../../../cluster/kubernetes/kubectl.ts';
import { isDifferentBuild } from '../../../controller/versions.ts';
import type { ManyResult } from '../../many/report/write-report.ts';
import { type Context, loggerOf } from '../../progress.ts';
import { checkLedger } from '../ledger.ts';
import { mergeShards } from '../merge.ts';
import type { collectOptions } from '../options.ts';
import { type EndedPod, followJob } from './follow-job.ts';
import { manifestOf, type PreparedJob } from './prepare-job.ts';
import { decodeShard, mergeAttempts, type ShardResults } from './shard-log.ts';

/**
 * Creates a Job, merges the results of its shards, and deletes the Job, even after an interrupt. If
 * the results could not be stored, the Job is kept so that the user can collect them later.
 */
export async function runJob(job: PreparedJob, context: Context): Promise<ManyResult> {
  const { kubectl, values, input } = job;
  const name = `raft-chaos-${randomBytes(4).toString('hex')}`;
  checkLedger(values.nightlyDir);

  let hasUnreadResults = false;
  try {
    await kubectl.run(['create', '--filename=-'], { input: JSON.stringify(manifestOf(job, name)) });
    loggerOf(context)(`started the Job ${name} in ${values.kubernetes}, shards: ${input.shards}`);
    return await collectJob(kubectl, name, values, context).catch((error: unknown) => {
      // After these two errors there is nothing to collect.
      hasUnreadResults = !['job-stuck', 'no-shards'].includes(errorCode(error) ?? '');
      throw error;
    });
  } finally {
    const args = ['delete', `job/${name}`, '--ignore-not-found', '--wait=false'];
    const warn = loggerOf(context, 'warning');
    if (hasUnreadResults) {
      warn(`the Job is kept for \`raft-chaos nightly collect ${name} --kubernetes ${values.kubernetes}\``);
    } else {
      await kubectl
        .run(args)
        .catch(({ message }: Error) => warn(`delete the Job ${name} yourself, if it exists: ${message}`));
    }
  }
}

/** Waits for a Job, and merges the results in its pods' logs. Rejects if no log has any. */
export async function collectJob(
  kubectl: Kubectl,
  name: string,
  values: WithDefaults<typeof collectOptions>,
  context: Context,
): Promise<ManyResult> {
  const { nightlyDir, pendingTimeoutMs } = values;
  const warn = loggerOf(context, 'warning');
  checkLedger(nightlyDir);

  // Kubernetes replaces a lost pod, so a shard may report more than once.
  using downloads = mkdtempDisposableSync(join(nightlyDir, '.shards-'));
  const shards = new Map<number, ShardResults>();
  const onPod = ({ shard, log, isRetry, description }: EndedPod): void => {
    const label = `shard ${shard.number}/${shard.count}`;
    try {
      const attempt = decodeShard(log, shard, join(downloads.path, String(shard.number)));
      const merged = mergeAttempts(shards.get(shard.number) ?? attempt, attempt);
      shards.set(shard.number, isRetry ? withWarning(merged, `${label} lost a pod, and was restarted`) : merged);
      const outcome = attempt.manifest.isFinished ? 'has reported' : 'was stopped, and has reported its failures';
      loggerOf(context)(`${label} ${outcome}`);
    } catch (thrown) {
      warn(`${label} (${description}): ${asChaosError(thrown, 'its log').message}`);
    }
  };

  const problem = await followJob(kubectl, name, { interrupt: context.interrupt, pendingTimeoutMs, onPod, warn });
  const job = `the Job ${name} in ${values.kubernetes}`;
  if (problem !== null) {
    const message = `${job} made no progress for ${pendingTimeoutMs / 1000} s: ${problem}`;
    const remedy = 'A pod needs access to --runner-image, a core and 1 GiB. To wait longer, raise --pending-timeout.';
    if (shards.size === 0) {
      throw new ChaosError('job-stuck', message, { remedy });
    }
    warn(message);
  }
  if (shards.size === 0) {
    const remedy = context.interrupt.requested ? undefined : 'Check that the runner image has your current project.';
    throw new AbortedError('no-shards', `no shard of ${job} has reported`, { remedy });
  }

  if ([...shards.values()].some(({ manifest }) => isDifferentBuild(manifest.versions))) {
    warn('the runner image has another build of raft-chaos, so its runs may not replay here');
  }
  return mergeShards([...shards.values()], values);
}

function withWarning(shard: ShardResults, warning: string): ShardResults {
  const { manifest } = shard;
  return { ...shard, manifest: { ...manifest, warnings: [...(manifest.warnings ?? []), warning] } };
}
