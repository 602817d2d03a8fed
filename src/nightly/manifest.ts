// Creates the manifest of a new nightly run: its seed, budget and tests. A resumed nightly run and
// the pods of a Job take these from the manifest, and do not plan again.

import { execFileSync } from 'node:child_process';
import { availableParallelism, totalmem } from 'node:os';
import { type Context, loggerOf } from '../api/progress.ts';
import { UsageError } from '../base/errors.ts';
import { shellQuote } from '../base/escape.ts';
import { argsOf, optionNames, parseOptions } from '../base/options.ts';
import { detectBackend } from '../controller/backend.ts';
import { optionsOfCommand } from '../controller/spec/command.ts';
import { type RunOptions, runOptions } from '../controller/spec/run-options.ts';
import { loadSystem } from '../controller/spec/user-module.ts';
import { versions } from '../controller/versions.ts';
import { canBeSimulated, canRunInDocker, isKubernetesPods } from '../system/definition.ts';
import { estimateDurationMs } from './execute.ts';
import type { NightlyManifest } from './folder.ts';
import { regressionTestName } from './known-failures.ts';
import type { KnownFailure } from './nightly-record.ts';
import { type NightlyOptions, type NightlyValues, nightlyOptions } from './options.ts';
import { createTestCase, expandTests, type PlanContext } from './plan.ts';
import type { TestCase } from './scheduler.ts';

interface ManifestRequest {
  /** The options that the user gave. They override those of the tests. */
  readonly options: NightlyOptions;
  /** The options from the configuration file. They apply where a test has none. */
  readonly defaults: NightlyOptions;
  /** Both of these, merged and parsed. */
  readonly values: NightlyValues;
  readonly knownFailures: readonly KnownFailure[];
}

/** Validates the options of a nightly run, and lists its tests. */
export async function createManifest(request: ManifestRequest, context: Context): Promise<NightlyManifest> {
  const { options, defaults, values } = request;
  const start = describeStart();

  const plan: PlanContext = {
    defaults: pickRunOptions(defaults, values),
    overrides: pickRunOptions(options, values),
    hasDocker: await usesContainers(values, context),
  };
  const retests = await regressionTests(request, plan, context);
  const tests = [...retests, ...(await expandTests(values.tests, plan))];
  requireRunnableTest(tests, values);

  const args = argsOf(nightlyOptions, parseOptions(nightlyOptions, options));
  return {
    ...start,
    commit: currentCommit(),
    command: ['raft-chaos nightly', ...args.map(shellQuote)].join(' '),
    // The default seed is today's date, so the machines of one nightly run get the same seed
    // without coordinating.
    seed: values.seed ?? Number(start.startedAt.slice(0, 10).replaceAll('-', '')),
    runsPerTest: values.seeds ?? null,
    missingShards: [],
    shard: values.shard,
    budgetMs: values.budgetMs,
    tests,
    options: { ...defaults, ...options },
  };
}

/** Whether the runs are spread over the pods of a Kubernetes Job, which can only simulate. */
function isJob({ shards }: NightlyValues): boolean {
  return shards !== undefined;
}

async function usesContainers(values: NightlyValues, context: Context): Promise<boolean> {
  const { definition: system } = await loadSystem(values.system);
  // Such a system is tested even if no engine responds. The report then shows the problem.
  if (!canBeSimulated(system)) {
    return true;
  }
  if (isJob(values)) {
    return false;
  }
  if (values.kubernetes !== undefined) {
    return true;
  }
  const mayUseDocker = canRunInDocker(system) && !isKubernetesPods(system.image) && values.backend !== 'sim';
  return mayUseDocker && (await detectBackend(loggerOf(context))) === 'docker';
}

function requireRunnableTest(tests: readonly TestCase[], values: NightlyValues): void {
  const hasSwarm = tests.some(({ backend, seed }) => backend === 'sim' && seed === undefined);
  if (isJob(values) && !hasSwarm) {
    const remedy = 'Omit --shards, or use --backend sim with a system that can be simulated.';
    throw new UsageError('bad-option', '--shards requires a simulated test', { remedy });
  }

  const minMs = Math.min(...tests.map(estimateDurationMs));
  if (values.budgetMs < minMs) {
    throw new UsageError('bad-option', `--budget ${values.budgetMs / 1000} is too short for a single run`, {
      remedy: `The shortest test needs ${Math.ceil(minMs / 1000)} s. Raise the budget, or lower --time-limit.`,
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
 * The options that the tests share. The seed is not one of them: each batch gets its own. Nor is
 * the cluster of a Job.
 */
function pickRunOptions(options: NightlyOptions, values: NightlyValues): RunOptions {
  const excluded = isJob(values) ? ['seed', 'kubernetes'] : ['seed'];
  const names = optionNames(runOptions).filter((name) => !excluded.includes(name));
  return Object.fromEntries(
    Object.entries(options).filter(([name, value]) => names.includes(name) && value !== undefined),
  );
}

/** Returns a test for each known failure, which repeats the run that failed. */
async function regressionTests(
  { knownFailures, values }: ManifestRequest,
  plan: PlanContext,
  context: Context,
): Promise<readonly TestCase[]> {
  const tests: TestCase[] = [];
  for (const failure of knownFailures) {
    try {
      const options = optionsOfCommand(failure.command);
      // Only the user names a context, never a stored command.
      if (options.kubernetes !== undefined && options.kubernetes !== values.kubernetes) {
        throw new UsageError('bad-option', `it requires --kubernetes ${options.kubernetes}`);
      }
      const test = await createTestCase(options, plan);
      tests.push({ ...test, name: regressionTestName(failure) });
    } catch (error) {
      if (!(error instanceof UsageError)) {
        throw error;
      }
      const message = `the known failure "${failure.fingerprint}" cannot be retried: ${error.message}`;
      context.emit({ type: 'warning', message });
    }
  }
  return tests;
}

function currentCommit(): string | null {
  try {
    return execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
  } catch {
    return null;
  }
}
