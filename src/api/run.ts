// `raft-chaos run` and `runChaos`: one run, or many with consecutive seeds (runner/many/seeds.ts).

import { url as debuggerUrl } from 'node:inspector';
import { UsageError } from '../base/errors.ts';
import { optionNames, parseOptions, type ValuesOf, withDefaults } from '../base/options.ts';
import type { Fields } from '../base/value-checks.ts';
import { detectBackend } from '../controller/backend.ts';
import {
  randomSeed,
  requireBackend,
  resolveInRotation,
  resolveSpec,
  scenarioPeriodOf,
} from '../controller/spec/resolve.ts';
import { runOptions } from '../controller/spec/run-options.ts';
import type { RunRequest } from '../controller/spec/run-request.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import { poolSizeOf } from '../runner/many/cluster-pool.ts';
import type { SeedsResult } from '../runner/many/seeds.ts';
import { runSeeds } from '../runner/many/seeds.ts';
import type { ChaosOptions } from '../runner/options.ts';
import { runCommandOptions, seriesOptions } from '../runner/options.ts';
import { type Context, loggerOf } from '../runner/progress.ts';
import type { RunResult } from '../runner/run-result.ts';
import { loadRequest, possibleBackends, runSeed } from '../runner/run-seed.ts';
import { existingNodesOf } from '../system/image.ts';
import { isCloneable } from './call.ts';

export type RunsResult = RunResult | SeedsResult;

type Backend = RunSpec['backend'];
type RunValues = ValuesOf<typeof runCommandOptions>;

/**
 * Throws a UsageError, before anything is started, if the options are invalid. `configured` has the
 * options from the configuration file, which the commands that repeat runs can leave out.
 */
export async function executeRuns(options: ChaosOptions, context: Context, configured?: Fields): Promise<RunsResult> {
  const values = parseOptions(runCommandOptions, options);
  const { seeds: count, shrinkMs, keepCluster, runsDir: runsDirectory } = withDefaults(seriesOptions, values);
  if (keepCluster && values.kubernetes !== undefined) {
    throw new UsageError('bad-option', '--keep cannot be combined with --kubernetes', { remedy: 'Omit --keep.' });
  }

  const loaded = await loadRequest(values);
  const backend = await chooseBackend(loaded, values, count, context);
  const request = { ...loaded, backend };
  const seed = values.seed ?? randomSeed(count > 1 ? scenarioPeriodOf(request) : 1);
  if (request.nodeCount !== undefined && request.nodeCount % 2 === 0) {
    loggerOf(context, 'warning')('an even number of nodes tolerates no more failures than one node fewer');
  }

  if (backend !== 'sim' || count === 1) {
    refuseShrinking(values, count, context);
  }
  const settings = { runsDirectory, keepCluster, configured };
  if (count === 1) {
    if ((values.parallel ?? 1) > 1) {
      throw new UsageError('bad-option', '--parallel requires --seeds above 1', { remedy: 'Omit --parallel.' });
    }
    return runSeed({ request, seed, selectsScenario: false, missing: [] }, settings, context);
  }

  const obstacle = keepCluster ? '--keep' : whatNeedsThisProcess([options, configured]);
  const parallel = poolSizeOf({
    parallel: values.parallel,
    hasExistingNodes: existingNodesOf(request.system.definition) !== null,
    isOnKubernetes: values.kubernetes !== undefined,
    obstacle,
  });
  const names = optionNames(runOptions);
  const ofRun = Object.fromEntries(Object.entries(options).filter(([name]) => names.includes(name)));
  const seeds = { request, options: ofRun, firstSeed: seed, count, shrinkMs };
  return runSeeds({ ...seeds, ...settings, parallel, isInProcess: obstacle !== undefined }, context);
}

function whatNeedsThisProcess(call: object): string | undefined {
  if (debuggerUrl() !== undefined) {
    return 'a debugger';
  }
  return isCloneable(call) ? undefined : 'inline definitions';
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
function refuseShrinking({ shrinkMs = 0, backend }: RunValues, count: number, context: Context): void {
  if (shrinkMs === 0) {
    return;
  }
  const message = '--shrink requires --backend sim and --seeds above 1';
  if (count === 1 || backend === 'docker') {
    const remedy = 'Omit it, and shrink an invalid run with `raft-chaos shrink FOLDER`.';
    throw new UsageError('bad-option', message, { remedy });
  }
  loggerOf(context, 'warning')(message);
}
