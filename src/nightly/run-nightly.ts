import { execFileSync } from 'node:child_process';
import { availableParallelism, totalmem } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { executeBatch } from './batch-process.ts';
import { type NightlyOptions, nightlyOptions } from '../api/options.ts';
import { type Context, loggerOf } from '../api/progress.ts';
import { UsageError } from '../base/errors.ts';
import { shellQuote } from '../base/escape.ts';
import { plural } from '../base/format.ts';
import { argsOf, optionNames, parseOptions, type WithDefaults, withDefaults } from '../base/options.ts';
import { detectBackend } from '../controller/backend.ts';
import { optionsOfCommand } from '../controller/spec/command.ts';
import { type RunOptions, runOptions } from '../controller/spec/run-options.ts';
import { loadSystem } from '../controller/spec/user-module.ts';
import { versions } from '../controller/versions.ts';
import { canBeSimulated, canRunInDocker, isKubernetesPods } from '../system/definition.ts';
import { estimateDurationMs, executeSchedule } from './execute.ts';
import {
  appendBatch,
  createNightly,
  dedupeBatches,
  findUnfinished,
  lockNightly,
  markFinished,
  type NightlyManifest,
  readNightly,
  type StoredNightly,
  timeUsedMs,
  writeBatches,
} from './folder.ts';
import { investigate } from './investigate.ts';
import type { BatchRecord } from './batch-record.ts';
import { checkWritable, readKnownFailures, regressionTestName } from './known-failures.ts';
import { createTestCase, expandTests } from './plan.ts';
import type { KnownFailure } from './nightly-record.ts';
import { finalizeNightly, type NightlyResult } from './finalize.ts';
import { BatchScheduler, type TestCase } from './scheduler.ts';

export type NightlyValues = WithDefaults<typeof nightlyOptions>;

/**
 * Runs tests until the time budget ends, and groups their failures. Run options in `options`
 * override those of the tests. Those in `defaults`, which come from the configuration file, apply
 * only where a test has none.
 */
export async function runNightly(
  options: NightlyOptions,
  context: Context,
  defaults: NightlyOptions = {},
): Promise<NightlyResult> {
  const values = withDefaults(nightlyOptions, parseOptions(nightlyOptions, { ...defaults, ...options }));
  const { knownFailures, nightlyDir, resume } = values;
  const log = loggerOf(context);
  const known = readKnownFailures(knownFailures);
  const unfinished = resume ? findUnfinished(nightlyDir) : null;
  if (unfinished !== null) {
    requireSameOptions(unfinished, options);
  }
  const manifest = unfinished?.manifest ?? (await createManifest(values, options, defaults, known, context));
  checkWritable(nightlyDir, knownFailures);
  const { folder } = unfinished ?? createNightly(nightlyDir, manifest);
  const unlock = await lockNightly({ folder, manifest });
  try {
    // Another process may have added results before this one got the lock.
    const nightly = readNightly(folder);
    writeBatches(nightly);
    if (unfinished !== null) {
      log(`resuming a nightly run after ${plural(nightly.batches.length, 'batch', 'batches')}`);
    } else if (resume) {
      log('no nightly run to resume, starting a new one');
    }
    const batches = await executeBatches(nightly, values.parallel ?? null, context);
    const wasInterrupted = context.interrupt.requested;
    const isComplete = !wasInterrupted && manifest.shard.count === 1;
    const result = finalizeNightly({ ...nightly, batches }, { isComplete, wasInterrupted }, values, context);
    if (!wasInterrupted) {
      markFinished(nightly);
    }
    return result;
  } finally {
    unlock();
  }
}

/**
 * The options that may differ when a nightly run is resumed, because they do not affect what it
 * tests.
 */
const resumeOverridable = ['resume', 'parallel', 'knownFailures', 'nightlyDir'];

function requireSameOptions({ folder, manifest }: StoredNightly, options: NightlyOptions): void {
  const original: Readonly<Record<string, unknown>> = withDefaults(
    nightlyOptions,
    parseOptions(nightlyOptions, manifest.options),
  );
  for (const [key, value] of Object.entries(parseOptions(nightlyOptions, options))) {
    if (resumeOverridable.includes(key) || isDeepStrictEqual(value, original[key])) {
      continue;
    }
    const [flag] = argsOf(nightlyOptions, { [key]: value });
    throw new UsageError('bad-option', `${folder} was started with a different ${flag}`, {
      remedy: `Omit ${flag}, or omit --resume to start a new nightly run.`,
    });
  }
}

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

/**
 * Executes the remaining runs, and resolves to all batches. If one cannot be stored, waits for the
 * runs in progress and then rejects.
 */
export async function executeBatches(
  nightly: StoredNightly,
  parallel: number | null,
  { interrupt, emit }: Context,
): Promise<readonly BatchRecord[]> {
  const { tests, seed, runsPerTest, shard, budgetMs } = nightly.manifest;
  const scheduler = new BatchScheduler(tests, seed, runsPerTest ?? Number.POSITIVE_INFINITY, shard);
  const batches = [...nightly.batches];
  for (const batch of batches) {
    if (!batch.wasInterrupted) {
      scheduler.recordResult(batch);
    }
  }
  const deadlineMs = Date.now() + budgetMs - timeUsedMs(batches);
  let failure: unknown = null;
  const until = new Date(deadlineMs).toLocaleTimeString();
  emit({ type: 'log', message: `${plural(tests.length, 'test')} until ${until}: ${nightly.folder}` });
  await executeSchedule({
    scheduler,
    folder: nightly.folder,
    deadlineMs,
    parallel,
    interrupt,
    execute: (options, timeoutMs) => executeBatch(options, { interrupt, timeoutMs }),
    investigate: (batch) => investigate(batch, { nightly, earlier: batches, deadlineMs, interrupt }),
    onBatch: (batch) => {
      emit({ type: 'batch', batch });
      batches.push(batch);
      try {
        appendBatch(nightly.folder, batch);
      } catch (thrown) {
        failure ??= thrown;
        interrupt.request();
      }
    },
  });
  if (failure !== null) {
    throw failure;
  }
  return dedupeBatches(batches);
}

function currentCommit(): string | null {
  try {
    return execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
  } catch {
    return null;
  }
}
