import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { join, sep } from 'node:path';
import type { DiskImage, FileSystem } from '../../base/ports/file-system.ts';
import { ancestorFolders } from '../../system/program.ts';

const emptyDirectory: DiskImage = { kind: 'directory', list: () => [] };

/**
 * Populates a simulated disk for a program's first start. The disk gets the program's package
 * folder or monorepo, the `node_modules` folders that it can import from and a few empty
 * directories. No other files from the real machine are visible, so the program behaves the same
 * wherever the simulation runs. Changes never reach the real disk.
 */
export function provideProgramFiles(files: FileSystem, folder: string, home: string): void {
  // Also provide each folder under its real path, because modules see paths with symlinks resolved.
  // Outer folders come first, because `provide` skips a folder that already exists.
  const ancestors = [folder, realpathSync(folder)].flatMap((path) => ancestorFolders(path).slice(0, -1).reverse());
  const packages = ancestors.map((ancestor) => join(ancestor, 'node_modules')).filter((path) => existsSync(path));
  for (const path of [...ancestors.filter(isMonorepo), folder, ...packages]) {
    for (const alias of [path, realpathSync(path)]) {
      files.provide(alias, createDiskImage(alias));
    }
  }
  for (const path of ['/data', '/tmp', home]) {
    files.provide(path, emptyDirectory);
  }
}

function isMonorepo(folder: string): boolean {
  if (['pnpm-workspace.yaml', 'nx.json', 'rush.json'].some((name) => existsSync(join(folder, name)))) {
    return true;
  }
  const manifest = join(folder, 'package.json');
  return existsSync(manifest) && /"workspaces"\s*:/.test(readFileSync(manifest, 'utf8'));
}

function createDiskImage(folder: string): DiskImage {
  const list = () => {
    const images: [string, DiskImage][] = [];
    // Sort the names, because directory order varies between machines.
    for (const name of readdirSync(folder).sort()) {
      const path = join(folder, name);
      // `statSync` follows symlinks, so each link is replaced by its target. Links to an ancestor
      // directory are skipped to avoid infinite recursion.
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats?.isFile() === true) {
        images.push([name, { kind: 'file', origin: path, size: () => stats.size, read: () => readFileSync(path) }]);
      } else if (stats?.isDirectory() === true && !path.startsWith(realpathSync(path) + sep)) {
        images.push([name, createDiskImage(path)]);
      }
    }
    return images;
  };
  return { kind: 'directory', origin: folder, list };
}
