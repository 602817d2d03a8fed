// `raft-chaos nightly merge`: combines the shards of a nightly run in a folder of their own.

import { createHash } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, readdirSync, realpathSync, rmdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { errorCode, UsageError } from '../../base/errors.ts';
import { listFilesRecursive } from '../../base/real/folder-files.ts';
import { makeDirectories } from '../../controller/store/run-folder.ts';
import { refOf } from '../many/failures.ts';
import type { RunRecord } from '../many/record.ts';
import { mapFolders } from '../many/record.ts';
import { RecordFile } from '../many/record-file.ts';
import type { ManyResult } from '../many/report/write-report.ts';
import { resultFiles } from '../many/report/write-report.ts';
import type { LedgerEntry, MergedShards, NightlyRef } from '../many/summary.ts';
import { entriesOf } from '../many/symptoms.ts';
import { Tally } from '../many/tally.ts';
import { catchUp, endingOf, finalizeNightly, type NightlyOutput, tallyNightly } from './finalize.ts';
import { readNightly, readSummary, readWithoutSummary, type StoredNightly, writeManifest } from './folder.ts';
import { checkLedger, readLedger, restoreFailures } from './ledger.ts';
import { wrapWriteErrors } from './stored-file.ts';
import type { NightlyManifest, StoredLedger } from './stored-schema.ts';

/**
 * Like `mergeShards`. If a folder is damaged, this throws too, but first records the other shards
 * and the failures in its summary or records. Otherwise the next nightly run would know none.
 */
export function mergeFolders(folders: readonly string[], output: NightlyOutput): ManyResult {
  try {
    return mergeShards(folders.map(readNightly), output);
  } catch (error) {
    if (isDamage(error)) {
      recordRemains(folders, output);
    }
    throw error;
  }
}

function recordRemains(folders: readonly string[], output: NightlyOutput): void {
  const remains = folders.map(remainsOf);
  const intact = remains.flatMap(({ shard }) => shard ?? []);
  const canMerge = intact.length > 0 && remains.some(({ isDamaged }) => isDamaged);
  const night = canMerge ? refOf(mergeShards(intact, output).summary) : null;
  const seen = remains
    .flatMap(({ failures }) => failures)
    .flatMap(entriesOf)
    .filter(({ failedRuns }) => failedRuns > 0)
    .map((entry) => (night === null ? entry : seenIn(night, entry)));
  if (seen.length > 0) {
    checkLedger(output.nightlyDir);
    restoreFailures(output.nightlyDir, seen);
  }
}

/** Names the merged night in place of the shard, so that merging it again gives the same state. */
function seenIn(night: NightlyRef, entry: LedgerEntry): LedgerEntry {
  const renamed = (ref: NightlyRef): NightlyRef => (ref.id === entry.lastSeen.id ? night : ref);
  return { ...entry, firstSeen: renamed(entry.firstSeen), since: renamed(entry.since), lastSeen: night };
}

/** A folder has its failures twice, in its records and in its summary, and either may survive. */
function remainsOf(folder: string) {
  const readWhole = (read: typeof readNightly): StoredNightly | null =>
    unlessDamaged(() => {
      const shard = read(folder);
      tallyNightly(shard);
      return shard;
    });
  const whole = readWhole(readNightly);
  if (whole !== null) {
    return { isDamaged: false, shard: whole, failures: [] };
  }
  const summary = unlessDamaged(() => readSummary(folder));
  const rest = summary === null ? readWhole(readWithoutSummary) : null;
  const shard = rest && { ...rest, doubt: `The ${resultFiles.summary} of ${basename(folder)} cannot be read.` };
  return { isDamaged: true, shard, failures: summary?.failures ?? [] };
}

function isDamage(error: unknown): boolean {
  return errorCode(error) === 'bad-nightly-run' || errorCode(error) === 'not-a-nightly-run';
}

function unlessDamaged<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    if (isDamage(error)) {
      return null;
    }
    throw error;
  }
}

/**
 * Merges the shards of a nightly run, and records it in the ledger. Merging it again, perhaps with
 * more shards, replaces the earlier result. Throws a UsageError if the shards do not belong
 * together, or if one is damaged.
 */
export function mergeShards(unsorted: readonly StoredNightly[], output: NightlyOutput): ManyResult {
  const shards = unsorted.toSorted((a, b) => a.manifest.shard.number - b.manifest.shard.number);
  requireOneNightly(shards);
  const first = shards[0]!;
  const plain = mergeManifests(shards);
  const identify = () => ({ ...plain, ...identityOf(plain, first.manifest, readLedger(output.nightlyDir)) });
  // Catching up may add an earlier merge of these shards to the ledger.
  catchUp(output, identify().id);
  const manifest = identify();

  const folder = join(output.nightlyDir, manifest.id);
  if (existsSync(folder) && existsSync(first.folder) && realpathSync(first.folder) === realpathSync(folder)) {
    return finalizeNightly(tallyNightly(first), endingOf(first.manifest), output);
  }
  makeDirectories(folder, '--nightly-dir');
  const tally = new Tally(manifest.tests);
  function* records(): Generator<RunRecord> {
    for (const shard of shards) {
      for (const stored of shard.records) {
        const record = stored.folder === null ? stored : relocateRun(stored, pathOf(shard));
        tally.add(record);
        yield record;
      }
      tally.endShard();
    }
  }
  const file = new RecordFile(folder, '--nightly-dir');
  try {
    file.rewrite(records());
  } finally {
    if (readdirSync(folder).length === 0) {
      rmdirSync(folder);
    }
  }
  writeManifest(folder, { ...manifest, digest: file.digest });
  for (const shard of shards) {
    wrapWriteErrors(folder, () => copyFiles(join(shard.folder, resultFiles.runs), join(folder, pathOf(shard))));
  }
  return finalizeNightly({ folder, manifest, tally, recordBytes: file.bytes }, endingOf(manifest), output);
}

/** What all shards of a nightly run agree on, by the words for a difference. */
function planOf({ seed, shard, runsPerTest, commit, options }: NightlyManifest) {
  // Each machine may have the project in another folder.
  const system = typeof options['system'] === 'string' ? basename(options['system']) : null;
  return { '--seed': seed, 'number of shards': shard.count, '--seeds': runsPerTest, '--system': system, commit };
}

/** The names of tests have their options. Retests depend on when the shard read the ledger. */
function testNamesOf({ tests }: NightlyManifest): readonly string[] {
  return tests.flatMap(({ name, failure }) => (failure === undefined ? name : [])).sort();
}

function requireOneNightly(shards: readonly StoredNightly[]): void {
  for (const [index, shard] of shards.entries()) {
    for (const other of shards.slice(0, index)) {
      const difference = differenceOf(other.manifest, shard.manifest);
      if (difference !== null) {
        const message = `${other.folder} and ${shard.folder} are not the shards of one nightly run: ${difference}`;
        throw new UsageError('bad-shards', message, {
          remedy: 'Pass one folder for each --shard, such as 1/2 and 2/2, of the same command, commit and --seed.',
        });
      }
    }
  }
}

function differenceOf(a: NightlyManifest, b: NightlyManifest): string | null {
  if (a.shard.number === b.shard.number) {
    return `both are shard ${a.shard.number}`;
  }
  const others = new Map(Object.entries(planOf(b)));
  for (const [name, value] of Object.entries(planOf(a))) {
    const other = others.get(name);
    const isUnknown = name === 'commit' && (value === null || other === null);
    if (value !== other && !isUnknown) {
      return `the ${name} is ${value ?? 'not set'} in one, and ${other ?? 'not set'} in the other`;
    }
  }
  // A machine that lacks something plans other tests. It says so, which keeps the verdict unknown.
  const [unshared] = new Set(testNamesOf(a)).symmetricDifference(new Set(testNamesOf(b)));
  const hasObstacle = [a, b].some(({ obstacles = [] }) => obstacles.length > 0);
  return unshared === undefined || hasObstacle ? null : `only one has the test "${unshared}"`;
}

function mergeManifests(shards: readonly StoredNightly[]): NightlyManifest & { readonly merged: MergedShards } {
  const manifests = shards.map(({ manifest }) => manifest);
  const first = manifests[0]!;
  const distinct = (select: (manifest: NightlyManifest) => readonly string[] | undefined) => [
    ...new Set(manifests.flatMap((manifest) => select(manifest) ?? [])),
  ];

  // Missing shards are no error, but they keep the verdict from being valid.
  const { count } = first.shard;
  const numbers = new Set(manifests.map(({ shard }) => shard.number));
  const missing = Array.from({ length: count }, (_, index) => index + 1).filter((number) => !numbers.has(number));
  const testsByName = new Map(manifests.flatMap(({ tests }) => tests).map((test) => [test.name, test]));
  const plan = createHash('sha256').update(JSON.stringify([planOf(first), testNamesOf(first)]));
  return {
    ...first,
    id: `${first.id}-merged`,
    startedAt: distinct(({ startedAt }) => [startedAt]).sort()[0]!,
    release: distinct(({ release }) => [release]).join(' and '),
    machines: manifests.flatMap(({ machines }) => machines),
    shard: { number: 1, count: 1 },
    missingShards: [...first.missingShards, ...missing.map((number) => `${number}/${count}`)],
    obstacles: [...distinct(({ obstacles }) => obstacles), ...shards.flatMap(({ doubt }) => doubt ?? [])],
    warnings: distinct(({ warnings }) => warnings),
    isFinished: true,
    hasUnfinishedShards: manifests.some((manifest) => endingOf(manifest).wasInterrupted),
    tests: [...testsByName.values()],
    merged: first.merged ?? {
      plan: plan.digest('hex').slice(0, 16),
      shards: manifests.map(({ id, shard: { number } }) => ({ number, id })),
    },
  };
}

/**
 * Returns the id under which the ledger knows these shards' nightly run, if it does: it has one of
 * them, or it is the latest and lacks all of them.
 */
function identityOf(
  { merged }: { readonly merged: MergedShards },
  first: NightlyManifest,
  { nights }: StoredLedger,
): Partial<Pick<NightlyManifest, 'id' | 'merged'>> {
  const known = nights.findLast((night) => {
    const shards = night.merged?.shards ?? [];
    const overlap = merged.shards.filter(({ number }) => shards.some((shard) => shard.number === number));
    const hasOne = overlap.some(({ id, number }) => shards.some((shard) => shard.id === id && shard.number === number));
    const lacksAll = night === nights.at(-1) && night.merged?.plan === merged.plan && overlap.length === 0;
    // A ledger of version 0 names a merged night only after its first shard.
    const isNamedAfterOne = merged.shards.some(({ id }) => night.id === `${id}-merged`);
    return hasOne || lacksAll || isNamedAfterOne || (first.shard.count === 1 && night.id === first.id);
  });
  if (known === undefined) {
    return {};
  }
  const all = new Map([...(known.merged?.shards ?? []), ...merged.shards].map((each) => [JSON.stringify(each), each]));
  return { id: known.id, merged: { ...merged, shards: [...all.values()] } };
}

function pathOf({ manifest }: StoredNightly): string {
  return `${resultFiles.runs}/shard-${manifest.shard.number}`;
}

function copyFiles(fromFolder: string, toFolder: string): void {
  for (const { path } of listFilesRecursive(fromFolder)) {
    const copy = join(toFolder, path);
    mkdirSync(dirname(copy), { recursive: true });
    copyFileSync(join(fromFolder, path), copy);
  }
}

/** Points a run's paths at the copies: `runs/x` becomes `runs/shard-2/x`. */
function relocateRun(run: RunRecord, shardPath: string): RunRecord {
  return mapFolders(run, (path) => path?.replace(resultFiles.runs, shardPath) ?? null);
}
