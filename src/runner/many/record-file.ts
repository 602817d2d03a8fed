// Writes `records.jsonl`, which has one line for each run, and keeps a checksum of those lines.

import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { writeError } from '../../base/errors.ts';
import { replaceFile } from '../../base/real/folder-files.ts';
import { readLines } from '../../controller/store/stored-logs.ts';
import type { RunRecord } from './record.ts';
import { resultFiles } from './report/write-report.ts';

/** The version that each line has in its field `format`. */
export const recordFormat = 2;

/** Shows whether a file has the lines that were written, in any order and with any line ends. */
export interface RecordDigest {
  readonly count: number;
  /** The sum of the lines' CRC-32, modulo 2 ** 32. */
  readonly checksum: number;
}

export const emptyDigest: RecordDigest = { count: 0, checksum: 0 };

/** Adds a line without its line end, or removes it if `sign` is -1. */
export function addToDigest({ count, checksum }: RecordDigest, line: string, sign: 1 | -1 = 1): RecordDigest {
  return { count: count + sign, checksum: (checksum + sign * crc32(line)) >>> 0 };
}

export function withFormat(record: RunRecord): RunRecord & { readonly format: number } {
  return { format: recordFormat, ...record };
}

const chunkChars = 1 << 16;

/**
 * All methods throw a ChaosError if the file cannot be written, and then leave its lines intact.
 */
export class RecordFile {
  readonly #path: string;
  readonly #flag: string;
  digest = emptyDigest;
  bytes = 0;

  /** Assumes that there is no such file yet. `flag` is the one that chooses another folder. */
  constructor(folder: string, flag: string) {
    this.#path = join(folder, resultFiles.records);
    this.#flag = flag;
  }

  append(record: RunRecord): void {
    const line = lineOf(record);
    this.#write(() => appendFileSync(this.#path, `${line}\n`));
    this.digest = addToDigest(this.digest, line);
    this.bytes += Buffer.byteLength(line) + 1;
  }

  /** Replaces the file atomically. `records` may be read from it meanwhile. */
  rewrite(records: Iterable<RunRecord>): void {
    this.#rewriteLines(Iterator.from(records).map(lineOf));
  }

  /** Replaces a record that was appended. This copies the file, but few runs are shrunk. */
  replace(original: RunRecord, record: RunRecord): void {
    const [from, to] = [lineOf(original), lineOf(record)];
    const { digest } = this;
    this.#rewriteLines(readLines(this.#path).map((line) => (line === from ? to : line)));
    // The digest must not adopt what someone else has done to the file.
    this.digest = addToDigest(addToDigest(digest, from, -1), to);
  }

  #rewriteLines(lines: Iterable<string>): void {
    let [digest, bytes] = [emptyDigest, 0];
    function* chunks(): Generator<string> {
      let chunk = '';
      for (const line of lines) {
        digest = addToDigest(digest, line);
        bytes += Buffer.byteLength(line) + 1;
        chunk += `${line}\n`;
        if (chunk.length > chunkChars) {
          yield chunk;
          chunk = '';
        }
      }
      yield chunk;
    }
    this.#write(() => replaceFile(this.#path, chunks()));
    [this.digest, this.bytes] = [digest, bytes];
  }

  #write(write: () => void): void {
    try {
      write();
    } catch (thrown) {
      throw writeError(thrown, this.#path, this.#flag);
    }
  }
}

function lineOf(record: RunRecord): string {
  return JSON.stringify(withFormat(record));
}
