// Reads the records of a nightly run as a stream, and checks that none is missing. The manifest of
// a finished run has their digest. The summary counts those that there were at its last renewal.

import { join } from 'node:path';
import { formatCount, plural } from '../../base/format.ts';
import { resolveFile } from '../../base/real/folder-files.ts';
import { tryParseJson } from '../../base/value-checks.ts';
import { readLines } from '../../controller/store/stored-logs.ts';
import type { RunRecord } from '../many/record.ts';
import { wasInterrupted } from '../many/record.ts';
import { addToDigest, emptyDigest } from '../many/record-file.ts';
import { resultFiles } from '../many/report/write-report.ts';
import { sumCounts } from '../many/summarize.ts';
import type { RunCounts } from '../many/summary.ts';
import { batchesFile, recordsOfBatch } from './migrations/batches.ts';
import { damagedError, parseStored } from './stored-file.ts';
import type { NightlyManifest } from './stored-schema.ts';
import { recordsFormat } from './stored-schema.ts';

export interface RecordSource {
  readonly folder: string;
  readonly manifest: NightlyManifest;
  /** Whether the manifest has version 0, in which a run could have several lines. */
  readonly mayRepeatRuns: boolean;
  /** The tests of the folder's summary, which must have been read first. Empty if it has none. */
  readonly summarized: readonly { readonly counts: RunCounts }[];
}

/**
 * Yields one record for each run. Throws a UsageError if a line is damaged, or at the end if runs
 * are missing, so the caller must not act on the records before that.
 */
export function* readRecords(source: RecordSource): Generator<RunRecord> {
  const { folder, manifest, mayRepeatRuns, summarized } = source;
  const counts = { valid: 0, others: 0 };
  for (const record of mayRepeatRuns ? bestRecords(() => parseLines(source)) : distinctRecords(source)) {
    if (!wasInterrupted(record)) {
      counts[record.valid === true ? 'valid' : 'others']++;
    }
    yield record;
  }

  const { valid, invalid, inconclusive } = sumCounts(summarized);
  if (counts.valid < valid || counts.others < invalid + inconclusive) {
    const found = `${plural(counts.valid, 'valid run')} and ${plural(counts.others, 'other')}`;
    const expected = `${formatCount(valid)} and ${formatCount(invalid + inconclusive)}`;
    const problem = `has ${found}, but the summary of ${manifest.id} counts ${expected}`;
    throw damagedError(recordsFormat, join(folder, resultFiles.records), problem);
  }
}

/** Without a digest, nothing else would notice a line that was copied. */
function* distinctRecords(source: RecordSource): Generator<RunRecord> {
  const indexes = new Map<string, Set<number>>();
  for (const record of parseLines(source)) {
    if (source.manifest.digest === undefined) {
      if (indexes.get(record.test)?.has(record.index)) {
        const problem = `has run ${record.index} of the test "${record.test}" twice`;
        throw damagedError(recordsFormat, join(source.folder, resultFiles.records), problem);
      }
      indexes.getOrInsertComputed(record.test, () => new Set()).add(record.index);
    }
    yield record;
  }
}

/**
 * Keeps one record of each run, by reading them twice: an invalid one, or else one with a verdict,
 * and among equals the last.
 */
export function* bestRecords(read: () => Iterable<RunRecord>): Generator<RunRecord> {
  const best = new Map<string, Map<number, number>>();
  const ranks = ['unknown', true, false];
  /** One number, to save memory. There are fewer than 2 ** 40 records. */
  const scoreOf = ({ valid }: RunRecord, position: number): number => ranks.indexOf(valid) * 2 ** 40 + position;

  let position = 0;
  for (const record of read()) {
    const scores = best.getOrInsertComputed(record.test, () => new Map());
    scores.set(record.index, Math.max(scores.get(record.index) ?? 0, scoreOf(record, position++)));
  }
  yield* Iterator.from(read()).filter((record, at) => best.get(record.test)?.get(record.index) === scoreOf(record, at));
}

function* parseLines({ folder, manifest }: RecordSource): Generator<RunRecord> {
  const current = resolveFile(folder, resultFiles.records);
  const batches = current === null ? resolveFile(folder, batchesFile) : null;
  const path = current ?? batches;
  const tests = new Set(manifest.tests.map(({ name }) => name));
  let digest = emptyDigest;
  let number = 0;
  let unreadable: string | null = null;

  for (const untrimmed of path === null ? [] : readLines(path)) {
    const where = `${path}, line ${++number},`;
    // This also removes a byte order mark and a carriage return.
    const line = untrimmed.trim();
    if (line === '') {
      continue;
    }
    if (unreadable !== null) {
      throw damagedError(recordsFormat, unreadable, 'is not JSON');
    }
    const document = tryParseJson(line);
    if (document === null) {
      unreadable = where;
      continue;
    }
    digest = addToDigest(digest, line);
    for (const stored of batches === null ? [document] : recordsOfBatch(document, manifest)) {
      const record = parseStored(stored, recordsFormat, where);
      if (!tests.has(record.test)) {
        throw damagedError(recordsFormat, where, `has a test that ${resultFiles.manifest} lacks: ${record.test}`);
      }
      yield record;
    }
  }

  // A process that was killed may have left its last line unfinished.
  if (unreadable !== null && manifest.isFinished) {
    throw damagedError(recordsFormat, unreadable, 'is cut short');
  }
  const { count, checksum } = manifest.digest ?? digest;
  if (count !== digest.count || checksum !== digest.checksum) {
    const found = path === null ? 'is missing' : `has ${plural(digest.count, 'run')}`;
    const problem =
      count === digest.count
        ? `does not match the checksum in ${resultFiles.manifest}`
        : `${found}, but ${resultFiles.manifest} counts ${formatCount(count)}`;
    throw damagedError(recordsFormat, join(folder, resultFiles.records), problem);
  }
}
