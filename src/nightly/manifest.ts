// Creates the manifest of a new nightly run: its seed, budget and tests. A resumed nightly run and
// the pods of a Kubernetes Job take these from the manifest, and do not plan again.
//
// A *test* is a set of run options, which is usually run with many seeds. A *retest* repeats one
// seed that failed on an earlier night, once for all failures of that run. `obstacles` are
// sentences that explain why planned tests cannot run.

import { availableParallelism, totalmem } from 'node:os';
import { type Context, loggerOf } from '../api/progress.ts';
import { requireNamedCode } from '../api/stored-code.ts';
import { ChaosError, UsageError } from '../base/errors.ts';
import { shellQuote } from '../base/escape.ts';
import { plural } from '../base/format.ts';
import { argsOf, optionNames, parseOptions } from '../base/options.ts';
import { findEngineProblem } from '../controller/backend.ts';
import { type RunOptions, runOptions } from '../controller/spec/run-options.ts';
import { loadSystem } from '../controller/spec/user-module.ts';
import { versions } from '../controller/versions.ts';
import { canBeSimulated, canRunInDocker } from '../system/backends.ts';
import { isKubernetesPods } from '../system/image.ts';
import { usableMs } from './execute.ts';
import { failsJob, furtherSeedsName, retestName } from './failures.ts';
import type { NightlyManifest } from './folder.ts';
import { currentCommit } from './git.ts';
import { keyOf, readLedger } from './ledger.ts';
import type { LedgerEntry } from './nightly-record.ts';
import { type NightlyOptions, type NightlyValues, nightlyOptions } from './options.ts';
import { createTestCase, expandTests, type PlanContext } from './plan.ts';
import { countRecentRuns } from './recent-nightlies.ts';
import { retestOptions } from './retest-options.ts';
import { estimateDurationMs, systemOf, type TestCase } from './scheduler.ts';

interface ManifestRequest {
  /** The options that the user gave. They override those of the tests. */
  readonly options: NightlyOptions;
  /** The options from the configuration file. They apply where a test has none. */
  readonly defaults: NightlyOptions;
  /** `defaults` and `options`, merged and parsed. */
  readonly values: NightlyValues;
}

/** Validates the options of a nightly run, and lists its tests. */
export async function createManifest(request: ManifestRequest, context: Context): Promise<NightlyManifest> {
  const { options, defaults, values } = request;
  const start = describeStart();
  // The default seed is today's date, so the machines of one nightly run get the same seed without
  // coordinating.
  const seed = values.seed ?? Number(start.startedAt.slice(0, 10).replaceAll('-', ''));

  const notRetried: string[] = [];
  const { tests, obstacles } = await planTests(request, seed, (warning) => notRetried.push(warning));
  if (tests.length > 0 || isJob(values)) {
    requireRunnableTest(tests, values);
  }
  // Report tests that are longer than the whole budget, because they would never run. A test that
  // merely gets no turn tonight goes first in the next nightly run.
  const tooLong = tests.filter((test) => !test.failure && estimateDurationMs({ test }) > values.budgetMs);
  if (tooLong.length > 0) {
    obstacles.push(`The budget is too short for ${plural(tooLong.length, 'test')} in containers.`);
  }
  for (const warning of [...obstacles, ...notRetried]) {
    loggerOf(context, 'warning')(warning);
  }
  if (readLedger(values.nightlyDir).nights.length === 0) {
    notRetried.push(
      'no record of earlier nightly runs (ledger.json) was found; if there were any, their failures were not retested',
    );
  }

  const args = argsOf(nightlyOptions, parseOptions(nightlyOptions, options));
  return {
    ...start,
    commit: currentCommit(),
    command: ['raft-chaos nightly', ...args.map(shellQuote)].join(' '),
    seed,
    runsPerTest: values.seeds ?? null,
    missingShards: [],
    shard: values.shard,
    budgetMs: values.budgetMs,
    tests,
    obstacles,
    notRetried,
    options: { ...defaults, ...options },
  };
}

/** Lists the tests that can run here, and the reasons why others cannot. */
async function planTests(request: ManifestRequest, seed: number, warn: (message: string) => void) {
  const { options, defaults, values } = request;
  const obstacles = new Set<string>();
  const ledger = readLedger(values.nightlyDir, (sentence) => obstacles.add(sentence));
  const plan: PlanContext = {
    defaults: pickRunOptions(defaults, values),
    overrides: pickRunOptions(options, values),
    nightlySeed: isJob(values) ? undefined : seed,
    pastRuns: ledger.nights,
    hasDocker: await wantsContainers(values),
    onUnavailable: ({ message }) => obstacles.add(`Some tests cannot run: ${message}.`),
  };
  const wanted = [...(await expandTests(values.tests, plan))];
  // Fixed failures go last, so that a retest that they share with an open one is no regression
  // test.
  for (const entry of ledger.failures.toSorted((a, b) => Number(a.state === 'fixed') - Number(b.state === 'fixed'))) {
    try {
      const planned = wanted.filter((test) => test.failure === undefined && systemOf(test) === entry.system);
      const tests = await testsOfFailure(entry, planned, request, plan);
      wanted.push(...tests.filter(({ name }) => !wanted.some((test) => test.name === name)));
    } catch (error) {
      if (!(error instanceof ChaosError)) {
        throw error;
      }
      // A known failure fails the CI job until it is fixed, or until the user accepts its signature
      // (the ID that identifies it across runs).
      const remedy = failsJob(entry) ? '. If that is intended, accept its signature' : '';
      warn(`"${keyOf(entry)}" cannot be retested: ${error.message}${remedy}`);
    }
  }

  const wantsEngine = wanted.some((test) => needsEngine(test, values));
  const problem = wantsEngine ? await engineProblemOf(values) : null;
  if (problem === null) {
    return { tests: wanted, obstacles: [...obstacles] };
  }

  // Docker is unavailable, so simulate what can be simulated. The nightly run can no longer be
  // valid, but it may still find a failure.
  const substitutes = await expandTests(values.tests, { ...plan, hasDocker: false });
  const possible = [...wanted, ...substitutes].filter((test) => !needsEngine(test, values));
  const tests = [...new Map(possible.map((test) => [test.name, test])).values()];
  const remedy = tests.length > 0 ? 'To only simulate, use --backend sim.' : 'Run `raft-chaos doctor`.';
  return { tests, obstacles: [`The tests in Docker cannot run: ${problem}. ${remedy}`, ...obstacles] };
}

/** Whether a test needs a Docker engine. A test whose nodes run on Kubernetes does not. */
function needsEngine({ backend, options }: TestCase, values: NightlyValues): boolean {
  return backend === 'docker' && (options.kubernetes === undefined || isJob(values));
}

async function engineProblemOf(values: NightlyValues): Promise<string | null> {
  return isJob(values) ? 'the pods of a Job have no Docker engine' : findEngineProblem();
}

/** Whether the runs are spread over the pods of a Kubernetes Job, which can only simulate. */
function isJob({ shards }: NightlyValues): boolean {
  return shards !== undefined;
}

/** Whether the plan should include tests in containers, assuming that they are available. */
async function wantsContainers(values: NightlyValues): Promise<boolean> {
  const { definition: system } = await loadSystem(values.system);
  if (!canBeSimulated(system)) {
    return true;
  }
  if (isJob(values)) {
    return false;
  }
  if (values.kubernetes !== undefined) {
    return true;
  }
  return canRunInDocker(system) && !isKubernetesPods(system.image) && values.backend !== 'sim';
}

function requireRunnableTest(tests: readonly TestCase[], values: NightlyValues): void {
  // Only retests have a fixed seed, so any other simulated test is a swarm.
  const hasSwarm = tests.some(({ backend, seed }) => backend === 'sim' && seed === undefined);
  if (isJob(values) && !hasSwarm) {
    const remedy = 'Omit --shards, or use --backend sim with a system that can be simulated.';
    throw new UsageError('bad-option', '--shards requires a simulated test', { remedy });
  }

  const minMs = Math.min(...tests.map((test) => estimateDurationMs({ test })));
  if (usableMs(values.budgetMs) < minMs) {
    throw new UsageError('bad-option', `--budget ${values.budgetMs / 1000} is too short for a single run`, {
      remedy: `The shortest test needs over ${Math.ceil(minMs / 1000)} s. Raise the budget, or in containers lower --time-limit.`,
    });
  }
}

/** When and where a nightly run starts. */
export function describeStart(): Pick<NightlyManifest, 'id' | 'startedAt' | 'versions' | 'machines'> {
  const startedAt = new Date().toISOString();
  const machines = [`${availableParallelism()} cores, ${Math.round(totalmem() / 2 ** 30)} GB`];
  return { id: startedAt.replaceAll(/[-:]/g, ''), startedAt, versions: versions(), machines };
}

/**
 * Returns the run options that all tests share. They exclude `seed`, because each run gets its own.
 * For a Job they also exclude `kubernetes`, which then says where the Job runs.
 */
function pickRunOptions(options: NightlyOptions, values: NightlyValues): RunOptions {
  const excluded = isJob(values) ? ['seed', 'kubernetes'] : ['seed'];
  const names = optionNames(runOptions).filter((name) => !excluded.includes(name));
  return Object.fromEntries(
    Object.entries(options).filter(([name, value]) => names.includes(name) && value !== undefined),
  );
}

/**
 * Returns the retests of a known failure. If more runs must pass before it counts as fixed, adds a
 * test that runs the same options with new seeds. The argument `planned` holds tonight's regular
 * tests of the same system.
 */
async function testsOfFailure(
  entry: LedgerEntry,
  planned: readonly TestCase[],
  { options, defaults, values }: ManifestRequest,
  plan: PlanContext,
): Promise<readonly TestCase[]> {
  const create = async (name: string, stored: RunOptions): Promise<TestCase> => {
    // Do not load a module just because the ledger names it. The user's options must name it too.
    requireNamedCode(stored, [options, defaults, ...(values.tests ?? [])], 'the ledger');
    const current = await retestOptions(stored, entry.configured, planned);
    const test = await createTestCase(current.options, plan);
    if (test.backend === 'docker' && (values.backend === 'sim' || isJob(values))) {
      throw new UsageError('bad-option', 'it requires --backend docker');
    }
    return {
      ...test,
      name,
      failure: keyOf(entry),
      configured: current.configured,
      // A retest has no coverage targets.
      planned: [],
      recentRuns: countRecentRuns(plan.pastRuns ?? [], name),
    };
  };

  const isRegressionTest = entry.state === 'fixed';
  const tests: TestCase[] = [];
  for (const stored of entry.retests) {
    tests.push({ ...(await create(retestName(entry, stored), stored)), isRegressionTest });
  }
  // `proof` counts the runs that have passed, and those needed to consider the failure fixed.
  const { workload, needed, passed } = entry.proof;
  if (!isRegressionTest && passed < needed) {
    const { seed: _, ...stored } = entry.retests[0]!;
    // Plan twice as many runs as are still needed, because a run does not count if one of the
    // relevant faults has no effect.
    tests.push({
      ...(await create(furtherSeedsName(entry), { workload: workload || undefined, ...stored })),
      furtherSeeds: 2 * (needed - passed),
    });
  }
  return tests;
}
