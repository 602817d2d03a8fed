import { stringify } from 'yaml';
import { type PreparedJob, reusableManifestOf } from '../runner/nightly/kubernetes/prepare-job.ts';
import { runJob } from '../runner/nightly/kubernetes/run-job.ts';
import type { Context } from '../runner/progress.ts';
import { callAndPrint } from './call-api.ts';
import { jsonOfMany, printNightly } from './print-results.ts';

/**
 * Runs tests as a Kubernetes Job and prints the result. With `dryRun`, only prints its manifest.
 * Resolves to the exit status.
 */
export function executeJob(
  { json, dryRun }: { readonly json: boolean | undefined; readonly dryRun: boolean | undefined },
  prepare: (context: Context) => Promise<PreparedJob>,
): Promise<number> {
  const run = async (context: Context) => runJob(await prepare(context), context);
  if (!dryRun) {
    return callAndPrint(json, run, printNightly, jsonOfMany);
  }
  return callAndPrint(
    json,
    async (context) => ({ status: 0, manifest: reusableManifestOf(await prepare(context)) }),
    // kubectl reads YAML 1.1, in which a namespace such as `no` needs quotes.
    (_, { manifest }) => process.stdout.write(stringify(manifest, { version: '1.1' })),
    ({ manifest }) => manifest,
  );
}
