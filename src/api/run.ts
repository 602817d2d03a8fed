import { UsageError } from '../base/errors.ts';
import { parseOptions, type ValuesOf, withDefaults } from '../base/options.ts';
import { detectBackend } from '../controller/backend.ts';
import { describeProfile, profileCount } from '../controller/spec/profiles.ts';
import { type RunRequest, randomSeed, requireBackend, resolveSpec } from '../controller/spec/resolve.ts';
import type { runOptions } from '../controller/spec/run-options.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import { definitionsOf, loadCode } from '../controller/spec/user-module.ts';
import { withPool } from '../search/pool.ts';
import { drawSpec } from '../search/swarm/draw.ts';
import { type ChaosOptions, runCommandOptions, seriesOptions } from './options.ts';
import { type Context, loggerOf } from './progress.ts';
import { type ReportedRunRequest, runAndReport } from './reported-run.ts';
import type { RunResult } from './run-result.ts';
import { mergeStatuses } from './status.ts';
import { runSwarm, type SwarmResult } from './swarm.ts';

/** The results of runs that were executed one after another. */
export interface SeriesResult {
  readonly status: number;
  readonly runs: readonly RunResult[];
}

export type RunsResult = RunResult | SeriesResult | SwarmResult;

type Caller = Pick<ReportedRunRequest, 'discardTraces' | 'configured'>;

/**
 * Executes one run, a series in Docker, or a swarm. Throws a UsageError, before anything is
 * started, if the options are invalid.
 */
export async function executeRuns(options: ChaosOptions, context: Context, caller: Caller = {}): Promise<RunsResult> {
  const values = parseOptions(runCommandOptions, options);
  const { seeds, keepGoing, shrinkMs, keepCluster, runsDir: runsDirectory } = withDefaults(seriesOptions, values);
  const { seed: firstSeed = randomSeed(), backend: choice } = values;
  if (keepCluster && values.kubernetes !== undefined) {
    throw new UsageError('bad-option', '--keep cannot be combined with --kubernetes', { remedy: 'Omit --keep.' });
  }
  const loaded = await loadRequest(values);
  const backends = possibleBackends(choice, (backend) => {
    requireBackend(backend, loaded.system.definition, seriesOptions, values);
    (backend === 'sim' && seeds > 1 ? drawSpec : resolveSpec)({ ...loaded, backend }, firstSeed);
  });
  const prefersSwarm = choice === undefined && seeds > 1 && backends.includes('sim');
  const [first] = backends;
  const backend = prefersSwarm ? 'sim' : backends.length > 1 ? await detectBackend(loggerOf(context)) : first;
  const request = { ...loaded, backend };
  const warn = loggerOf(context, 'warning');
  if ((request.nodeCount ?? 5) % 2 === 0) {
    warn('an even number of nodes tolerates no more failures than one node fewer');
  }
  if (backend === 'sim' && seeds > 1) {
    const swarm = { request, firstSeed, count: seeds, keepGoing, shrinkMs, runsDirectory };
    return withPool(request, (pool) => runSwarm({ ...swarm, pool, configured: caller.configured }, context));
  }
  if (values.shrinkMs !== undefined && shrinkMs > 0) {
    const message = '--shrink requires --backend sim and --seeds above 1';
    const remedy = 'Omit it, and shrink an invalid run with `raft-chaos shrink FOLDER`.';
    if (seeds === 1 || choice === 'docker') {
      throw new UsageError('bad-option', message, { remedy });
    }
    warn(message);
  }
  const log = loggerOf(context);
  const runs: RunResult[] = [];
  do {
    const spec = resolveSpec(request, (firstSeed + runs.length) % 2 ** 32);
    // In a series, this line would come before the verdict of the previous run. Each verdict names
    // its profile.
    if (seeds === 1 && spec.profile !== undefined) {
      log(`profile ${describeProfile(spec.profile)}. --seeds ${profileCount} runs all profiles`);
    }
    const run = { options: spec, ...definitionsOf(request), runsDirectory, keepCluster, ...caller };
    const { result } = await runAndReport(run, context);
    if (seeds === 1) {
      return result;
    }
    runs.push(result);
    // The user wants to inspect the nodes that were left running.
    if ('detached' in result) {
      break;
    }
    log(`${runs.length} of ${seeds} runs done`);
  } while (runs.length < seeds && !context.interrupt.requested);
  return { status: mergeStatuses(runs.map(({ status }) => status)), runs };
}

/**
 * Builds a run request from parsed options, loading the system, workload and nemesis modules that
 * they refer to.
 */
export async function loadRequest(values: ValuesOf<typeof runOptions>): Promise<Omit<RunRequest, 'backend'>> {
  const { system: _system, workload: _workload, nemeses: _nemeses, ...others } = values;
  return { ...others, ...(await loadCode(values)) };
}

type Backend = RunSpec['backend'];

/**
 * Returns the backends that match `choice` and pass `validate`. If there are none, throws the most
 * helpful validation error.
 */
export function possibleBackends(
  choice: Backend | 'auto' = 'auto',
  validate: (backend: Backend) => void,
): readonly [Backend, ...Backend[]] {
  const errors: UsageError[] = [];
  const [first, ...others] = (choice === 'auto' ? (['sim', 'docker'] as const) : [choice]).filter((backend) => {
    try {
      validate(backend);
      return true;
    } catch (error) {
      if (!(error instanceof UsageError)) {
        throw error;
      }
      errors.push(error);
      return false;
    }
  });
  if (first !== undefined) {
    return [first, ...others];
  }
  throw errors.find(({ code }) => code !== 'wrong-backend') ?? errors[0];
}
