// `run --seeds` stores its runs beside all others, where `runs/latest` and `list runs` find them.
// Its own folder gets hard links to their files, so that it can be copied alone.

import { copyFileSync, existsSync, linkSync, mkdirSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { writeError } from '../../base/errors.ts';
import { listFilesRecursive } from '../../base/real/folder-files.ts';
import { mapFolders, type RunRecord } from './record.ts';
import { resultFiles } from './report/write-report.ts';

/** Returns a record whose runs are inside `folder`, to which its paths are relative. */
export function withOwnRuns(record: RunRecord, folder: string): RunRecord {
  return mapFolders(record, (path) => {
    if (path === null) {
      return null;
    }
    const own = posix.join(resultFiles.runs, ...path.split('/').slice(-2));
    if (!existsSync(join(folder, own))) {
      for (const file of listFilesRecursive(join(folder, path))) {
        link(join(folder, path, file.path), join(folder, own, file.path));
      }
    }
    return own;
  });
}

function link(from: string, to: string): void {
  try {
    mkdirSync(dirname(to), { recursive: true });
    linkSync(from, to);
  } catch {
    // Some file systems have no hard links.
    try {
      copyFileSync(from, to);
    } catch (error) {
      throw writeError(error, to);
    }
  }
}
