// `raft-chaos run` and `runChaos`. One seed gives a single run. In Docker, several seeds give a
// *series*, whose runs are all stored (series.ts). In the simulator, they give a swarm
// (swarm.ts).

import { url as debuggerUrl } from 'node:inspector';
import { type ChaosError, UsageError } from '../base/errors.ts';
import { formatList } from '../base/format.ts';
import { parseOptions, type ValuesOf, withDefaults } from '../base/options.ts';
import { type MissingFeature, missingFeatureOf } from '../cluster/features.ts';
import { detectBackend } from '../controller/backend.ts';
import { unusedNemesisWarnings } from '../controller/check/coverage.ts';
import { describeScenario } from '../controller/scenarios/table.ts';
import {
  randomSeed,
  requireBackend,
  resolveInRotation,
  resolveSpec,
  scenarioPeriodOf,
} from '../controller/spec/resolve.ts';
import type { runOptions } from '../controller/spec/run-options.ts';
import type { RunRequest } from '../controller/spec/run-request.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import { definitionsOf, loadCode } from '../controller/spec/user-module.ts';
import { withPool } from '../search/pool.ts';
import { existingNodesOf } from '../system/image.ts';
import { isCloneable } from './call.ts';
import { poolSizeOf } from './cluster-pool.ts';
import { type ChaosOptions, runCommandOptions, seriesOptions } from './options.ts';
import { type Context, loggerOf } from './progress.ts';
import { type ReportedRunRequest, runAndReport } from './reported-run.ts';
import type { RunResult } from './run-result.ts';
import { runInSubprocess, runSeries, type SeedCall } from './series.ts';
import { mergeStatuses } from './status.ts';
import { runSwarm, type SwarmResult } from './swarm.ts';

/** The results of runs in containers, in the order of their seeds. */
export interface SeriesResult {
  readonly kind: 'series';
  /** The exit status for all runs together. */
  readonly status: number;
  readonly runs: readonly RunResult[];
}

/** What a series has in common with a replay, and with a swarm's stored runs. */
export type RunSeries = Omit<SeriesResult, 'kind'>;

export type RunsResult = RunResult | SeriesResult | SwarmResult;

/** Settings that the command line or a nightly run adds to the user's options. */
type Caller = Pick<ReportedRunRequest, 'discardTraces' | 'configured'> & { readonly runsAllSeeds?: true };
type Backend = RunSpec['backend'];
type RunValues = ValuesOf<typeof runCommandOptions>;

/** `count` consecutive seeds. */
interface SeedRange {
  readonly firstSeed: number;
  readonly count: number;
}

/**
 * Executes one run, a series in Docker, or a swarm. Throws a UsageError, before anything is
 * started, if the options are invalid.
 */
export async function executeRuns(options: ChaosOptions, context: Context, caller: Caller = {}): Promise<RunsResult> {
  const values = parseOptions(runCommandOptions, options);
  const { seeds: count, shrinkMs, keepCluster, runsDir: runsDirectory } = withDefaults(seriesOptions, values);
  if (keepCluster && values.kubernetes !== undefined) {
    throw new UsageError('bad-option', '--keep cannot be combined with --kubernetes', { remedy: 'Omit --keep.' });
  }

  const loaded = await loadRequest(values);
  const backend = await chooseBackend(loaded, values, count, context);
  const request = { ...loaded, backend };
  // A nightly run's batches are parts of a long series, even if they have one seed.
  const isSeries = count > 1 || (caller.runsAllSeeds === true && values.seeds !== undefined);
  const seeds = { firstSeed: values.seed ?? randomSeed(isSeries ? scenarioPeriodOf(request) : 1), count };
  if (request.nodeCount !== undefined && request.nodeCount % 2 === 0) {
    loggerOf(context, 'warning')('an even number of nodes tolerates no more failures than one node fewer');
  }

  const keepGoing = caller.runsAllSeeds ?? values.keepGoing === true;
  if (isSwarm(request.backend, count)) {
    const swarm = { request, ...seeds, keepGoing, shrinkMs, runsDirectory, configured: caller.configured };
    return withPool(request, (pool) => runSwarm({ ...swarm, pool }, context));
  }

  refuseShrinking(values, seeds, context);
  const settings = { runsDirectory, keepCluster, ...caller };
  if (count === 1) {
    if ((values.parallel ?? 1) > 1) {
      throw new UsageError('bad-option', '--parallel requires --seeds above 1', { remedy: 'Omit --parallel.' });
    }
    return runSeed({ request, seed: seeds.firstSeed, isSeries, missing: [] }, settings, context);
  }

  const missing: MissingFeature[] = [];
  const call = { name: 'seed', options, configured: caller.configured, missing } as const;
  const poolSize = poolSizeOf({
    parallel: values.parallel,
    hasExistingNodes: existingNodesOf(request.system.definition) !== null,
    isOnKubernetes: values.kubernetes !== undefined,
    obstacle: keepCluster ? '--keep' : whatNeedsThisProcess(call),
  });
  const run = (seed: number, own: Context): Promise<RunResult> =>
    poolSize === 1
      ? runSeed({ request, seed, isSeries, missing }, settings, own)
      : runInSubprocess({ ...call, seed }, own);
  const runs = await runSeries({ ...seeds, poolSize, keepGoing, run }, context);
  return { kind: 'series', status: mergeStatuses(runs.map(({ status }) => status)), runs };
}

function whatNeedsThisProcess(call: object): string | undefined {
  if (debuggerUrl() !== undefined) {
    return 'a debugger';
  }
  return isCloneable(call) ? undefined : 'inline definitions';
}

/** Executes one run of a series that another process has validated. */
export async function executeSeed(
  { options, configured, seed, missing }: SeedCall,
  context: Context,
): Promise<RunResult> {
  const values = parseOptions(runCommandOptions, options);
  const { runsDir: runsDirectory } = withDefaults(seriesOptions, values);
  const request = { ...(await loadRequest(values)), backend: 'docker' } as const;
  return runSeed({ request, seed, isSeries: true, missing }, { runsDirectory, configured }, context);
}

interface SeedPlan {
  readonly request: RunRequest;
  readonly seed: number;
  /** Whether the seed selects the scenario. */
  readonly isSeries: boolean;
  /**
   * The features for fault injection that this machine turns out to lack. The runs of a series
   * share the list, so that later ones need no failed start.
   */
  readonly missing: MissingFeature[];
}

async function runSeed(
  plan: SeedPlan,
  settings: Caller & Pick<ReportedRunRequest, 'runsDirectory' | 'keepCluster'>,
  context: Context,
): Promise<RunResult> {
  const options = specOf(plan, plan.missing);
  announceScenario(options, context);
  const replan = (error: ChaosError) => planWithout(error, plan, context);
  const scenarioPeriod = scenarioPeriodOf(plan.request);
  const request = { options, replan, scenarioPeriod, ...definitionsOf(plan.request), ...settings };
  return (await runAndReport(request, context)).result;
}

function specOf({ request, seed, isSeries }: SeedPlan, missing: readonly MissingFeature[]): RunSpec {
  return (isSeries ? resolveInRotation : resolveSpec)(request, seed, missing);
}

function announceScenario(spec: RunSpec, context: Context): void {
  const used = [...new Set(spec.nemeses.map(({ name }) => name))];
  loggerOf(context)(`scenario ${describeScenario(spec.scenario)} · nemeses: ${used.join(', ') || 'none'}`);
  for (const warning of unusedNemesisWarnings(spec)) {
    loggerOf(context, 'warning')(warning);
  }
}

/**
 * Handles a cluster that did not start because this machine lacks a feature that some faults need.
 * If the user did not ask for those faults, adds the feature to `missing` and returns a spec
 * without them. Otherwise returns null, and the caller reports the error.
 */
function planWithout(error: ChaosError, plan: SeedPlan, context: Context): RunSpec | null {
  const { missing } = plan;
  const found = missingFeatureOf(error);
  if (found === null || missing.some(({ feature }) => feature === found.feature) || context.interrupt.requested) {
    return null;
  }
  const spec = specOf(plan, [...missing, found]);
  const leftOut = spec.unavailableFaults?.find(({ feature }) => feature === found.feature);
  const isReplaced = spec.scenario !== specOf(plan, missing).scenario;
  if (leftOut === undefined && !isReplaced) {
    return null;
  }

  missing.push(found);
  const log = loggerOf(context);
  const change = leftOut === undefined ? 'with another scenario' : `without ${formatList(leftOut.faults)}`;
  log(`starting again ${change}: ${found.reason}`);
  if (error.remedy !== undefined) {
    // Omit a multi-line remedy: it contains commands, which line wrapping would break.
    log(`  ${error.remedy.includes('\n') ? 'For instructions, name such a fault with --nemesis.' : error.remedy}`);
  }
  if (isReplaced) {
    announceScenario(spec, context);
  }
  return spec;
}

function isSwarm(backend: Backend, count: number): boolean {
  return backend === 'sim' && count > 1;
}

async function chooseBackend(
  loaded: Omit<RunRequest, 'backend'>,
  values: RunValues,
  count: number,
  context: Context,
): Promise<Backend> {
  // A backend is possible if the spec of the first run can be created for it.
  const backends = possibleBackends(values.backend, (backend) => {
    requireBackend(backend, loaded.system.definition, seriesOptions, values);
    const createSpec = count > 1 ? resolveInRotation : resolveSpec;
    createSpec({ ...loaded, backend }, values.seed ?? 1);
  });
  if (backends.length === 1) {
    return backends[0];
  }

  // Both backends are possible. `runChaos` with several seeds and no backend uses the simulator.
  // Otherwise the choice depends on whether Docker is available. That includes the command line,
  // whose default backend is `auto`.
  const prefersSwarm = values.backend === undefined && count > 1;
  return prefersSwarm ? 'sim' : detectBackend(loggerOf(context));
}

/**
 * Rejects `--shrink` for runs that are not a swarm. It only warns if there are several seeds and
 * Docker was chosen automatically, because the same options start a swarm on a machine without
 * Docker.
 */
function refuseShrinking({ shrinkMs = 0, backend }: RunValues, seeds: SeedRange, context: Context): void {
  if (shrinkMs === 0) {
    return;
  }
  const message = '--shrink requires --backend sim and --seeds above 1';
  if (seeds.count === 1 || backend === 'docker') {
    const remedy = 'Omit it, and shrink an invalid run with `raft-chaos shrink FOLDER`.';
    throw new UsageError('bad-option', message, { remedy });
  }
  loggerOf(context, 'warning')(message);
}

/**
 * Builds a run request from parsed options, loading the system, workload and nemesis modules that
 * they refer to.
 */
export async function loadRequest(values: ValuesOf<typeof runOptions>): Promise<Omit<RunRequest, 'backend'>> {
  const { system: _system, workload: _workload, nemeses: _nemeses, ...others } = values;
  return { ...others, ...(await loadCode(values)) };
}

/**
 * Returns the backends that match `choice` and pass `validate`. If there are none, throws the most
 * helpful validation error.
 */
export function possibleBackends(
  choice: Backend | 'auto' = 'auto',
  validate: (backend: Backend) => void,
): readonly [Backend, ...Backend[]] {
  const errors: UsageError[] = [];
  const candidates: readonly Backend[] = choice === 'auto' ? ['sim', 'docker'] : [choice];
  const [first, ...others] = candidates.filter((backend) => {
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
