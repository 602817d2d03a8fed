// Carries a shard's results in its pod's log, which outlives the container and needs neither a
// volume nor credentials. There is a line for each run's folder, and a last one for the records:
//
//   raft-chaos-run <{ path, files }>
//   raft-chaos-shard <{ manifest, records }>
//
// Each document is JSON, compressed with Brotli and encoded in Base64.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import * as v from 'valibot';
import { shortenError } from '../../../base/error-text.ts';
import { asChaosError, ChaosError } from '../../../base/errors.ts';
import { listFilesRecursive } from '../../../base/real/folder-files.ts';
import { sightingsOf } from '../../many/failures.ts';
import type { RunRecord } from '../../many/record.ts';
import { mapFolders } from '../../many/record.ts';
import { withFormat } from '../../many/record-file.ts';
import type { Shard } from '../../many/summary.ts';
import { groupOf } from '../../many/tally.ts';
import type { StoredNightly } from '../folder.ts';
import { parseStored, withVersion, wrapWriteErrors } from '../stored-file.ts';
import { bestRecords } from '../stored-records.ts';
import { manifestFormat, recordsFormat, runFilesSchema } from '../stored-schema.ts';

/** A pod's log holds so few records that they are kept in memory. */
export interface ShardResults extends StoredNightly {
  readonly records: readonly RunRecord[];
}

const prefixes = { run: 'raft-chaos-run ', shard: 'raft-chaos-shard ' } as const;
/** The kubelet rotates a log at 10 MiB by default, and serves only the newest file. */
const maxLogChars = 7 * 2 ** 20;
/** The records of this many runs take about half of the log, which leaves room for examples. */
export const maxShardRuns = 25_000;
/** The limit on the decompressed size of a line. */
const maxLineBytes = 256 * 2 ** 20;
const maxFolders = 20;
const maxExamplesPerFailure = 3;

/**
 * Encodes a shard's results as log lines. Adds the folders of a few example runs for each failure,
 * as far as they fit into the log.
 */
export function encodeShard(shard: ShardResults): readonly string[] {
  const { folder, manifest, records } = shard;
  const lastLine = encodeLine(prefixes.shard, {
    manifest: withVersion(manifest, manifestFormat),
    records: records.map(withFormat),
  });
  const lines = [lastLine];
  let totalChars = lastLine.length;
  for (const path of exampleFolders(shard).slice(0, maxFolders)) {
    const line = encodeRunFolder(folder, path);
    if (line !== null && totalChars + line.length <= maxLogChars) {
      lines.unshift(line);
      totalChars += line.length;
    }
  }
  return lines;
}

/**
 * Lists the folders of the best example of each failure, then of the second best, and so on. The
 * best examples are runs that have been shrunk, or whose cause is known.
 */
function exampleFolders({ manifest, records: runs }: ShardResults): readonly string[] {
  // A *sighting* groups the runs that failed in the same way, with the best example first.
  const failed = sightingsOf(
    runs.map((run) =>
      groupOf({
        ...run,
        signatures: [...(run.valid === false ? run.signatures : []), ...(run.loggedErrors ?? [])],
      }),
    ),
    manifest.tests,
  ).map((sighting) => sighting.examples);
  const groups = [...failed, runs.filter(({ valid }) => valid === 'unknown')];

  const examples: RunRecord[] = [];
  for (let rank = 0; rank < maxExamplesPerFailure; rank++) {
    examples.push(...groups.flatMap((group) => group[rank] ?? []));
  }
  return examples.flatMap((run) => [...Object.values(run.shrunk ?? {}), run.folder]).filter((path) => path != null);
}

/** Returns null if the run is too large. */
function encodeRunFolder(nightlyFolder: string, path: string): string | null {
  const folder = join(nightlyFolder, path);
  const files = listFilesRecursive(folder);
  // JSON takes up to six characters for a byte, so an eighth of the limit leaves a margin.
  if (files.reduce((sum, { bytes }) => sum + bytes, 0) > maxLineBytes / 8) {
    return null;
  }
  // Latin-1 preserves any bytes, and compresses better than Base64.
  const contents = files.map((file) => [file.path, readFileSync(join(folder, file.path), 'latin1')]);
  return encodeLine(prefixes.run, { path, files: contents });
}

/**
 * Decodes an untrusted log, and writes its runs to `folder`. Throws a ChaosError with the code
 * `bad-shard-log` unless it has the results of `shard`.
 */
export function decodeShard(log: string, shard: Shard, folder: string): ShardResults {
  const lines = log.trimEnd().split('\n');
  const last = lines.findLast((line) => line.startsWith(prefixes.shard));
  if (last === undefined) {
    throw badLogError(`it ends with: ${shortenError(lines.slice(-3).join(' '))}`);
  }
  const { manifest, records } = decodeLine(last, parseResults);
  if (manifest.shard.number !== shard.number || manifest.shard.count !== shard.count) {
    throw badLogError(`it is that of shard ${manifest.shard.number}/${manifest.shard.count}`);
  }

  const stored = new Set<unknown>();
  for (const line of lines.filter((line) => line.startsWith(prefixes.run)).slice(-maxFolders)) {
    const { path, files } = decodeLine(line, (document) => v.parse(runFilesSchema, document));
    for (const [name, content] of files) {
      wrapWriteErrors(join(folder, path, name), (file) => {
        mkdirSync(dirname(file), { recursive: true });
        writeFileSync(file, content, 'latin1');
      });
    }
    stored.add(path);
  }

  // The report must not link to folders that did not fit into the log.
  const ifStored = (path: string | null): string | null => (stored.has(path) ? path : null);
  return { folder, manifest, records: records.map((record) => mapFolders(record, ifStored)) };
}

function parseResults(document: unknown): Omit<ShardResults, 'folder'> {
  const stored = v.parse(v.object({ manifest: v.unknown(), records: v.array(v.unknown()) }), document);
  const manifest = parseStored(stored.manifest, manifestFormat, 'its manifest');
  const records = stored.records.map((record) => parseStored(record, recordsFormat, 'a record'));
  if (!records.every(({ test }) => manifest.tests.some(({ name }) => name === test))) {
    throw new ChaosError('bad-shard-log', 'a record belongs to an unknown test');
  }
  return { manifest, records };
}

/**
 * Combines two attempts at one shard, as when Kubernetes has replaced a pod. If both executed the
 * same run, an invalid record is kept, or else one with a verdict. In a tie, the finished attempt
 * wins.
 */
export function mergeAttempts(a: ShardResults, b: ShardResults): ShardResults {
  const [other, preferred] = b.manifest.isFinished ? [a, b] : [b, a];
  const records = [...bestRecords(() => [...other.records, ...preferred.records])];
  return { ...preferred, records: records.sort((x, y) => x.index - y.index) };
}

function encodeLine(prefix: string, document: object): string {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 5 };
  return prefix + brotliCompressSync(JSON.stringify(document), { params }).toString('base64');
}

function decodeLine<Document>(line: string, parse: (document: unknown) => Document): Document {
  try {
    const compressed = Buffer.from(line.slice(line.indexOf(' ') + 1), 'base64');
    const json = brotliDecompressSync(compressed, { maxOutputLength: maxLineBytes }).toString();
    return parse(JSON.parse(json));
  } catch (thrown) {
    throw badLogError(shortenError(asChaosError(thrown, 'it is corrupt').message));
  }
}

function badLogError(reason: string): ChaosError {
  return new ChaosError('bad-shard-log', `its log has no results: ${reason}`);
}
