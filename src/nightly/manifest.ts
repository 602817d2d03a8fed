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
import { createTestCase, expandTests } from './plan.ts';
import type { TestCase } from './scheduler.ts';

/** Validates the options of a nightly run, and lists its tests. */
export async function createManifest(
  values: NightlyValues,
  options: NightlyOptions,
  defaults: NightlyOptions,
  known: readonly KnownFailure[],
  context: Context,
): Promise<NightlyManifest> {
  const start = describeStart();
  const isJob = values.shards !== undefined;
  const { budgetMs, shard } = values;
  const { definition: system } = await loadSystem(values.system);
  // A system that needs Docker is tested even if no engine responds. The report then shows the
  // problem.
  const mayUseDocker = canRunInDocker(system) && !isKubernetesPods(system.image) && values.backend !== 'sim' && !isJob;
  const needsContainers = !canBeSimulated(system) || (values.kubernetes !== undefined && !isJob);
  const hasDocker = needsContainers || (mayUseDocker && (await detectBackend(loggerOf(context))) === 'docker');
  const shared = { defaults: pickRunOptions(defaults, isJob), overrides: pickRunOptions(options, isJob) };
  const tests = [
    ...(await regressionTests(known, hasDocker, values.kubernetes, context)),
    ...(await expandTests(values.tests, shared, hasDocker)),
  ];
  if (isJob && !tests.some(({ backend, seed }) => backend === 'sim' && seed === undefined)) {
    const remedy = 'Omit --shards, or use --backend sim with a system that can be simulated.';
    throw new UsageError('bad-option', '--shards requires a simulated test', { remedy });
  }
  const minMs = Math.min(...tests.map(estimateDurationMs));
  if (budgetMs < minMs) {
    throw new UsageError('bad-option', `--budget ${budgetMs / 1000} is too short for a single run`, {
      remedy: `The shortest test needs ${Math.ceil(minMs / 1000)} s. Raise the budget, or lower --time-limit.`,
    });
  }
  return {
    ...start,
    commit: currentCommit(),
    command: [
      'raft-chaos nightly',
      ...argsOf(nightlyOptions, parseOptions(nightlyOptions, options)).map(shellQuote),
    ].join(' '),
    // The default seed is today's date, so the machines of one nightly run get the same seed
    // without coordinating.
    seed: values.seed ?? Number(start.startedAt.slice(0, 10).replaceAll('-', '')),
    runsPerTest: values.seeds ?? null,
    missingShards: [],
    shard,
    budgetMs,
    tests,
    options: { ...defaults, ...options },
  };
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
function pickRunOptions(options: NightlyOptions, isJob: boolean): RunOptions {
  const names = optionNames(runOptions).filter((name) => name !== 'seed' && !(isJob && name === 'kubernetes'));
  return Object.fromEntries(
    Object.entries(options).filter(([name, value]) => names.includes(name) && value !== undefined),
  );
}

/** Returns a test for each known failure, which repeats the run that failed. */
async function regressionTests(
  known: readonly KnownFailure[],
  hasDocker: boolean,
  kubernetes: string | undefined,
  context: Context,
): Promise<readonly TestCase[]> {
  const tests: TestCase[] = [];
  for (const failure of known) {
    try {
      const options = optionsOfCommand(failure.command);
      // Only the user names a context, never a stored command.
      if (options.kubernetes !== undefined && options.kubernetes !== kubernetes) {
        throw new UsageError('bad-option', `it requires --kubernetes ${options.kubernetes}`);
      }
      tests.push({
        ...(await createTestCase(options, hasDocker)),
        name: regressionTestName(failure),
      });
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
