import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { writeSparseFile } from '../../base/real/sparse-file.ts';

/**
 * Extracts the regular files from a tar stream. `mapPath` maps each archive path, which may be
 * malicious, to a path on disk, or to null to skip the file. Rejects with a ChaosError if a file
 * cannot be written.
 *
 * If a node truncates a file while it is being copied, the container engine's stream ends in the
 * middle of that file. This function keeps all the bytes received up to then. The `tar-stream`
 * package is not used because it would drop the last of those bytes.
 */
export async function untar(archive: AsyncIterable<Buffer>, mapPath: (path: string) => string | null): Promise<void> {
  const chunks = archive[Symbol.asyncIterator]();
  try {
    await extract(new ByteReader(chunks), mapPath);
  } finally {
    // Close the stream explicitly. Padding may follow the end-of-archive marker, and unread bytes
    // would keep the connection open.
    await chunks.return?.();
  }
}

/**
 * Each entry of an archive is a header block, and its content padded to whole blocks. A path that
 * is too long for the header comes in an entry of its own, before the file's.
 */
async function extract(reader: ByteReader, mapPath: (path: string) => string | null): Promise<void> {
  let longPath: string | null = null;
  for (;;) {
    const header = await reader.readExactly(blockSize);
    if (header === null || header.every((byte) => byte === 0)) {
      return;
    }
    const size = parseSize(header);
    const padding = (blockSize - (size % blockSize)) % blockSize;
    const kind = String.fromCharCode(header[kindOffset]!);

    if (kind === kinds.paxHeader || kind === kinds.gnuLongName) {
      const content = await reader.readExactly(size);
      if (content === null) {
        return;
      }
      longPath = kind === kinds.paxHeader ? (paxPath(content) ?? longPath) : cString(content);
    } else {
      const isRegularFile = kind === kinds.file || kind === kinds.oldFile;
      const target = isRegularFile ? mapPath(longPath ?? parsePath(header)) : null;
      longPath = null;
      if (!(await copy(reader, size, target))) {
        return;
      }
    }
    await reader.readExactly(padding);
  }
}

const blockSize = 512;
const kindOffset = 156;
const kinds = { file: '0', oldFile: '\0', paxHeader: 'x', gnuLongName: 'L' };
/** The byte ranges of a header's fields. */
const fields = { name: [0, 100], size: [124, 136], magic: [257, 262], prefix: [345, 500] } as const;

/** Reads a stream in pieces of the caller's size, whatever the size of its chunks. */
class ByteReader {
  readonly #chunks: AsyncIterator<Buffer>;
  #buffered: Buffer = Buffer.alloc(0);

  constructor(chunks: AsyncIterator<Buffer>) {
    this.#chunks = chunks;
  }

  /** Reads exactly `size` bytes. Null if the stream ends first. */
  async readExactly(size: number): Promise<Buffer | null> {
    return (await this.#fillTo(size)) ? this.#take(size) : null;
  }

  /** Reads between 1 and `maxBytes` bytes. Null at the end of the stream. */
  async readUpTo(maxBytes: number): Promise<Buffer | null> {
    return (await this.#fillTo(1)) ? this.#take(maxBytes) : null;
  }

  /** Resolves to false if the stream ends before `minBytes` are buffered. */
  async #fillTo(minBytes: number): Promise<boolean> {
    while (this.#buffered.length < minBytes) {
      const next = await this.#chunks.next();
      if (next.done) {
        return false;
      }
      this.#buffered = this.#buffered.length === 0 ? next.value : Buffer.concat([this.#buffered, next.value]);
    }
    return true;
  }

  #take(maxBytes: number): Buffer {
    const bytes = this.#buffered.subarray(0, maxBytes);
    this.#buffered = this.#buffered.subarray(maxBytes);
    return bytes;
  }
}

/**
 * Copies one file from the archive, or skips it if `target` is null. Returns false if the stream
 * ends partway through the file.
 */
async function copy(reader: ByteReader, size: number, target: string | null): Promise<boolean> {
  let remainingBytes = size;
  async function* content(): AsyncGenerator<Buffer> {
    while (remainingBytes > 0) {
      const bytes = await reader.readUpTo(remainingBytes);
      if (bytes === null) {
        return;
      }
      remainingBytes -= bytes.length;
      yield bytes;
    }
  }
  await (target === null ? finished(Readable.from(content()).resume()) : writeSparseFile(target, content()));
  return remainingBytes === 0;
}

/**
 * Reads the file size from a tar header. The size is stored in octal or, for files of 8 GiB or
 * more, in binary with the high bit set.
 */
function parseSize(header: Buffer): number {
  const size = header.subarray(...fields.size);
  if ((size[0]! & 0x80) !== 0) {
    return Number(size.readBigUInt64BE(size.length - 8));
  }
  return Number.parseInt(cString(size).trim() || '0', 8);
}

function parsePath(header: Buffer): string {
  const name = cString(header.subarray(...fields.name));
  const isUstar = header.toString('latin1', ...fields.magic) === 'ustar';
  const prefix = isUstar ? cString(header.subarray(...fields.prefix)) : '';
  return prefix === '' ? name : `${prefix}/${name}`;
}

/**
 * Returns the `path` value from a pax extended header, or null if there is none. The header
 * consists of `LENGTH KEY=VALUE\n` records, where LENGTH covers the whole record.
 */
function paxPath(content: Buffer): string | null {
  for (let offset = 0; offset < content.length;) {
    const length = Number.parseInt(content.toString('latin1', offset, offset + 20), 10);
    if (!(length > 0)) {
      return null;
    }
    const record = content.toString('utf8', offset, offset + length - 1);
    const assignment = record.slice(record.indexOf(' ') + 1);
    if (assignment.startsWith('path=')) {
      return assignment.slice('path='.length);
    }
    offset += length;
  }
  return null;
}

function cString(bytes: Buffer): string {
  const end = bytes.indexOf(0);
  return bytes.toString('utf8', 0, end === -1 ? bytes.length : end);
}
