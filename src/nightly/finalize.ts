// Turns the stored results of a nightly run into a verdict and a report. Also updates the ledger.
// Each output file is replaced atomically.
//
// The stored results are a manifest, and one record for each batch.

import { join } from 'node:path';
import { exitStatusOf } from '../api/status.ts';
import { UsageError } from '../base/errors.ts';
import type { WithDefaults } from '../base/options.ts';
import {
  copyShards,
  createNightly,
  dedupeBatches,
  type NightlyMetadata,
  nightlyFiles,
  type StoredNightly,
} from './folder.ts';
import { listCommits } from './git.ts';
import { emptyLedger, ledgerBefore, readLedger, saveNight } from './ledger.ts';
import type { Failure, NightlyRecord } from './nightly-record.ts';
import type { nightlyOutputOptions } from './options.ts';
import { pruneOldNights } from './prune.ts';
import { writeNightlyReport } from './report/write-report.ts';
import { toPastNightly, triage } from './triage.ts';

export interface NightlyResult {
  /** The command's exit status. */
  readonly status: number;
  /** The path of the HTML report. */
  readonly report: string;
  /** The contents of `nightly.json`. */
  readonly record: NightlyRecord;
}

type NightlyOutput = WithDefaults<typeof nightlyOutputOptions>;

/**
 * Summarizes a nightly run, writes its report, and records it in the ledger. It may be called
 * repeatedly for the same nightly run, and then replaces what it recorded before.
 */
export function finalizeNightly(
  { folder, manifest, batches }: StoredNightly,
  ending: Pick<NightlyMetadata, 'wasInterrupted' | 'mayBeRunning'>,
  { nightlyDir, accept }: NightlyOutput,
): NightlyResult {
  // Obstacles are sentences that explain why planned tests could not run. Problems with reading the
  // ledger are added to them.
  const obstacles = new Set(manifest.obstacles);
  // A swarm on Kubernetes (`run --shards`) is stored like a nightly run, and also uses this
  // function. It ignores the ledger, because its verdict depends only on its own seeds.
  const isSwarm = manifest.tests.some(({ swarmSize }) => swarmSize);
  const ledger = isSwarm ? emptyLedger : readLedger(nightlyDir, (sentence) => obstacles.add(sentence));
  const before = ledgerBefore(ledger, manifest.id);
  const endTimesMs = batches.map(({ startedAt, seconds }) => Date.parse(startedAt) + seconds * 1000);
  const endMs = endTimesMs.reduce((a, b) => Math.max(a, b), Date.parse(manifest.startedAt));
  const endedAt = new Date(endMs).toISOString();
  const metadata = { ...manifest, ...ending, endedAt, obstacles: [...obstacles] };
  const triaged = triage(metadata, manifest.tests, batches, before, accept);
  const record = { ...triaged, failures: triaged.failures.map(withCommits) };

  writeNightlyReport(folder, record, before.nights);
  // Do not record one shard of several, because the merged result is recorded later. Do not record
  // an old nightly run again either. `before` omits this nightly run only if it is the ledger's
  // latest, so finding it in `before` means that newer ones have followed.
  if (!isSwarm && manifest.shard.count === 1 && !before.nights.some(({ id }) => id === manifest.id)) {
    const night = toPastNightly(record);
    saveNight(nightlyDir, before, night, record.failures);
    // Once is enough, and the first time frees the disk for tonight's runs.
    if (ledger.nights.at(-1)?.id !== night.id) {
      pruneOldNights(nightlyDir, [...before.nights, night]);
    }
  }
  return { status: exitStatusOf(record.valid), report: join(folder, nightlyFiles.page), record };
}

/** Adds the commits that may have introduced a failure, unless it already lists some. */
function withCommits(failure: Failure): Failure {
  const [good, bad] = [failure.lastGood?.commit, failure.lastSeen.commit];
  return good && bad && failure.commits.length === 0 ? { ...failure, commits: listCommits(good, bad) } : failure;
}

/**
 * Merges the shards of a nightly run into a new folder. Throws a UsageError if they do not belong
 * together.
 */
export function mergeShards(unsorted: readonly StoredNightly[], output: NightlyOutput): NightlyResult {
  const shards = unsorted.toSorted((a, b) => a.manifest.shard.number - b.manifest.shard.number);
  const [first] = shards;
  const manifests = shards.map(({ manifest }) => manifest);
  const numbers = new Set(manifests.map(({ shard }) => shard.number));
  const seedsAndCounts = new Set(manifests.map(({ seed, shard }) => `${seed} ${shard.count}`));
  if (first === undefined || seedsAndCounts.size > 1 || numbers.size < shards.length) {
    const folders = unsorted.map(({ folder }) => folder);
    throw new UsageError('bad-shards', `${folders.join(', ')} are not the shards of one nightly run`, {
      remedy: 'Pass one folder for each --shard, such as 1/2 and 2/2. All shards must have the same --seed.',
    });
  }

  // Missing shards are no error, but they keep the verdict from being valid.
  const { count } = first.manifest.shard;
  const missing = Array.from({ length: count }, (_, index) => index + 1).filter((number) => !numbers.has(number));
  const testsByName = new Map(manifests.flatMap(({ tests }) => tests).map((test) => [test.name, test]));
  const nightly = createNightly(output.nightlyDir, {
    ...first.manifest,
    id: `${first.manifest.id}-merged`,
    startedAt: manifests.map(({ startedAt }) => startedAt).sort()[0] ?? first.manifest.startedAt,
    machines: manifests.flatMap(({ machines }) => machines),
    shard: { number: 1, count: 1 },
    missingShards: missing.map((number) => `${number}/${count}`),
    obstacles: [...new Set(manifests.flatMap(({ obstacles = [] }) => obstacles))],
    isFinished: true,
    tests: [...testsByName.values()],
  });

  const batches = dedupeBatches(copyShards(shards, nightly.folder));
  const completion = { wasInterrupted: manifests.some(({ isFinished }) => !isFinished) };
  return finalizeNightly({ ...nightly, batches }, completion, output);
}
