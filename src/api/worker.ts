import type { ApiCall } from './call.ts';
import type { Context } from './progress.ts';

/** Executes a call in this process. */
export default async function executeCall(call: ApiCall, context: Context): Promise<unknown> {
  switch (call.name) {
    case 'run':
    case 'batch':
      // Discard the traces of valid runs, because a large batch would fill the disk with them.
      return (await import('./run.ts')).executeRuns(call.options, context, { discardTraces: call.name === 'batch' });
    case 'replay':
      return (await import('./replay.ts')).replayRun(call.path, call.options, context);
    case 'shrink':
      return (await import('./shrink/shrink.ts')).shrinkPath(call.path, call.options, context);
    case 'check':
      return (await import('./check/check.ts')).checkRunOrFile(call.path, call.options, context);
    case 'nightly':
      if ((await import('./options.ts')).wantsJob(call.options)) {
        const job = await (await import('../nightly/kubernetes/prepare-job.ts')).prepareNightlyJob(
          call.options,
          context,
        );
        return (await import('../nightly/kubernetes/run-job.ts')).runJob(job, context);
      }
      return (await import('../nightly/run-nightly.ts')).runNightly(call.options, context);
  }
}
