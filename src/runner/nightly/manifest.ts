// Creates the manifest of a new nightly run: its seed, budget and tests. A resumed nightly run and
// the pods of a Kubernetes Job take these from the manifest, and do not plan again.
//
// plan.ts lists the regular tests, and retests.ts those for known failures. `obstacles` are
// sentences that explain why planned tests cannot run.

import { UsageError } from '../../base/errors.ts';
import { shellQuote } from '../../base/escape.ts';
import { plural } from '../../base/format.ts';
import { argsOf, optionNames, parseOptions } from '../../base/options.ts';
import { findEngineProblem } from '../../controller/backend.ts';
import { type RunOptions, runOptions } from '../../controller/spec/run-options.ts';
import { loadSystem } from '../../controller/spec/user-module.ts';
import { canBeSimulated, canRunInDocker } from '../../system/backends.ts';
import { isKubernetesPods } from '../../system/image.ts';
import { currentCommit } from '../many/git.ts';
import { describeStart } from '../many/summarize.ts';
import type { TestCase } from '../many/test-case.ts';
import { type Context, loggerOf } from '../progress.ts';
import { usableMs } from './execute.ts';
import { readLedger } from './ledger.ts';
import { type NightlyOptions, type NightlyValues, nightlyOptions } from './options.ts';
import { expandTests, type PlanContext } from './plan.ts';
import { planRetests } from './retests.ts';
import { estimateDurationMs } from './scheduler.ts';
import type { NightlyManifest } from './stored-schema.ts';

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

  const planned = await planTests(request, seed);
  const { tests, warnings } = planned;
  if (tests.length > 0 || isJob(values)) {
    requireRunnableTest(tests, values);
  }
  const obstacles = [...planned.obstacles, ...describeTooLong(tests, values)];
  for (const warning of [...obstacles, ...warnings]) {
    loggerOf(context, 'warning')(warning);
  }
  const noLedger =
    'no record of earlier nightly runs (ledger.json) was found; if there were any, their failures were not retested';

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
    warnings: planned.hasEarlierNights ? warnings : [...warnings, noLedger],
    options: { ...defaults, ...options },
  };
}

/** Lists the tests that can run here, and the reasons why others cannot. */
async function planTests(request: ManifestRequest, seed: number) {
  const { options, defaults, values } = request;
  const obstacles = new Set<string>();
  const ledger = readLedger(values.nightlyDir);
  const plan: PlanContext = {
    defaults: pickRunOptions(defaults, values),
    overrides: pickRunOptions(options, values),
    nightlySeed: isJob(values) ? undefined : seed,
    pastRuns: ledger.nights,
    hasDocker: await wantsContainers(values),
    onUnavailable: ({ message, remedy = '' }) =>
      obstacles.add(`Some tests cannot run: ${message}. ${remedy}`.trimEnd()),
  };
  const regular = await expandTests(values.tests, plan);
  const named = [options, defaults, ...(values.tests ?? [])];
  const onlySimulates = values.backend === 'sim' || isJob(values);
  const { retests, warnings } = await planRetests(ledger.failures, { ...plan, regular, named, onlySimulates });
  const { tests, problems } = await withoutUnavailable([...regular, ...retests], values, plan);
  return { tests, obstacles: [...problems, ...obstacles], warnings, hasEarlierNights: ledger.nights.length > 0 };
}

/**
 * Reports the tests that are longer than the whole budget, because they would never run. A test
 * that merely gets no turn tonight goes first in the next nightly run.
 */
function describeTooLong(tests: readonly TestCase[], { budgetMs }: NightlyValues): readonly string[] {
  const { length } = tests.filter((test) => !test.failure && estimateDurationMs({ test }) > budgetMs);
  return length === 0 ? [] : [`The budget is too short for ${plural(length, 'test')} in containers.`];
}

/** Replaces the tests that need Docker with simulations, if no engine responds. */
async function withoutUnavailable(wanted: readonly TestCase[], values: NightlyValues, plan: PlanContext) {
  const wantsEngine = wanted.some((test) => needsEngine(test, values));
  const problem = wantsEngine ? await engineProblemOf(values) : null;
  if (problem === null) {
    return { tests: wanted, problems: [] };
  }

  // Docker is unavailable, so simulate what can be simulated. The nightly run can no longer be
  // valid, but it may still find a failure.
  const substitutes = await expandTests(values.tests, { ...plan, hasDocker: false });
  const possible = [...wanted, ...substitutes].filter((test) => !needsEngine(test, values));
  const tests = [...new Map(possible.map((test) => [test.name, test])).values()];
  const remedy = tests.length > 0 ? 'To only simulate, use --backend sim.' : 'Run `raft-chaos doctor`.';
  return { tests, problems: [`The tests in Docker cannot run: ${problem}. ${remedy}`] };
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
