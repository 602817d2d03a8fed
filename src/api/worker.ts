import type { NightlyOptions } from '../runner/nightly/options.ts';
import type { ChaosOptions } from '../runner/options.ts';
import type { Context } from '../runner/progress.ts';
import type { CheckOptions } from './check/options.ts';
import { requireExplicitSystem } from './configured-system.ts';
import type { ReplayOptions, ShrinkOptions } from './options.ts';

/** A call of the API as data, which can be sent to another process. */
export type ApiCall =
  | { readonly name: 'run'; readonly options: ChaosOptions }
  | { readonly name: 'nightly'; readonly options: NightlyOptions }
  | { readonly name: 'replay'; readonly path: string; readonly options: ReplayOptions }
  | { readonly name: 'shrink'; readonly path: string; readonly options: ShrinkOptions }
  | { readonly name: 'check'; readonly path: string; readonly options: CheckOptions };

/** Executes a call in this process, and loads only the code that it needs. */
export default async function executeCall(call: ApiCall, context: Context): Promise<unknown> {
  switch (call.name) {
    case 'run':
      await requireExplicitSystem(call.options);
      return (await import('./run.ts')).executeRuns(call.options, context);
    case 'nightly':
      await requireExplicitSystem(call.options);
      return executeNightlyCall(call.options, context);
    case 'replay':
      return (await import('./replay.ts')).replayRun(call.path, call.options, context);
    case 'shrink':
      return (await import('./shrink/shrink.ts')).shrinkPath(call.path, call.options, context);
    case 'check':
      return (await import('./check/check.ts')).checkRunOrFile(call.path, call.options, context);
  }
}

async function executeNightlyCall(options: NightlyOptions, context: Context): Promise<unknown> {
  const { wantsJob } = await import('../runner/nightly/options.ts');
  if (!wantsJob(options)) {
    return (await import('../runner/nightly/run-nightly.ts')).runNightly(options, context);
  }
  const { prepareNightlyJob } = await import('../runner/nightly/kubernetes/prepare-job.ts');
  const { runJob } = await import('../runner/nightly/kubernetes/run-job.ts');
  return runJob(await prepareNightlyJob(options, context), context);
}
