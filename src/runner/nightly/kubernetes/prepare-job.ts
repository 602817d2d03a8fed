// Turns the options of `nightly --shards` into the input of a Job's pods. The tests are planned and
// validated once, here, so that all pods share them.
//
// Two things are called a manifest. `createManifest` returns the plan of a nightly run, with its
// tests and seed. `manifestOf` and `reusableManifestOf` return the Job's Kubernetes manifest.
//
// The values of secret options are *withheld* from both. Pods get them from a Kubernetes Secret.

import { UsageError } from '../../../base/errors.ts';
import { flagOf, parseOptions, withDefaults } from '../../../base/options.ts';
import type { Fields } from '../../../base/value-checks.ts';
import { Kubectl } from '../../../cluster/kubernetes/kubectl.ts';
import { variableOfOption } from '../../../controller/spec/secret-options.ts';
import { type Context, loggerOf } from '../../progress.ts';
import { createManifest } from '../manifest.ts';
import { type NightlyOptions, type NightlyValues, nightlyOptions } from '../options.ts';
import { withheldOptionsOf, withholdSecrets } from '../secret-options.ts';
import { jobManifest, secretName } from './job-manifest.ts';
import type { ShardInput } from './run-shard.ts';

/** A Job whose options are valid. Preparing it does not contact the cluster. */
export interface PreparedJob {
  readonly kubectl: Kubectl;
  readonly image: string;
  readonly values: NightlyValues;
  readonly input: ShardInput;
}

/**
 * Prepares a nightly run as a Job. `overrides` take precedence over `configured`, the options from
 * the configuration file. Throws a UsageError if a Job cannot honour the options.
 */
export async function prepareNightlyJob(
  overrides: NightlyOptions,
  context: Context,
  configured: NightlyOptions = {},
): Promise<PreparedJob> {
  const { options, defaults } = await withholdSecrets(overrides, configured);
  const given = { ...defaults, ...options };
  const values = withDefaults(nightlyOptions, parseOptions(nightlyOptions, given));
  const { kubernetes, shards, runnerImage: image } = values;
  if (kubernetes === undefined || shards === undefined || image === undefined) {
    throw new UsageError('bad-option', 'a Job requires --kubernetes, --shards and --runner-image', {
      remedy: 'Give all three, or omit --shards, --runner-image, --pending-timeout and --dry-run.',
    });
  }
  const kubectl = new Kubectl(kubernetes);
  // A switch that is off counts as not set.
  rejectIfSet({ shard: given.shard, parallel: given.parallel, resume: given.resume || undefined });

  const manifest = await createManifest({ options, defaults, values }, context);
  for (const key of secretKeysOf(manifest)) {
    loggerOf(context, 'warning')(`the pods need the key ${key} in the Secret ${secretName}`);
  }

  const {
    id: _id,
    startedAt: _start,
    release: _release,
    versions: _versions,
    machines: _machines,
    shard: _shard,
    ...shared
  } = manifest;
  const input = { ...shared, options: given, shards };
  return { kubectl, image, values, input };
}

/** Returns the Kubernetes manifest of a Job. */
export function manifestOf({ kubectl: { namespace }, image, input }: PreparedJob, name: string): object {
  return jobManifest({
    name,
    namespace,
    image,
    input,
    shards: input.shards,
    budgetMs: input.budgetMs,
    secretKeys: secretKeysOf(input),
  });
}

function secretKeysOf({ tests }: Pick<ShardInput, 'tests'>): readonly string[] {
  return Object.keys(withheldOptionsOf(tests)).map(variableOfOption);
}

/**
 * Returns a manifest that can be applied on any later day: it names no commit, and no seed that the
 * user did not choose.
 */
export function reusableManifestOf(job: PreparedJob): object {
  return manifestOf({ ...job, input: { ...job.input, commit: null, seed: job.values.seed } }, 'raft-chaos');
}

/** Throws a UsageError if any of these options is set. */
function rejectIfSet(options: Fields): void {
  const name = Object.keys(options).find((key) => options[key] !== undefined);
  if (name !== undefined) {
    throw new UsageError('bad-option', `${flagOf(name)} does not apply with --shards`, { remedy: 'Omit it.' });
  }
}
