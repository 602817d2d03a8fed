// Plans the tests of a nightly run. A test is one combination of run options, which is then run
// with many seeds. The user lists tests as matrices, in which an array holds alternatives:
//
//   { workload: ['register', 'append'], nodes: [3, 5] }   // four tests
//
// Every test is validated here, so that a bad option stops the nightly run before its first run.

import { loadRequest, possibleBackends } from '../api/run.ts';
import { ChaosError, UsageError } from '../base/errors.ts';
import { plural } from '../base/format.ts';
import { flagOf, formatPairs, parseOption, parseOptions } from '../base/options.ts';
import { isRecord } from '../base/value-checks.ts';
import { nightlyFaults } from '../controller/scenarios/allowed-faults.ts';
import { hasInlineCode } from '../controller/spec/command.ts';
import {
  type RunRequest,
  resolveSpec,
  resolveSystemOptions,
  systemOverrides,
  turnCountOf,
} from '../controller/spec/resolve.ts';
import { plainOptions, type RunOptions, runOptions, systemOptionsType } from '../controller/spec/run-options.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import { formatNemeses, formatNemesis } from '../nemesis/spec.ts';
import { drawSpec } from '../search/swarm/draw.ts';
import { canBeSimulated } from '../system/definition.ts';
import { supportedWorkloads } from '../workload/workloads.ts';
import type { Matrix } from './options.ts';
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
}

type Backend = TestCase['backend'];

/**
 * The settings by which the report arranges tests. Null stands for one that varies between runs.
 */
type TestLabels = Pick<TestCase, 'backend' | 'system' | 'workload' | 'nemesis' | 'nodes' | 'bug'>;

/** Returns the tests of `matrices`, or the default ones. Throws a UsageError if any is invalid. */
export async function expandTests(
  matrices: readonly Matrix[] | undefined,
  context: PlanContext,
): Promise<readonly TestCase[]> {
  const planned = matrices ?? (await defaultMatrices(context));

  // Overrides can make two tests identical, and those then have the same name.
  const testsByName = new Map<string, TestCase>();
  for (const combination of planned.flatMap(expandMatrix)) {
    const options = mergeOptions([context.defaults, combination, context.overrides]);
    const test = await createTestIfAvailable(options, context);
    if (test !== null) {
      testsByName.set(test.name, test);
    }
  }
  return [...testsByName.values()];
}

/** The tests of a nightly run whose user has listed none. */
async function defaultMatrices({ defaults, overrides, hasDocker }: PlanContext): Promise<readonly Matrix[]> {
  const shared = { ...defaults, ...overrides };
  const request = await loadRequest(parseOptions(runOptions, shared));
  const system = request.system.definition;
  const chosenOptions = systemOverrides({ ...request, backend: 'docker' }).overrides;
  const systemOptions = resolveSystemOptions(request.system, chosenOptions);
  const onKubernetes = shared.kubernetes !== undefined;

  // In Docker: each workload under the default faults, and each fault alone.
  const workloads = request.workload ? [shared.workload] : supportedWorkloads(system).map(({ name }) => name);
  const matrices: Matrix[] = [{ backend: 'docker', workload: workloads }];
  const nodeCount = request.nodeCount ?? system.nodes ?? 5;
  const faults = nightlyFaults({ system, options: systemOptions, onKubernetes, nodeCount });
  if (faults.length > 0) {
    matrices.push({ backend: 'docker', nemesis: faults.map(formatNemesis) });
  }

  // Then a swarm, which varies workloads and faults by itself.
  if (!onKubernetes) {
    matrices.push({ backend: 'sim' });
  }

  const hasSimulator = canBeSimulated(system) && shared.backend !== 'docker';
  return matrices.filter(({ backend }) => (backend === 'docker' ? hasDocker : hasSimulator));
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
export async function createTestIfAvailable(options: RunOptions, context: PlanContext): Promise<TestCase | null> {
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

/** Validates the options of a test, and names it. Throws a UsageError if they are invalid. */
export async function createTestCase(
  options: RunOptions,
  { hasDocker }: Pick<PlanContext, 'hasDocker'>,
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

  const labels = labelTest(request, seed, example);
  return {
    ...labels,
    seed,
    name: nameTest(labels, options),
    options: { ...options, backend },
    timeLimitMs: plannedDurationMs(request, seed),
  };
}

/** Whether each run of a test draws the options that the user has left open. */
function isSwarm(backend: Backend, fixedSeed: number | undefined): boolean {
  return backend === 'sim' && fixedSeed === undefined;
}

/** Whether the seed of each run of a test chooses its scenario, outside a swarm. */
function variesScenario(request: RunRequest, fixedSeed: number | undefined): boolean {
  return turnCountOf(request, 'single') > 1 && fixedSeed === undefined;
}

/** Returns the spec of one run of a test. Throws a UsageError if its options are invalid. */
function exampleSpec(request: RunRequest, fixedSeed: number | undefined): RunSpec {
  return isSwarm(request.backend, fixedSeed) ? drawSpec(request, 0) : resolveSpec(request, fixedSeed ?? 0);
}

/** The duration of one run that the scheduler must allow for. */
function plannedDurationMs(request: RunRequest, fixedSeed: number | undefined): number {
  // The runs of a swarm that are longer than the default are mostly idle, and cost no more.
  if (isSwarm(request.backend, fixedSeed)) {
    return (request.timeLimitMs ?? plainOptions.timeLimitMs.default) + (request.quietTimeMs ?? 0);
  }
  const length = turnCountOf(request, 'single');
  const specs = Array.from({ length }, (_, seed) => resolveSpec(request, fixedSeed ?? seed));
  return Math.max(...specs.map(({ timeLimitMs, quietTimeMs = 0 }) => timeLimitMs + quietTimeMs));
}

/** Takes from `example` the settings that are the same in all runs of its test. */
function labelTest(request: RunRequest, fixedSeed: number | undefined, example: RunSpec): TestLabels {
  const isDrawn = (setting: unknown): boolean => setting === undefined && isSwarm(request.backend, fixedSeed);
  // A planted bug determines the workload that exposes it.
  const variesWorkload = isDrawn(request.workload) && example.bug === null;
  const variesFaults = isDrawn(request.nemeses) || variesScenario(request, fixedSeed);
  return {
    backend: request.backend,
    system: example.system.name,
    workload: variesWorkload ? null : example.workload.name,
    nemesis: variesFaults ? null : formatNemeses(request.nemeses ?? example.nemeses),
    nodes: isDrawn(request.nodeCount) ? null : example.nodes.length,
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
