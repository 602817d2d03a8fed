// Plans the tests of a nightly run. A test is one combination of run options, which is then run
// with many seeds. The user lists tests as matrices, in which an array holds alternatives:
//
//   { workload: ['register', 'append'], nodes: [3, 5] }   // four tests
//
// By default there is one test for each backend, whose runs vary the workload and the scenario.
// Every test is validated here, so that a bad option stops the nightly run before its first run.

import { ChaosError, UsageError } from '../../base/errors.ts';
import { parseOption, parseOptions } from '../../base/options.ts';
import { hasInlineCode } from '../../controller/spec/command.ts';
import { resolveInRotation, resolveSpec } from '../../controller/spec/resolve.ts';
import { type RunOptions, runOptions, systemOptionsType } from '../../controller/spec/run-options.ts';
import type { RunRequest } from '../../controller/spec/run-request.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { canBeSimulated } from '../../system/backends.ts';
import { existingNodesOf } from '../../system/image.ts';
import { requirePrograms } from '../../system/shipped.ts';
import { countRecentRuns } from '../many/recent-nightlies.ts';
import type { PastNightly } from '../many/summary.ts';
import type { TestCase } from '../many/test-case.ts';
import { describeTest } from '../many/test-case.ts';
import { loadRequest, possibleBackends } from '../run-seed.ts';
import { findFirstSeed } from './first-seed.ts';
import type { Matrix } from './options.ts';
import { buildQueue } from './queue.ts';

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
  requirePrograms(example.system, request.system.definition);

  const described = describeTest(request, example, {
    options,
    fixedSeed: seed,
    variesWorkload: defaultBackends !== undefined,
  });
  const { name, planned = [] } = described;
  const test = {
    ...described,
    options: { ...options, backend },
    recentRuns: countRecentRuns(pastRuns, name),
    hasExistingNodes: backend === 'docker' && existingNodesOf(request.system.definition) !== null,
  };
  if (seed !== undefined) {
    return { ...test, seed };
  }
  if (backend === 'sim') {
    // A default swarm starts at a seed whose first runs include as many kinds of faults as
    // possible, because a short nightly run could otherwise miss the rare ones.
    const choosesSeed = defaultBackends !== undefined && nightlySeed !== undefined;
    return { ...test, firstSeed: choosesSeed ? findFirstSeed(request, planned, nightlySeed) : undefined };
  }

  // Docker runs cycle through a queue of *variants*, each a workload with a scenario. Of two that
  // add equal coverage, the one that recent nights have run less often comes first.
  const workloads = planned.filter(({ kind }) => kind === 'workload').map((workload) => workload.name);
  const queue = buildQueue(request, workloads, (variant) => countRecentRuns(pastRuns, name, variant));
  const timeLimitMs = Math.min(...queue.map(({ durationMs }) => durationMs));
  return { ...test, queue, timeLimitMs };
}

/** Returns the spec of one run of a test. Throws a UsageError if its options are invalid. */
function exampleSpec(request: RunRequest, fixedSeed: number | undefined): RunSpec {
  return request.backend === 'sim' && fixedSeed === undefined
    ? resolveInRotation(request, 1)
    : resolveSpec(request, fixedSeed ?? 1);
}
