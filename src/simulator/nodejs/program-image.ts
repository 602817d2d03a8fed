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
  files.provide(folder, imageOf(folder));
  // A program's packages may also be in the `node_modules` of an ancestor directory.
  for (let outer = dirname(folder); outer !== dirname(outer); outer = dirname(outer)) {
    const packages = join(outer, 'node_modules');
    if (existsSync(packages)) files.provide(packages, imageOf(packages));
  }
  for (const path of ['/data', '/tmp', home]) files.provide(path, emptyDirectory);
}

function imageOf(folder: string): DiskImage {
  const list = () => {
    const images: [string, DiskImage][] = [];
    // Sort the names, because directory order varies between machines.
    for (const name of readdirSync(folder).sort()) {
      const path = join(folder, name);
      // `statSync` follows symlinks, so each link is replaced by its target. Links to an ancestor directory are skipped to avoid infinite recursion.
      const found = statSync(path, { throwIfNoEntry: false });
      if (found?.isFile() === true)
        images.push([name, { kind: 'file', size: () => found.size, read: () => readFileSync(path) }]);
      else if (found?.isDirectory() === true && !path.startsWith(realpathSync(path) + sep))
        images.push([name, imageOf(path)]);
    }
    return images;
  };
  return { kind: 'directory', list };
}
