// The public function `nightly()`. Like those of src/api, it loads the harness only when called.
// run-nightly.ts describes the steps of a nightly run.

import { type CallControls, callWorker, captureCallerStack } from '../api/call.ts';
import type { NightlyResult } from './finalize.ts';
import type { NightlyOptions } from './options.ts';
import type { ProgressEvent } from './progress.ts';

/** The options that every function of the API takes: `signal` and `onProgress`. */
export type CallOptions = CallControls<ProgressEvent>;

/**
 * Runs tests until the time budget ends and groups their failures, like `raft-chaos nightly`. A
 * custom system or workload must be given as the path of its module, not as an object.
 */
export async function nightly({
  signal,
  onProgress,
  ...options
}: NightlyOptions & CallOptions = {}): Promise<NightlyResult> {
  const result = await callWorker({
    signal,
    onProgress,
    task: options,
    workerUrl: new URL('./worker.js', import.meta.url),
    importWorker: () => import('./worker.ts'),
    usesEnvironment: true,
    stopsGracefully: true,
    callerStack: captureCallerStack(nightly),
  });
  return result as NightlyResult;
}
