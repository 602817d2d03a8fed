import type { NightlyResult } from './finalize.ts';
import { prepareNightlyJob } from './kubernetes/prepare-job.ts';
import { runJob } from './kubernetes/run-job.ts';
import { type NightlyOptions, wantsJob } from './options.ts';
import type { NightlyContext } from './progress.ts';
import { runNightly } from './run-nightly.ts';

/** Executes a call of `nightly()`: on this machine, or as a Kubernetes Job. */
export default async function executeNightly(options: NightlyOptions, context: NightlyContext): Promise<NightlyResult> {
  if (wantsJob(options)) {
    return runJob(await prepareNightlyJob(options, context), context);
  }
  return runNightly(options, context);
}
