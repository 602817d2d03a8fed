import { ByteReader, ByteWriter, readU32, writeU32 } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import { checksum } from '../checksum.ts';
import type { Codec } from '../codec/values.ts';
import { replacementRemedy } from '../errors.ts';

/**
 * Every storage file begins with a preamble. Its layout must never change, so that any version can
 * recognize files written by any other:
 *
 *   magic (8 bytes) | format version (u32) | checksum of these twelve bytes (u32)
 */
export const preambleBytes = 16;
const versionOffset = 8;
const preambleChecksumOffset = 12;

export interface FileKind {
  readonly magic: string;
  readonly version: number;
  /** Creates the error for a corrupt file of this kind. */
  readonly corruptionError: (path: string, offset: number, problem: string) => ChaosError;
}

function fileKind(magic: string, code: string, explanation: string): FileKind {
  const remedy = `${explanation} ${replacementRemedy()}`;
  return {
    magic,
    version: 3,
    corruptionError: (path, offset, problem) =>
      Object.assign(new ChaosError(code, `${path} ${problem} (offset ${offset})`, { remedy }), { path, offset }),
  };
}

export const logFile = fileKind(
  'RAFTCLOG',
  'corrupt-log',
  'A node cannot start with a corrupt log, because it may have lost votes or acknowledged entries.',
);

export const snapshotFile = fileKind(
  'RAFTSNAP',
  'corrupt-snapshot',
  'The log entries that it covers were compacted, so this node has no other copy.',
);

export const bootFile = fileKind(
  'RAFTBOOT',
  'corrupt-boot',
  'This file stores the node ID, the initial members and the boot count.',
);

/** The file with the random IDs that identify this data directory and the cluster's log. */
export const identityFile: FileKind = { ...bootFile, magic: 'RAFTIDEN' };
/** The file that records how far the log has been synced. */
export const markFile: FileKind = { ...logFile, magic: 'RAFTMARK' };

/** Encodes a complete file: preamble | checksum of the content (u32) | content. */
export function encodeFile<T>(kind: FileKind, codec: Codec<T>, value: T): Uint8Array {
  const content = new ByteWriter();
  codec.write(content, value);
  const body = content.finish();
  const writer = new ByteWriter();
  writePreamble(writer, kind);
  return writer.u32(checksum(body)).raw(body).finish();
}

/** Decodes a file produced by `encodeFile`. Throws if the file is corrupt. */
export function decodeFile<T>(kind: FileKind, codec: Codec<T>, path: string, bytes: Uint8Array): T {
  checkPreamble(kind, path, bytes);
  try {
    const reader = new ByteReader(bytes, preambleBytes);
    if (reader.u32() !== checksum(bytes, preambleBytes + 4)) {
      throw kind.corruptionError(path, preambleBytes, 'has a checksum mismatch');
    }
    const content = codec.read(reader);
    reader.finish();
    return content;
  } catch (error) {
    if (!(error instanceof ChaosError) || error.code !== 'malformed') {
      throw error;
    }
    throw kind.corruptionError(path, preambleBytes, `is unreadable: ${error.message}`);
  }
}

export function writePreamble(writer: ByteWriter, { magic, version }: Pick<FileKind, 'magic' | 'version'>): void {
  writer.text(magic).u32(version).u32(preambleChecksum(magic, version));
}

/**
 * Throws unless the file begins with this kind's preamble and has the format version that this
 * program supports.
 */
export function checkPreamble({ magic, version, corruptionError }: FileKind, path: string, file: Uint8Array): void {
  if (file.length < preambleBytes) {
    throw corruptionError(path, 0, 'has a truncated header');
  }

  const fileVersion = readU32(file, versionOffset);
  const hasMagic = [...magic].every((letter, index) => file[index] === letter.charCodeAt(0));
  if (!hasMagic || readU32(file, preambleChecksumOffset) !== preambleChecksum(magic, fileVersion)) {
    throw corruptionError(path, 0, 'has a corrupt header');
  }

  if (fileVersion !== version) {
    throw new ChaosError(
      'wrong-version',
      `${path} has unsupported format version ${fileVersion}, expected ${version}`,
      {
        remedy: 'Keep the directory, which is not damaged. Use the version of the library that wrote it.',
      },
    );
  }
}

function preambleChecksum(magic: string, version: number): number {
  const bytes = new Uint8Array(preambleChecksumOffset);
  bytes.set(new TextEncoder().encode(magic));
  writeU32(bytes, versionOffset, version);
  return checksum(bytes);
}
