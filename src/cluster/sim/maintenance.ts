import type { MemoryDisk } from '../../simulator/world/disk.ts';
import type { DataFile, Maintenance } from '../maintenance.ts';
import type { SimNode } from './sim-node.ts';

export function createMaintenance(getNode: (name: string) => SimNode): Maintenance {
  return {
    heldDown: new Set(),
    mayExit: new Set(),
    wipe: async (name) => {
      const node = getNode(name);
      node.host.disk.wipe();
      node.joins = true;
    },
    readFiles: async (name, pattern) =>
      filesAt(getNode(name).host.disk, '/data').filter(({ path }) => pattern.test(path)),
  };
}

function filesAt(disk: MemoryDisk, path: string): readonly DataFile[] {
  const content = disk.content(path);
  if (content === null) {
    return disk.names(path).flatMap((name) => filesAt(disk, `${path}/${name}`));
  }
  return [{ path, content, write: async (bytes) => disk.overwrite(path, bytes) }];
}
