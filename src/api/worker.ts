import type { CheckOptions } from './check/options.ts';
import type { ChaosOptions, ReplayOptions, ShrinkOptions } from './options.ts';
import type { Context } from './progress.ts';
import type { SeedCall } from './series.ts';

/** A call of the API as data, which can be sent to another process. */
export type ApiCall =
  | SeedCall
  | { readonly name: 'run' | 'batch'; readonly options: ChaosOptions }
  | { readonly name: 'replay'; readonly path: string; readonly options: ReplayOptions }
  | { readonly name: 'shrink'; readonly path: string; readonly options: ShrinkOptions; readonly signature?: string }
  | { readonly name: 'check'; readonly path: string; readonly options: CheckOptions };

/** Executes a call in this process, and loads only the code that it needs. */
export default async function executeCall(call: ApiCall, context: Context): Promise<unknown> {
  switch (call.name) {
    case 'run':
      return (await import('./run.ts')).executeRuns(call.options, context);
    case 'seed':
      return [await (await import('./run.ts')).executeSeed(call, context), call.missing];
    case 'batch':
      // A batch is a group of runs within a nightly run. There are so many that the traces of valid
      // runs would fill the disk, so those are discarded.
      return (await import('./run.ts')).executeRuns(call.options, context, { discardTraces: true, runsAllSeeds: true });
    case 'replay':
      return (await import('./replay.ts')).replayRun(call.path, call.options, context);
    case 'shrink':
      return (await import('./shrink/shrink.ts')).shrinkPath(call.path, call.options, context, call.signature);
    case 'check':
      return (await import('./check/check.ts')).checkRunOrFile(call.path, call.options, context);
  }
}
