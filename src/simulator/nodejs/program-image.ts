import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import type { DiskImage, FileSystem } from '../../base/ports/file-system.ts';

const emptyDirectory: DiskImage = { kind: 'directory', list: () => [] };

/**
 * Populates a simulated disk for a program's first start. The disk gets the program's package folder, the `node_modules` folders that it can import
 * from and a few empty directories. No other files from the real machine are visible, so the program behaves the same wherever the simulation runs.
 * Changes never reach the real disk.
 */
export function provideProgramFiles(files: FileSystem, folder: string, home: string): void {
  files.provide(folder, createDiskImage(folder));
  // A program's packages may also be in the `node_modules` of an ancestor directory.
  for (let ancestor = dirname(folder); ancestor !== dirname(ancestor); ancestor = dirname(ancestor)) {
    const packages = join(ancestor, 'node_modules');
    if (existsSync(packages)) files.provide(packages, createDiskImage(packages));
  }
  for (const path of ['/data', '/tmp', home]) files.provide(path, emptyDirectory);
}

function createDiskImage(folder: string): DiskImage {
  const list = () => {
    const images: [string, DiskImage][] = [];
    // Sort the names, because directory order varies between machines.
    for (const name of readdirSync(folder).sort()) {
      const path = join(folder, name);
      // `statSync` follows symlinks, so each link is replaced by its target. Links to an ancestor directory are skipped to avoid infinite recursion.
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats?.isFile() === true)
        images.push([name, { kind: 'file', size: () => stats.size, read: () => readFileSync(path) }]);
      else if (stats?.isDirectory() === true && !path.startsWith(realpathSync(path) + sep))
        images.push([name, createDiskImage(path)]);
    }
    return images;
  };
  return { kind: 'directory', list };
}
