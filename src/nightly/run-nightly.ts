// A nightly run executes tests with many seeds until its time budget ends:
//
// 1. It plans its tests (manifest.ts, plan.ts), and creates or reopens its folder (folder.ts).
// 2. It executes batches: runs of one test that share a process (scheduler.ts, execute.ts).
// 3. After each batch, it shrinks new failures (investigate.ts), and stores the batch's record.
// 4. It groups the failures (triage.ts), and writes its report (finalize.ts, report/). It also does
//    so at the start and after each batch, so that even SIGKILL leaves a report.
//
// A nightly run's whole state is stored: the batch records and the manifest. So it can be resumed
// after a crash, or be split into shards that run on several machines and are merged.

import { isDeepStrictEqual } from 'node:util';
import { poolSizeOf } from '../api/cluster-pool.ts';
import { loggerOf } from '../api/progress.ts';
import { requireNamedCode } from '../api/stored-code.ts';
import { requireConfirmedValues } from '../api/stored-values.ts';
import { UsageError } from '../base/errors.ts';
import { plural } from '../base/format.ts';
import { argsOf, parseOptions, withDefaults } from '../base/options.ts';
import { refuseOnWindows } from '../base/real/platform.ts';
import { revealOptions } from '../controller/spec/secret-options.ts';
import { executeBatch } from './batch-process.ts';
import type { BatchRecord } from './batch-record.ts';
import { executeSchedule, usableMs } from './execute.ts';
import { finalizeNightly, type NightlyResult } from './finalize.ts';
import {
  appendBatch,
  createNightly,
  dedupeBatches,
  findUnfinished,
  lockNightly,
  markFinished,
  readNightly,
  type StoredNightly,
  timeUsedMs,
  writeBatches,
} from './folder.ts';
import { investigate } from './investigate.ts';
import { checkWritable } from './ledger.ts';
import { createManifest } from './manifest.ts';
import { type Matrix, type NightlyOptions, nightlyOptions } from './options.ts';
import type { NightlyContext } from './progress.ts';
import { BatchScheduler, type TestCase } from './scheduler.ts';
import { withheldOptionsOf, withholdSecrets } from './secret-options.ts';

/**
 * Runs tests until the time budget ends, and groups their failures. Run options in `overrides`
 * replace those of the tests. Those in `configured`, which come from the configuration file, apply
 * only where a test has none.
 */
export async function runNightly(
  overrides: NightlyOptions,
  context: NightlyContext,
  configured: NightlyOptions = {},
): Promise<NightlyResult> {
  // A nightly run locks its folder with a Unix socket, so it cannot work on Windows.
  refuseOnWindows('a nightly run');
  // The options will be stored in the manifest, so take out secret values first.
  const { options, defaults } = await withholdSecrets(overrides, configured);
  const values = withDefaults(nightlyOptions, parseOptions(nightlyOptions, { ...defaults, ...options }));
  const { nightlyDir, resume } = values;
  const log = loggerOf(context);

  const unfinished = resume ? findUnfinished(nightlyDir) : null;
  if (unfinished !== null) {
    requireSameOptions(unfinished, options);
    await requireOwnTests(unfinished, [defaults, options, ...(values.tests ?? [])]);
    // Secret values were not stored, so they must come from environment variables. Throw now if one
    // is missing, because otherwise every batch would fail.
    revealOptions(withheldOptionsOf(unfinished.manifest.tests));
  }
  const manifest = unfinished?.manifest ?? (await createManifest({ options, defaults, values }, context));
  const poolSize = poolSizeFor(manifest.tests, values.parallel);
  checkWritable(nightlyDir);
  const { folder } = unfinished ?? createNightly(nightlyDir, manifest);

  const unlock = await lockNightly({ folder, manifest });
  try {
    // Another process may have added results before this one got the lock.
    const nightly = readNightly(folder);
    // Rewrite the batch file, to remove an incomplete last line that a crash may have left.
    writeBatches(nightly);
    if (unfinished !== null) {
      log(`resuming a nightly run after ${plural(nightly.batches.length, 'batch', 'batches')}`);
    } else if (resume) {
      log('no nightly run to resume, starting a new one');
    }

    // Writes a provisional report, marked as interrupted in case this process never replaces it.
    const checkpoint = (batches: readonly BatchRecord[]): void => {
      const unfinishedState = { wasInterrupted: true, mayBeRunning: true };
      finalizeNightly({ ...nightly, batches }, unfinishedState, values);
    };
    checkpoint(nightly.batches);

    const batches = await executeBatches(nightly, poolSize, context, checkpoint);
    const wasInterrupted = context.interrupt.requested;
    const result = finalizeNightly({ ...nightly, batches }, { wasInterrupted }, values);
    if (!wasInterrupted) {
      markFinished(nightly);
    }
    return result;
  } finally {
    unlock();
  }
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

/**
 * Executes the remaining runs, and resolves to all batches. If a batch cannot be stored, waits for
 * the runs in progress and then rejects. After each write, calls `onStored` with all batches so
 * far.
 */
export async function executeBatches(
  nightly: StoredNightly,
  parallel: number | null,
  { interrupt, emit }: NightlyContext,
  onStored?: (batches: readonly BatchRecord[]) => void,
): Promise<readonly BatchRecord[]> {
  const { tests, seed, runsPerTest, shard, budgetMs } = nightly.manifest;
  const scheduler = new BatchScheduler(tests, seed, runsPerTest ?? Number.POSITIVE_INFINITY, shard, budgetMs);

  // A resumed nightly run skips its finished batches, and repeats the interrupted ones.
  const batches = [...nightly.batches];
  for (const batch of batches) {
    if (!batch.wasInterrupted) {
      scheduler.recordResult(batch);
    }
  }

  const deadlineMs = Date.now() + usableMs(budgetMs) - timeUsedMs(batches);
  const until = new Date(deadlineMs).toLocaleTimeString();
  emit({
    type: 'log',
    message: `running ${plural(tests.length, 'test')} with many seeds until ${until}; results go to ${nightly.folder}`,
  });

  let writeError: unknown = null;
  const store = (batch: BatchRecord): void => {
    try {
      appendBatch(nightly.folder, batch);
      onStored?.(dedupeBatches([...batches, batch]));
    } catch (thrown) {
      writeError ??= thrown;
      interrupt.request();
    }
  };
  await executeSchedule({
    scheduler,
    folder: nightly.folder,
    deadlineMs,
    parallel,
    hasSimulations: tests.some(({ backend }) => backend === 'sim'),
    interrupt,
    execute: (options, timeoutMs, emit) => executeBatch(options, { interrupt, timeoutMs, emit }),
    investigate: (batch) => {
      // Store a failure before shrinking it, in case this process is killed in the meantime.
      if (batch.invalid > 0) {
        store(batch);
      }
      return investigate(batch, { nightly, earlier: batches, deadlineMs, interrupt });
    },
    onBatch: (batch) => {
      emit({ type: 'batch', batch });
      store(batch);
      batches.push(batch);
    },
  });

  if (writeError !== null) {
    throw writeError;
  }
  return dedupeBatches(batches);
}
