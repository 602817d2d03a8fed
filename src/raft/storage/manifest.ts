// A backup's *manifest* lists its files with their sizes and hashes, so that a restore can detect
// an incomplete or damaged backup.

import { createHash } from 'node:crypto';
import { ChaosError } from '../../base/errors.ts';
import { list, record, text, u53 } from '../codec/values.ts';
import type { Directory } from './directory.ts';
import { decodeFile, encodeFile, type FileKind } from './file-format.ts';

export const manifestName = 'backup-manifest';

interface FileSummary {
  readonly name: string;
  readonly bytes: number;
  readonly sha256: string;
}

/**
 * The contents of a backup's manifest. It is written last, so it also proves that the backup was
 * completed.
 */
export interface Manifest {
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly files: readonly FileSummary[];
}

const readChunkBytes = 1024 * 1024;
const summaries = list(record<FileSummary>((field) => ({ name: field(text), bytes: field(u53), sha256: field(text) })));
const manifest = record<Manifest>((field) => ({
  lastTerm: field(u53),
  lastIndex: field(u53),
  files: field(summaries),
}));
const manifestFile: FileKind = {
  magic: 'RAFTBACK',
  version: 1,
  corruptionError: (path, _, problem) => corruptBackupError(path, problem),
};

export function corruptBackupError(path: string, problem: string): ChaosError {
  return new ChaosError('corrupt-backup', `${path} ${problem}`, {
    remedy: 'Copy the whole backup again into another directory, or use another backup.',
  });
}

/** Completes a backup by writing its manifest, which lists all its files. */
export async function storeManifest(backup: Directory, last: Omit<Manifest, 'files'>): Promise<void> {
  const files: FileSummary[] = [];
  for (const name of await backup.listDataFiles()) {
    files.push(await summarize(backup, name));
  }
  await backup.replace(manifestName, encodeFile(manifestFile, manifest, { ...last, files }));
}

/**
 * Returns the directory's manifest, or null if it has none. Throws `corrupt-backup` if a file is
 * missing, changed or not listed.
 */
export async function verifyManifest(backup: Directory): Promise<Manifest | null> {
  const stored = await backup.read(manifestName);
  if (stored === null) {
    return null;
  }
  const decoded = decodeFile(manifestFile, manifest, backup.pathOf(manifestName), stored);

  const names = await backup.listDataFiles();
  for (const { name, bytes, sha256 } of decoded.files) {
    const path = backup.pathOf(name);
    if (!names.includes(name)) {
      throw corruptBackupError(path, 'is missing from the backup');
    }
    const actual = await summarize(backup, name);
    if (actual.bytes !== bytes) {
      throw corruptBackupError(path, `has ${actual.bytes} bytes, but was backed up with ${bytes}`);
    }
    if (actual.sha256 !== sha256) {
      throw corruptBackupError(path, 'has changed since the backup: its checksum differs');
    }
  }

  // Ignore `lost+found`, which exists if the backup is at the root of a file system.
  const unlistedFile = names.find(
    (name) => name !== manifestName && name !== 'lost+found' && !decoded.files.some((file) => file.name === name),
  );
  if (unlistedFile !== undefined) {
    throw corruptBackupError(backup.pathOf(unlistedFile), 'is not in the manifest');
  }
  return decoded;
}

/**
 * Returns a file's size and hash. The hash is SHA-256, because these files contain CRCs: the CRC of
 * a whole file does not change if a block is replaced together with its own trailing CRC.
 */
async function summarize(directory: Directory, name: string): Promise<FileSummary> {
  const file = await directory.open(name, 'read');
  const hash = createHash('sha256');
  let bytes = 0;
  for (let isLast = false; !isLast;) {
    const chunk = await file.closeOnError(() => file.read(bytes, readChunkBytes));
    hash.update(chunk);
    bytes += chunk.length;
    isLast = chunk.length < readChunkBytes;
  }
  await file.close();
  return { name, bytes, sha256: hash.digest('hex') };
}
