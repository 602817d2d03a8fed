// A series is a number of runs in containers, with consecutive seeds. They execute in the pool of
// clusters, but the caller gets their events as if they had executed in turn.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { asChaosError } from '../base/errors.ts';
import { updateLatest } from '../base/real/latest-run.ts';
import { builtFolder } from '../base/real/package-folder.ts';
import { Subprocess } from '../base/subprocess/subprocess.ts';
import type { Fields } from '../base/value-checks.ts';
import type { MissingFeature } from '../cluster/features.ts';
import { runInPool } from './cluster-pool.ts';
import type { ChaosOptions } from './options.ts';
import type { ApiEvent, Context } from './progress.ts';
import { failedResult } from './reported-run.ts';
import type { RunResult } from './run-result.ts';

interface Series {
  readonly firstSeed: number;
  readonly count: number;
  readonly poolSize: number | null;
  readonly keepGoing: boolean;
  readonly run: (seed: number, context: Context) => Promise<RunResult>;
}

/** Resolves to the results in the order of their seeds. After a failure, no further run starts. */
export async function runSeries(series: Series, { interrupt, emit }: Context): Promise<readonly RunResult[]> {
  const { firstSeed, count, keepGoing } = series;
  const results: RunResult[] = [];
  /** The runs whose events have not all been passed on, oldest first. */
  const pending: { readonly events: ApiEvent[]; result?: RunResult }[] = [];
  let hasFailed = false;

  const flush = (): void => {
    for (const { events, result } of [...pending]) {
      for (const event of events.splice(0)) {
        emit(event);
      }
      if (result === undefined) {
        return;
      }
      pending.shift();
      results.push(result);
      const others = pending.length > 0 ? `, ${pending.length} more started` : '';
      emit({ type: 'log', message: `${results.length} of ${count} runs done${others}` });
    }
  };

  await runInPool(series.poolSize, (emitToPool) => {
    const index = results.length + pending.length;
    if (index === count || hasFailed || (index > 0 && interrupt.requested)) {
      return null;
    }
    const run: (typeof pending)[number] = { events: [] };
    pending.push(run);
    const emitInTurn = (event: ApiEvent): void => {
      emitToPool(event);
      run.events.push(event);
      flush();
    };
    return series.run((firstSeed + index) % 2 ** 32, { interrupt, emit: emitInTurn }).then((result) => {
      // A detached run has left its nodes running (`--keep`) for the user to inspect.
      hasFailed ||= (result.valid === false && !keepGoing) || 'detached' in result;
      run.result = result;
      flush();
    });
  });
  // Other runs have usually started after the failing one, and taken the link.
  const invalid = results.find(({ valid }) => valid === false);
  if (invalid?.kind === 'checked') {
    updateLatest(invalid.folder);
  }
  if (hasFailed && !keepGoing && results.length < count) {
    emit({ type: 'log', message: 'stopped after a failure; --keep-going runs all seeds' });
  }
  return results;
}

/** One run of a series, as data for another process. */
export interface SeedCall {
  readonly name: 'seed';
  readonly options: ChaosOptions;
  readonly configured: Fields | undefined;
  readonly seed: number;
  readonly missing: MissingFeature[];
}

/**
 * Gives a run a process of its own, because checking one history would stall the clients of the
 * other runs. Adds the features that the run found missing to those of the call.
 */
export async function runInSubprocess(call: SeedCall, context: Context): Promise<RunResult> {
  // A Windows console sends Ctrl-C to all its processes, which would end the run at once.
  const subprocess = new Subprocess({ detached: process.platform === 'win32' });
  try {
    const worker = pathToFileURL(join(builtFolder, 'api/worker.js'));
    const [result, found] = await subprocess.call<[RunResult, MissingFeature[]], ApiEvent>(worker, call, context);
    call.missing.push(...found.filter(({ feature }) => call.missing.every((known) => known.feature !== feature)));
    return result;
  } catch (thrown) {
    const result = failedResult(asChaosError(thrown, 'run'), call.seed);
    context.emit({ type: 'run', result });
    return result;
  } finally {
    await subprocess.end();
  }
}
