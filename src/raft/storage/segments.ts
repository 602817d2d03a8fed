import { ByteWriter, writeU32 } from '../../base/bytes.ts';
import { checksum } from '../checksum.ts';
import type { Directory, OpenFile } from './directory.ts';
import { checkPreamble, logFile, preambleBytes, writePreamble } from './file-format.ts';
import { sectorBytes } from './fragments.ts';

/**
 * The log consists of segment files named `log-00000001.wal` and so on. Records follow the header,
 * which occupies the first sector of each segment:
 *
 *   preamble | segment number (u53) | checksum of the number (u32) | zeros
 *
 * The preamble identifies the file's type and format version. A u53 is a non-negative safe integer,
 * stored in 8 bytes.
 *
 * A segment gets its final name only after its header is durable. An incomplete header therefore
 * indicates corruption, not a torn write.
 */
export const segmentHeaderBytes = sectorBytes;

/** The temporary file name used for a segment until its header is durable. */
export const segmentTempName = 'log-draft.tmp';

const segmentNamePattern = /^log-([0-9]{8,})\.wal$/;

export interface OpenSegment {
  readonly number: number;
  readonly file: OpenFile;
  /** The offset of the next record. */
  end: number;
}

export function segmentNameOf(number: number): string {
  return `log-${String(number).padStart(8, '0')}.wal`;
}

/** Extracts the segment numbers from a directory listing, in ascending order. */
export function segmentNumbers(names: readonly string[]): number[] {
  return names.flatMap((name) => segmentNamePattern.exec(name)?.slice(1).map(Number) ?? []).sort((a, b) => a - b);
}

/** Creates an empty segment and makes it durable. */
export async function createSegment(directory: Directory, number: number): Promise<OpenSegment> {
  const file = await directory.create(segmentTempName, segmentHeader(number));
  await file.closeOnError(() => directory.rename(segmentTempName, segmentNameOf(number)));
  return { number, file, end: segmentHeaderBytes };
}

export function checkSegmentHeader(path: string, number: number, file: Uint8Array): void {
  checkPreamble(logFile, path, file);
  if (segmentHeader(number).some((byte, index) => file[index] !== byte)) {
    throw logFile.corruptionError(path, 0, `does not have the header of segment ${number}`);
  }
}

function segmentHeader(number: number): Uint8Array {
  const writer = new ByteWriter(segmentHeaderBytes);
  writePreamble(writer, logFile);
  writer.u53(number).u32(0);
  const header = new Uint8Array(segmentHeaderBytes);
  header.set(writer.finish());
  writeU32(header, preambleBytes + 8, checksum(header, preambleBytes, preambleBytes + 8));
  return header;
}
