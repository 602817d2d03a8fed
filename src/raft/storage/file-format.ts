import { ByteReader, ByteWriter, putU32, u32At } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import { checksum } from '../checksum.ts';

/**
 * Every storage file begins with a preamble. Its layout must never change, so that any version can recognize files written by any other:
 *
 *   magic (8 bytes) | format version (u32) | checksum of these twelve bytes (u32)
 */
export const preambleBytes = 16;

export interface FileKind {
  readonly magic: string;
  readonly version: number;
  /** Creates the error for a corrupt file of this kind. */
  readonly damaged: (path: string, offset: number, what: string) => ChaosError;
}

export const logFile: FileKind = {
  magic: 'RAFTCLOG',
  version: 1,
  damaged: (path, offset, what) =>
    new ChaosError('corrupt-log', `${path} ${what} (offset ${offset})`, {
      remedy:
        'The node does not start on a damaged log: it may have forgotten its promises. Restore the file, or empty the directory of this node and let it join again under a new name.',
    }),
};

export const snapshotFile: FileKind = {
  magic: 'RAFTSNAP',
  version: 1,
  damaged: (path, offset, what) =>
    new ChaosError('corrupt-snapshot', `${path} ${what} (offset ${offset})`, {
      remedy:
        'The log entries that it replaced are deleted, so nothing else holds this state. Restore the file, or empty the directory of this node and let it join again under a new name.',
    }),
};

export const bootFile: FileKind = {
  magic: 'RAFTBOOT',
  version: 1,
  damaged: (path, offset, what) =>
    new ChaosError('corrupt-boot', `${path} ${what} (offset ${offset})`, {
      remedy:
        'The file names the owner of the directory and the founders of the cluster, and counts the starts of the node. Restore the file, or empty the directory of this node and let it join again under a new name.',
    }),
};

export const identityFile: FileKind = { ...bootFile, magic: 'RAFTIDEN' };
export const markFile: FileKind = { ...logFile, magic: 'RAFTMARK' };

/** Encodes a complete file: preamble | checksum of the content (u32) | content. */
export function sealedFile(kind: FileKind, content: ByteWriter): Uint8Array {
  const body = content.finish();
  const writer = new ByteWriter();
  writePreamble(writer, kind);
  return writer.u32(checksum(body)).raw(body).finish();
}

/** Decodes a file produced by `sealedFile`. Throws if the file is corrupt. */
export function openedFile<T>(kind: FileKind, path: string, bytes: Uint8Array, read: (content: ByteReader) => T): T {
  checkPreamble(kind, path, bytes);
  try {
    const reader = new ByteReader(bytes, preambleBytes);
    if (reader.u32() !== checksum(bytes, preambleBytes + 4)) {
      throw kind.damaged(path, preambleBytes, 'has a wrong checksum');
    }
    const content = read(reader);
    reader.finish();
    return content;
  } catch (error) {
    if (!(error instanceof ChaosError) || error.code !== 'malformed') throw error;
    throw kind.damaged(path, preambleBytes, `is unreadable: ${error.message}`);
  }
}

export function writePreamble(writer: ByteWriter, { magic, version }: Pick<FileKind, 'magic' | 'version'>): void {
  writer.text(magic).u32(version).u32(preambleSum(magic, version));
}

/** Throws unless the file begins with this kind's preamble and has the format version that this program supports. */
export function checkPreamble({ magic, version, damaged }: FileKind, path: string, file: Uint8Array): void {
  if (file.length < preambleBytes) throw damaged(path, 0, 'ends within its header');
  const found = u32At(file, 8);
  const begins = [...magic].every((letter, at) => file[at] === letter.charCodeAt(0));
  if (!begins || u32At(file, 12) !== preambleSum(magic, found)) throw damaged(path, 0, 'has a damaged header');
  if (found !== version) {
    throw new ChaosError('wrong-version', `${path} has the format version ${found}; this program reads ${version}`, {
      remedy: `Start the node with the version of the program that wrote the file, or empty its directory and let it join again under a new name.`,
    });
  }
}

function preambleSum(magic: string, version: number): number {
  const bytes = new Uint8Array(12);
  bytes.set(new TextEncoder().encode(magic));
  putU32(bytes, 8, version);
  return checksum(bytes);
}
