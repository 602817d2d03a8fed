import { execFileSync } from 'node:child_process';
import { availableParallelism, totalmem } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { UsageError } from '../../base/errors.ts';
import { shellQuote } from '../../base/escape.ts';
import { argsOf, optionNames, parseOptions, type WithDefaults, withDefaults } from '../../base/options.ts';
import { pluralize } from '../../checker/verdict.ts';
import { availableBackend } from '../../controller/backend.ts';
import { expectedMs, makeRuns } from '../../controller/nightly/execute.ts';
import {
  appendBatch,
  createNight,
  finishNight,
  holdNight,
  lastOfEach,
  readNight,
  type StoredNight,
  type StoredPlan,
  timeUsedMs,
  unfinishedNight,
  writeBatches,
} from '../../controller/nightly/folder.ts';
import { checkMemory, nameOfTest, readLedger } from '../../controller/nightly/memory.ts';
import type { BatchRecord } from '../../controller/nightly/outcome.ts';
import { NightPlan, type PlannedTest } from '../../controller/nightly/plan.ts';
import type { KnownFailure } from '../../controller/nightly/record.ts';
import { optionsOfCommand } from '../../controller/spec/command.ts';
import { type RunOptions, runOptions } from '../../controller/spec/run-options.ts';
import { loadSystem } from '../../controller/spec/user-module.ts';
import { versions } from '../../controller/versions.ts';
import { canBeSimulated, canRunInDocker } from '../../system/definition.ts';
import { executeBatch } from '../batch.ts';
import { type NightlyOptions, nightlyOptions } from '../options.ts';
import { type Context, loggerOf } from '../progress.ts';
import { concludeNight, type NightlyResult } from './result.ts';
import { plannedTest, testsOf } from './tests.ts';

type NightlyValues = WithDefaults<typeof nightlyOptions>;

/**
 * Runs tests until the time budget ends, and groups their failures. Run options in `options` override those of the tests. Those in `defaults`, which
 * come from the configuration file, apply only where a test has none.
 */
export async function runNightly(
  options: NightlyOptions,
  context: Context,
  defaults: NightlyOptions = {},
): Promise<NightlyResult> {
  const values = withDefaults(nightlyOptions, parseOptions(nightlyOptions, { ...defaults, ...options }));
  const { ledger, nightsDir, resume } = values;
  const log = loggerOf(context);
  const known = readLedger(ledger);
  const unfinished = resume ? unfinishedNight(nightsDir) : null;
  if (unfinished !== null) requireSameOptions(unfinished, options);
  const plan = unfinished?.plan ?? (await planOf(values, options, defaults, known, context));
  checkMemory(nightsDir, ledger);
  const { folder } = unfinished ?? createNight(nightsDir, plan);
  const unlock = await holdNight({ folder, plan });
  try {
    // Another process may have added results before this one got the lock.
    const night = readNight(folder);
    writeBatches(night);
    if (unfinished !== null) log(`resuming a nightly run after ${pluralize(night.batches.length, 'batch', 'batches')}`);
    else if (resume) log('no nightly run is unfinished, so this is a new one');
    const batches = await executeBatches(night, values.parallel ?? null, context);
    const wasStopped = context.interrupt.requested;
    const isWhole = !wasStopped && plan.shard.count === 1;
    const result = concludeNight({ ...night, batches }, { isWhole, wasStopped }, values, context);
    if (!wasStopped) finishNight(night);
    return result;
  } finally {
    unlock();
  }
}

/** The options that may differ when a nightly run is resumed, because they do not affect what it tests. */
const changeable = ['resume', 'parallel', 'ledger', 'nightsDir'];

function requireSameOptions({ folder, plan }: StoredNight, options: NightlyOptions): void {
  const before: Readonly<Record<string, unknown>> = withDefaults(
    nightlyOptions,
    parseOptions(nightlyOptions, plan.options),
  );
  for (const [key, value] of Object.entries(parseOptions(nightlyOptions, options))) {
    if (changeable.includes(key) || isDeepStrictEqual(value, before[key])) continue;
    const [flag] = argsOf(nightlyOptions, { [key]: value });
    throw new UsageError('bad-option', `${folder} was started with a different ${flag}`, {
      remedy: `Omit ${flag}, or omit --resume to start a new nightly run.`,
    });
  }
}

async function planOf(
  values: NightlyValues,
  options: NightlyOptions,
  defaults: NightlyOptions,
  known: readonly KnownFailure[],
  context: Context,
): Promise<StoredPlan> {
  const startedAt = new Date().toISOString();
  const { budgetMs, shard } = values;
  const { definition: system } = await loadSystem(values.system);
  // A system that needs Docker is tested even if no engine responds. The report then shows the problem.
  const mayUseDocker = canRunInDocker(system) && values.backend !== 'sim';
  const hasDocker =
    !canBeSimulated(system) || (mayUseDocker && (await availableBackend(loggerOf(context))) === 'docker');
  const shared = { defaults: runOptionsIn(defaults), overrides: runOptionsIn(options) };
  const tests = [...(await knownTests(known, hasDocker, context)), ...(await testsOf(values.tests, shared, hasDocker))];
  const minMs = Math.min(...tests.map(expectedMs));
  if (budgetMs < minMs) {
    throw new UsageError('bad-option', `--budget ${budgetMs / 1000} is too short for a single run`, {
      remedy: `The shortest test needs ${Math.ceil(minMs / 1000)} s. Raise the budget, or lower --time-limit.`,
    });
  }
  return {
    id: startedAt.replaceAll(/[-:]/g, ''),
    startedAt,
    commit: currentCommit(),
    versions: versions(),
    machines: [`${availableParallelism()} cores, ${Math.round(totalmem() / 2 ** 30)} GB`],
    command: [
      'raft-chaos nightly',
      ...argsOf(nightlyOptions, parseOptions(nightlyOptions, options)).map(shellQuote),
    ].join(' '),
    // The default seed is today's date, so the machines of one nightly run get the same seed without coordinating.
    seed: values.seed ?? Number(startedAt.slice(0, 10).replaceAll('-', '')),
    runsOfTest: values.seeds ?? null,
    missingParts: [],
    shard,
    budgetMs,
    tests,
    options: { ...defaults, ...options },
  };
}

/** The options that the tests share. The seed is not one of them: each batch gets its own. */
function runOptionsIn(options: NightlyOptions): RunOptions {
  const names = optionNames(runOptions).filter((name) => name !== 'seed');
  return Object.fromEntries(
    Object.entries(options).filter(([name, value]) => names.includes(name) && value !== undefined),
  );
}

/** Returns a test for each known failure, which repeats the run that failed. */
async function knownTests(
  known: readonly KnownFailure[],
  hasDocker: boolean,
  context: Context,
): Promise<readonly PlannedTest[]> {
  const tests: PlannedTest[] = [];
  for (const failure of known) {
    try {
      tests.push({ ...(await plannedTest(optionsOfCommand(failure.command), hasDocker)), name: nameOfTest(failure) });
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      const message = `the known failure "${failure.fingerprint}" cannot be retried: ${error.message}`;
      context.emit({ type: 'warning', message });
    }
  }
  return tests;
}

/** Executes the remaining runs, and resolves to all batches. If one cannot be stored, waits for the runs in progress and then rejects. */
async function executeBatches(
  night: StoredNight,
  parallel: number | null,
  { interrupt, emit }: Context,
): Promise<readonly BatchRecord[]> {
  const { tests, seed, runsOfTest, shard, budgetMs } = night.plan;
  const plan = new NightPlan(tests, seed, runsOfTest ?? Number.POSITIVE_INFINITY, shard);
  const batches = [...night.batches];
  for (const batch of batches) if (!batch.wasCutShort) plan.ended(batch);
  const deadlineMs = Date.now() + budgetMs - timeUsedMs(batches);
  let failure: unknown = null;
  const until = new Date(deadlineMs).toLocaleTimeString();
  emit({ type: 'log', message: `${pluralize(tests.length, 'test')} until ${until}: ${night.folder}` });
  await makeRuns({
    plan,
    nightFolder: night.folder,
    deadlineMs,
    parallel,
    interrupt,
    execute: (options, limitMs) => executeBatch(options, { interrupt, limitMs }),
    ended: (batch) => {
      emit({ type: 'batch', batch });
      batches.push(batch);
      try {
        appendBatch(night.folder, batch);
      } catch (thrown) {
        failure ??= thrown;
        interrupt.request();
      }
    },
  });
  if (failure !== null) throw failure;
  return lastOfEach(batches);
}

function currentCommit(): string | null {
  try {
    return execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
  } catch {
    return null;
  }
}
