// Summarizes the stored records of a nightly run, or of its shards, and updates the ledger.

import { UsageError } from '../../base/errors.ts';
import type { WithDefaults } from '../../base/options.ts';
import { listCommits } from '../many/git.ts';
import type { ManyResult } from '../many/report/write-report.ts';
import { writeSummary } from '../many/report/write-report.ts';
import type { Ending } from '../many/summarize.ts';
import { summarize, toPastNightly } from '../many/summarize.ts';
import type { Failure } from '../many/summary.ts';
import { copyShards, createNightly, type StoredNightly } from './folder.ts';
import { ledgerBefore, readLedger, saveNight } from './ledger.ts';
import type { nightlyOutputOptions } from './options.ts';
import { pruneOldNights } from './prune.ts';

type NightlyOutput = WithDefaults<typeof nightlyOutputOptions>;

/**
 * Summarizes a nightly run, writes its report, and records it in the ledger. It may be called
 * repeatedly for the same nightly run, and then replaces what it recorded before.
 */
export function finalizeNightly(
  { folder, manifest, records }: StoredNightly,
  ending: Ending,
  { nightlyDir, accept }: NightlyOutput,
): ManyResult {
  const obstacles = new Set(manifest.obstacles);
  const ledger = readLedger(nightlyDir, (sentence) => obstacles.add(sentence));
  const before = ledgerBefore(ledger, manifest.id);
  const plain = summarize(records, { ...manifest, ...ending, obstacles: [...obstacles] }, { ...before, accept });
  const summary = { ...plain, failures: plain.failures.map(withCommits) };
  const result = writeSummary(folder, summary, before.nights);

  // Do not record one shard of several, because the merged result is recorded later. Do not record
  // an old nightly run again either. `before` omits this nightly run only if it is the ledger's
  // latest, so finding it in `before` means that newer ones have followed.
  if (manifest.shard.count === 1 && !before.nights.some(({ id }) => id === manifest.id)) {
    const night = toPastNightly(summary);
    saveNight(nightlyDir, before, night, summary.failures);
    // Once is enough, and the first time frees the disk for tonight's runs.
    if (ledger.nights.at(-1)?.id !== night.id) {
      pruneOldNights(nightlyDir, [...before.nights, night]);
    }
  }
  return result;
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
export function mergeShards(unsorted: readonly StoredNightly[], output: NightlyOutput): ManyResult {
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
    warnings: [...new Set(manifests.flatMap(({ warnings = [] }) => warnings))],
    isFinished: true,
    tests: [...testsByName.values()],
  });

  const records = copyShards(shards, nightly.folder);
  const completion = { wasInterrupted: manifests.some(({ isFinished }) => !isFinished) };
  return finalizeNightly({ ...nightly, records }, completion, output);
}
