import type { MemoryDisk } from '../../simulator/world/disk.ts';
import type { DataFile, Maintenance } from '../maintenance.ts';
import type { SimNode } from './sim-node.ts';

/**
 * Lets nemeses wipe or edit the disks of simulated nodes. Nemeses add a node to `heldDown` to keep
 * it from being restarted, and to `mayExit` so that its exit is not reported as a crash.
 */
export function createMaintenance(getNode: (name: string) => SimNode): Maintenance {
  return {
    heldDown: new Set(),
    mayExit: new Set(),
    wipe: async (name) => {
      const node = getNode(name);
      node.host.disk.wipe();
      // Without its data, the node must join the existing cluster when it next starts.
      node.joins = true;
      return [];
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
