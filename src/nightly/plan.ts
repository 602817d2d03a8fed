// Plans the tests of a nightly run. A test is one combination of run options, which is then run
// with many seeds. The user lists tests as matrices, in which an array holds alternatives:
//
//   { workload: ['register', 'append'], nodes: [3, 5] }   // four tests
//
// By default there is one test for each backend, whose runs vary the workload and the scenario.
// Every test is validated here, so that a bad option stops the nightly run before its first run.

import { loadRequest, possibleBackends } from '../api/run.ts';
import { ChaosError, UsageError } from '../base/errors.ts';
import { plural } from '../base/format.ts';
import { flagOf, formatPairs, parseOption, parseOptions } from '../base/options.ts';
import { isRecord } from '../base/value-checks.ts';
import { hasInlineCode } from '../controller/spec/command.ts';
import { resolveInRotation, resolveSpec } from '../controller/spec/resolve.ts';
import { type RunOptions, runOptions, systemOptionsType } from '../controller/spec/run-options.ts';
import type { RunRequest } from '../controller/spec/run-request.ts';
import { expectedLoadMs, type RunSpec } from '../controller/spec/run-spec.ts';
import { formatNemeses } from '../nemesis/spec.ts';
import { canBeSimulated } from '../system/backends.ts';
import { existingNodesOf } from '../system/image.ts';
import { supportedWorkloads } from '../workload/workloads.ts';
import { plannedSituations, swarmSituations } from './coverage.ts';
import { findFirstSeed } from './first-seed.ts';
import type { PastNightly } from './nightly-record.ts';
import type { Matrix } from './options.ts';
import { buildQueue, scenarioSpecs } from './queue.ts';
import { countRecentRuns } from './recent-nightlies.ts';
import type { TestCase } from './scheduler.ts';

/** The inputs that all tests of a nightly run share. */
export interface PlanContext {
  /** Options that apply where a test has none. */
  readonly defaults: RunOptions;
  /** Options that replace those of a test. */
  readonly overrides: RunOptions;
  /** Whether tests can run in containers. */
  readonly hasDocker: boolean;
  /** Called for each test that is left out because this machine lacks something it needs. */
  readonly onUnavailable: (reason: ChaosError) => void;
  /** Earlier nightly runs, oldest first. */
  readonly pastRuns?: readonly PastNightly[];
  /** The nightly run's seed. Absent for a Kubernetes Job, whose pods may choose the seed later. */
  readonly nightlySeed?: number | undefined;
}

interface TestContext extends Pick<PlanContext, 'hasDocker' | 'pastRuns' | 'nightlySeed'> {
  /** The backends of the default tests. Absent if the user has listed the tests. */
  readonly defaultBackends?: readonly Backend[] | undefined;
}

type Backend = TestCase['backend'];

/**
 * The settings by which the report arranges tests. `workload`, `nemesis` and `nodes` are null if
 * they vary between the runs of a test.
 */
type TestLabels = Pick<TestCase, 'backend' | 'system' | 'workload' | 'nemesis' | 'nodes' | 'bug'>;

/** Returns the tests of `matrices`, or the default ones. Throws a UsageError if any is invalid. */
export async function expandTests(
  matrices: readonly Matrix[] | undefined,
  context: PlanContext,
): Promise<readonly TestCase[]> {
  const defaultBackends = matrices === undefined ? await usableBackends(context) : undefined;
  const testMatrices = matrices ?? defaultBackends?.map((backend) => ({ backend })) ?? [];

  // Overrides can make two tests identical, and those then have the same name.
  const testsByName = new Map<string, TestCase>();
  for (const combination of testMatrices.flatMap(expandMatrix)) {
    const options = mergeOptions([context.defaults, combination, context.overrides]);
    const test = await createTestIfAvailable(options, { ...context, defaultBackends });
    if (test !== null) {
      testsByName.set(test.name, test);
    }
  }
  return [...testsByName.values()];
}

async function usableBackends({ defaults, overrides, hasDocker }: PlanContext): Promise<readonly Backend[]> {
  const shared = { ...defaults, ...overrides };
  const { system } = await loadRequest(parseOptions(runOptions, shared));
  const hasSimulator =
    canBeSimulated(system.definition) && shared.backend !== 'docker' && shared.kubernetes === undefined;
  return (['docker', 'sim'] as const).filter((backend) => (backend === 'docker' ? hasDocker : hasSimulator));
}

/** Returns every combination of a matrix's alternatives. */
function expandMatrix(matrix: Matrix): readonly RunOptions[] {
  let combinations: readonly RunOptions[] = [{}];
  for (const [name, setting] of Object.entries(matrix)) {
    const alternatives: readonly unknown[] = Array.isArray(setting) ? setting : [setting];
    if (alternatives.length === 0) {
      const remedy = `Specify at least one value, or omit ${name}.`;
      throw new UsageError('bad-test', `a nightly test has an empty list for ${name}`, { remedy });
    }
    combinations = combinations.flatMap((options) => alternatives.map((value) => ({ ...options, [name]: value })));
  }
  return combinations;
}

/** Later layers win. The system's options (`--option`) are merged one by one, not as a whole. */
function mergeOptions(layers: readonly RunOptions[]): RunOptions {
  const merged = {};
  const systemOptions = {};
  for (const { option = {}, ...others } of layers) {
    Object.assign(merged, others);
    Object.assign(systemOptions, parseOption('--option', systemOptionsType, option));
  }
  return Object.keys(systemOptions).length === 0 ? merged : { ...merged, option: systemOptions };
}

/** Like `createTestCase`, but returns null if a need of the test, such as PostgreSQL, is unmet. */
async function createTestIfAvailable(
  options: RunOptions,
  context: PlanContext & TestContext,
): Promise<TestCase | null> {
  try {
    return await createTestCase(options, context);
  } catch (error) {
    if (error instanceof UsageError || !(error instanceof ChaosError)) {
      throw error;
    }
    context.onUnavailable(error);
    return null;
  }
}

/**
 * Validates the options of a test, names it, and plans its runs. Throws a UsageError if the options
 * are invalid.
 *
 * Unless the seed is fixed, the result's `planned` lists the *situations* that the runs should
 * cover, such as workloads and kinds of faults, so that the report can name those never reached.
 */
export async function createTestCase(
  options: RunOptions,
  { hasDocker, pastRuns = [], nightlySeed, defaultBackends }: TestContext,
): Promise<TestCase> {
  const values = parseOptions(runOptions, options);
  const loaded = await loadRequest(values);
  const { seed } = values;

  // A test that works on both backends runs in Docker, if that is available.
  const backends = possibleBackends(values.backend, (backend) => exampleSpec({ ...loaded, backend }, seed));
  const backend = hasDocker && backends.includes('docker') ? 'docker' : backends[0];
  const request = { ...loaded, backend };

  // Runs execute in other processes, to which functions cannot be sent.
  const example = exampleSpec(request, seed);
  if (hasInlineCode(example)) {
    const remedy = 'Move the definition to a module and pass its path.';
    throw new UsageError('bad-test', 'nightly runs do not support inline definitions', { remedy });
  }

  const mayVary = isSwarm(backend, seed) || defaultBackends !== undefined;
  const workloads = mayVary ? possibleWorkloads(request, example) : [example.workload.name];
  const labels = {
    ...labelTest(request, seed, example),
    workload: workloads.length > 1 ? null : example.workload.name,
  };
  const name = nameTest(labels, options);
  const test = {
    ...labels,
    seed,
    name,
    options: { ...options, backend },
    timeLimitMs: expectedLoadMs(example) + (example.quietTimeMs ?? 0),
    recentRuns: countRecentRuns(pastRuns, name),
    hasExistingNodes: backend === 'docker' && existingNodesOf(request.system.definition) !== null,
  };
  if (seed !== undefined) {
    return test;
  }
  if (backend === 'sim') {
    const planned = swarmSituations(request, example, workloads);
    // A default swarm starts at a seed whose first runs include as many kinds of faults as
    // possible, because a short nightly run could otherwise miss the rare ones.
    const choosesSeed = defaultBackends !== undefined && nightlySeed !== undefined;
    return { ...test, planned, firstSeed: choosesSeed ? findFirstSeed(request, planned, nightlySeed) : undefined };
  }

  // Docker runs cycle through a queue of *variants*, each a workload with a scenario. Of two that
  // add equal coverage, the one that recent nights have run less often comes first.
  const queue = buildQueue(request, workloads, (variant) => countRecentRuns(pastRuns, name, variant));
  const timeLimitMs = Math.min(...queue.map(({ durationMs }) => durationMs));
  return { ...test, queue, timeLimitMs, planned: plannedSituations(scenarioSpecs(request), workloads) };
}

/**
 * Returns the workloads that a test's runs may use: the requested one, or else all that the system
 * supports. Throws a UsageError if a workload conflicts with the other options.
 */
function possibleWorkloads(request: RunRequest, example: RunSpec): readonly string[] {
  // A planted bug determines the workload that exposes it.
  if (request.workload !== undefined || example.bug !== null) {
    return [example.workload.name];
  }
  const workloads = supportedWorkloads(request.system.definition);
  for (const definition of request.backend === 'docker' ? workloads : []) {
    resolveSpec({ ...request, workload: { module: null, definition, options: {} } }, 1);
  }
  return workloads.map(({ name }) => name);
}

/** Whether each run of a test randomizes the options that the user has not set. */
function isSwarm(backend: Backend, fixedSeed: number | undefined): boolean {
  return backend === 'sim' && fixedSeed === undefined;
}

/** Returns the spec of one run of a test. Throws a UsageError if its options are invalid. */
function exampleSpec(request: RunRequest, fixedSeed: number | undefined): RunSpec {
  return isSwarm(request.backend, fixedSeed) ? resolveInRotation(request, 1) : resolveSpec(request, fixedSeed ?? 1);
}

/** Takes from `example` the settings that are the same in all runs of its test. */
function labelTest(request: RunRequest, fixedSeed: number | undefined, example: RunSpec): Omit<TestLabels, 'workload'> {
  const isRandomized = (setting: unknown): boolean =>
    setting === undefined && isSwarm(request.backend, fixedSeed) && !['standard', 'timed'].includes(example.scenario);
  const variesFaults = request.nemeses === undefined && example.bug === null && fixedSeed === undefined;
  return {
    backend: request.backend,
    system: example.system.name,
    nemesis: variesFaults ? null : formatNemeses(request.nemeses ?? example.nemeses),
    nodes: isRandomized(request.nodeCount) ? null : example.nodes.length,
    bug: example.bug,
  };
}

/**
 * Returns a unique name for a test, such as `redis register, 3 nodes, partition,kill, rate 500`.
 */
function nameTest(labels: TestLabels, options: RunOptions): string {
  const { backend, system, workload, nemesis, nodes, bug } = labels;
  // A workload may be given with options, as in `NAME:keys=3`.
  const [workloadOptions = ''] = /:\w+=.*/.exec(String(options.workload)) ?? [];
  const parts = [workload === null ? system : `${system} ${workload}${workloadOptions}`];

  if (nodes !== null) {
    parts.push(plural(nodes, 'node'));
  }
  if (nemesis !== null) {
    parts.push(nemesis === 'none' ? 'no faults' : nemesis);
  }
  if (bug !== null) {
    parts.push(`bug ${bug}`);
  }
  for (const [name, value] of Object.entries(options)) {
    if (!(name in labels) && value !== undefined) {
      parts.push(describeOption(name, value));
    }
  }
  if (backend === 'sim') {
    parts.push('simulated');
  }
  return parts.join(', ');
}

/** For example, `timeLimit` and `10` become `time limit 10`. */
function describeOption(name: string, value: unknown): string {
  const label = flagOf(name).slice('--'.length).replaceAll('-', ' ');
  const setting = isRecord(value) ? formatPairs(value as Record<string, string>).join(' ') : value;
  return `${label} ${setting}`;
}
