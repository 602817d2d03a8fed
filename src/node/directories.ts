import { formatAddress } from '../base/ports/network.ts';
import { recoverCluster } from '../raft/recovery.ts';
import { decodeBoot } from '../raft/storage/boot-record.ts';
import { decodeIdentity } from '../raft/storage/identity.ts';
import type { BackupObserver, DirectoryObserver, StoredFiles } from '../system/observer.ts';
import type { TestedNode } from '../system/tested-node.ts';
import type { StatusResponse } from './program/client-api.ts';
import { peerPort } from './program/settings.ts';
import { simulatedDirectory } from './simulated-log.ts';

/** Returns an observer that checks how this project's Raft nodes handle copies and backups of their data directories. */
export function raftDirectories(): DirectoryObserver {
  return {
    isKnown: (node, disks) => {
      const own = identityOn(disks.get(node));
      const others = [...disks].filter(([name]) => name !== node).map(([, disk]) => identityOn(disk));
      return (
        own !== null &&
        others.every(
          (other) =>
            other?.peerDirectoryIds.get(node) === own.directoryId &&
            other.peerIncarnations.get(node)?.id === own.incarnationIds.at(-1),
        )
      );
    },
    refusal: /is refused by .*(?:a copy or an old backup|another directory).*/,
    // Do not test backups with the `deliveries` application. It keeps its messages in its own database instead of a state machine, and backups do not
    // include that database.
    backups: ({ application }) => (application === 'deliveries' ? undefined : backups),
  };
}

function identityOn(disk: StoredFiles | undefined) {
  const [boot, identity] = ['boot', 'identity'].map((name) => disk?.content(`${simulatedDirectory}/${name}`) ?? null);
  return boot && identity ? { ...decodeBoot('boot', boot), ...decodeIdentity('identity', identity) } : null;
}

const backups: BackupObserver = {
  replaced: simulatedDirectory,
  take: (through, path) => through.post('/backup', { path }),
  restore: (world, path, { name: self, host }) => {
    const address = formatAddress({ host, port: peerPort });
    return recoverCluster({ from: path, path: simulatedDirectory, self, address }, world);
  },
  position: async (node) => (await node.get<StatusResponse>('/status')).position,
  firstDifference: async (one, other, count) => {
    const [these, those] = await Promise.all([messagesOf(one), messagesOf(other)]);
    // The original may have restarted meanwhile, and then has not applied all of its messages again yet.
    for (let index = 0; index < Math.min(count, these.length); index++)
      if (these[index] !== those[index]) return index + 1;
    return null;
  },
};

async function messagesOf(node: TestedNode): Promise<readonly string[]> {
  return (await node.get<{ readonly messages: readonly string[] }>('/deliveries?from=1')).messages;
}
