// A nightly run executes tests with many seeds until its time budget ends:
//
// 1. It plans its tests (manifest.ts, plan.ts), and creates or reopens its folder (folder.ts).
// 2. It executes the runs that scheduler.ts and execute.ts pick (many/run-many.ts).
// 3. After each run, it stores the record, and shrinks a failure that is new tonight.
// 4. It summarizes the records, writes its report, and updates the ledger (finalize.ts).
//
// A nightly run's whole state is stored: the records and the manifest. So it can be resumed
// after a crash, or be split into shards that run on several machines and are merged.

import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { UsageError } from '../../base/errors.ts';
import { plural } from '../../base/format.ts';
import { Interrupt } from '../../base/interrupt.ts';
import { argsOf, parseOptions, withDefaults } from '../../base/options.ts';
import { realClock } from '../../base/real/clock.ts';
import { refuseOnWindows } from '../../base/real/platform.ts';
import { revealOptions } from '../../controller/spec/secret-options.ts';
import { releaseName } from '../../controller/versions.ts';
import { poolSizeOf } from '../many/cluster-pool.ts';
import { containerRuns } from '../many/container-runs.ts';
import type { RunRecord } from '../many/record.ts';
import { isDropped } from '../many/record.ts';
import { RecordFile } from '../many/record-file.ts';
import { RecordLog } from '../many/record-log.ts';
import type { ManyResult } from '../many/report/write-report.ts';
import { resultFiles } from '../many/report/write-report.ts';
import { SimulatedRuns } from '../many/simulated-runs.ts';
import type { Ledger } from '../many/summary.ts';
import { memoryOf } from '../many/sweeps.ts';
import { Tally } from '../many/tally.ts';
import type { TestCase } from '../many/test-case.ts';
import type { Context } from '../progress.ts';
import { loggerOf } from '../progress.ts';
import { requireNamedCode } from '../stored-code.ts';
import { requireConfirmedValues } from '../stored-values.ts';
import { BusyTime } from './busy-time.ts';
import { executeSchedule, usableMs } from './execute.ts';
import { catchUp, finalizeNightly } from './finalize.ts';
import {
  createNightly,
  findUnfinished,
  lockNightly,
  readNightly,
  type StoredNightly,
  writeManifest,
} from './folder.ts';
import { checkLedger, readLedger } from './ledger.ts';
import { createManifest } from './manifest.ts';
import { type Matrix, type NightlyOptions, nightlyOptions } from './options.ts';
import { Scheduler } from './scheduler.ts';
import { withheldOptionsOf, withholdSecrets } from './secret-options.ts';
import { NightlyShrinking } from './shrinking.ts';

/**
 * Runs tests until the time budget ends, and groups their failures. Run options in `overrides`
 * replace those of the tests. Those in `configured`, which come from the configuration file, apply
 * only where a test has none.
 */
export async function runNightly(
  overrides: NightlyOptions,
  context: Context,
  configured: NightlyOptions = {},
  execute = executeNightly,
): Promise<ManyResult> {
  // A nightly run locks its folder with a Unix socket, so it cannot work on Windows.
  refuseOnWindows('a nightly run');
  // The options will be stored in the manifest, so take out secret values first.
  const { options, defaults } = await withholdSecrets(overrides, configured);
  const values = withDefaults(nightlyOptions, parseOptions(nightlyOptions, { ...defaults, ...options }));
  const { nightlyDir, resume } = values;

  const unfinished = resume ? findUnfinished(nightlyDir) : null;
  if (unfinished !== null) {
    requireSameOptions(unfinished, options);
    await requireOwnTests(unfinished, [defaults, options, ...(values.tests ?? [])]);
    // Secret values were not stored, so they must come from environment variables. Throw now if one
    // is missing, because otherwise every run would fail.
    revealOptions(withheldOptionsOf(unfinished.manifest.tests));
  }
  // A shard leaves the ledger as it is, because all shards need the same one.
  const isShard = (unfinished?.manifest ?? values).shard.count > 1;
  if (!isShard) {
    catchUp(values, unfinished && basename(unfinished.folder));
  }
  const planned = unfinished?.manifest ?? (await createManifest({ options, defaults, values }, context));
  const poolSize = poolSizeFor(planned.tests, values.parallel);
  checkLedger(nightlyDir);
  const { folder } = unfinished ?? createNightly(nightlyDir, planned);

  using _lock = await lockNightly({ folder, manifest: planned });
  // Another process may have added results before this one got the lock.
  const nightly = openNightly(readNightly(folder));
  const { manifest, tally, file } = nightly;
  if (unfinished !== null) {
    loggerOf(context)(`resuming a nightly run after ${plural(file.digest.count, 'run')}`);
  } else if (resume) {
    loggerOf(context)('no nightly run to resume, starting a new one');
  }

  const log = new RecordLog({ tally, file, requested: null }, context, (ending) =>
    finalizeNightly({ folder, manifest, tally, recordBytes: file.bytes }, ending, values),
  );
  await execute(nightly, { parallel: poolSize, ledger: readLedger(nightlyDir) }, log, context);
  const wasInterrupted = context.interrupt.requested;
  const result = log.report({ wasInterrupted });
  if (!wasInterrupted) {
    writeManifest(folder, { ...manifest, isFinished: true, digest: file.digest });
  }
  if (!isShard) {
    catchUp(values, basename(folder));
  }
  return result;
}

function poolSizeFor(tests: readonly TestCase[], parallel: number | undefined): number | null {
  return poolSizeOf({
    parallel,
    hasExistingNodes: tests.some(({ hasExistingNodes }) => hasExistingNodes),
    isOnKubernetes: tests.some(({ options }) => options.kubernetes !== undefined),
  });
}

/** Throws a UsageError if a stored test has a module or free text that the user's options lack. */
async function requireOwnTests(
  { folder, manifest }: StoredNightly,
  named: readonly (NightlyOptions | Matrix)[],
): Promise<void> {
  for (const { options, workload, queue = [] } of manifest.tests) {
    // A test without a workload of its own takes those of its queue in turn.
    for (const stored of [options, ...(workload === null ? queue : [])]) {
      requireNamedCode(stored, named, folder);
    }
    await requireConfirmedValues(options, named, folder);
  }
}

/**
 * The options that may differ when a nightly run is resumed, because they do not affect what it
 * tests.
 */
const resumeOverridable = ['resume', 'parallel', 'accept', 'nightlyDir'];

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

/** A nightly run that this process executes, with what its earlier runs have left. */
interface OpenNightly extends Pick<StoredNightly, 'folder' | 'manifest'> {
  readonly file: RecordFile;
  readonly tally: Tally;
  readonly scheduler: Scheduler;
  readonly usedMs: number;
}

/**
 * Reads the runs so far, and writes the folder again in the current versions. That removes a last
 * line that a crash has cut, and the dropped runs, which are repeated. Throws a UsageError if the
 * records are damaged, and then changes nothing.
 */
export function openNightly({ folder, manifest: stored, records }: StoredNightly): OpenNightly {
  const { isFinished: _finished, digest: _digest, ...plan } = stored;
  const { tests, seed, runsPerTest, shard, budgetMs } = plan;
  const scheduler = new Scheduler(tests, seed, runsPerTest ?? Number.POSITIVE_INFINITY, shard, budgetMs);
  const tally = new Tally(tests);
  const busyTime = new BusyTime();
  function* kept(): Generator<RunRecord> {
    for (const record of records) {
      busyTime.add(record);
      if (!isDropped(record)) {
        scheduler.recordResult(record);
        tally.add(record);
        yield record;
      }
    }
  }
  const file = new RecordFile(folder, '--nightly-dir');
  file.rewrite(kept());

  // The seeds of a night that two releases have executed belong to neither.
  const release = [...new Set([...plan.release.split(' and '), releaseName()])].join(' and ');
  const manifest = { ...plan, release };
  writeManifest(folder, manifest);
  return { folder, manifest, file, tally, scheduler, usedMs: busyTime.totalMs() };
}

interface ExecutionSettings {
  readonly parallel: number | null;
  readonly maxRuns?: number;
  /** Sweeps go on where those of the ledger have stopped. */
  readonly ledger?: Pick<Ledger, 'sweeps' | 'failures'>;
}

/**
 * Executes the remaining runs, and adds their records to `log`. Starts no more once there are over
 * `maxRuns`. If a record cannot be stored, waits for the runs in progress and rejects.
 */
export async function executeNightly(
  { folder, manifest, file, tally, scheduler, usedMs }: OpenNightly,
  { parallel, maxRuns = Number.POSITIVE_INFINITY, ledger = { failures: [] } }: ExecutionSettings,
  log: RecordLog,
  context: Context,
): Promise<void> {
  const { tests, budgetMs } = manifest;
  const deadlineMs = Date.now() + usableMs(budgetMs) - usedMs;
  const until = new Date(deadlineMs).toLocaleTimeString();
  loggerOf(context)(`running ${plural(tests.length, 'test')} with many seeds until ${until}; results go to ${folder}`);

  // The deadline stops the runs in progress, but does not make the nightly run an interrupted one.
  const interrupt = new Interrupt();
  const timer = realClock().setTimer(Math.max(0, deadlineMs - Date.now()), () => interrupt.request());
  context.interrupt.onRequest(() => interrupt.request());
  context.interrupt.onForce(() => interrupt.force());
  const settings = { folder, runsDirectory: join(folder, resultFiles.runs), isNightly: true, interrupt };
  await using simulations = new SimulatedRuns(settings);
  const share = { ...manifest.shard, salt: manifest.seed };
  const recall = ({ name }: TestCase) => ({ memory: memoryOf(tally.of(name), ledger), share });
  const containers = containerRuns(parallel, { ...settings, recall });
  const hasSimulations = tests.some(({ backend }) => backend === 'sim');

  const shrinking = new NightlyShrinking(
    { ...settings, tests, tally, ledger, budgetMs, deadlineMs, simulations },
    log,
    context,
  );

  const schedule = { scheduler, deadlineMs, hasSimulations, interrupt, containers, simulations };
  try {
    for await (const record of executeSchedule(schedule)) {
      log.add(record);
      scheduler.recordResult(record);
      if (file.digest.count > maxRuns) {
        interrupt.request();
      }
      const test = tests.find(({ name }) => name === record.test);
      if (test !== undefined && record.valid === false && record.folder !== null) {
        await shrinking.shrink(test, record);
      }
    }
  } finally {
    timer.cancel();
  }
}
