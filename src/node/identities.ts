import { decodeBoot } from '../raft/storage/boot-record.ts';
import { decodeIdentity } from '../raft/storage/identity.ts';
import type { StoredFiles } from '../system/observer.ts';
import { simulatedDirectory } from './simulated-log.ts';

/**
 * Whether every other node has recorded the ids of this node's data directory and of its latest
 * incarnation. An incarnation is one start of a node, and gets a random id.
 */
export function isKnownToPeers(node: string, disks: ReadonlyMap<string, StoredFiles>): boolean {
  const identity = readIdentity(disks.get(node));
  if (identity === null) {
    return false;
  }
  const peers = [...disks].filter(([name]) => name !== node).map(([, disk]) => readIdentity(disk));
  return peers.every(
    (peer) =>
      peer?.peerDirectoryIds.get(node) === identity.directoryId &&
      peer.peerIncarnations.get(node)?.id === identity.incarnationIds.at(-1),
  );
}

/** Reads the ids on a simulated node's disk. Returns null if it has not stored them yet. */
function readIdentity(disk: StoredFiles | undefined) {
  const boot = disk?.content(`${simulatedDirectory}/boot`);
  const identity = disk?.content(`${simulatedDirectory}/identity`);
  return boot && identity ? { ...decodeBoot('boot', boot), ...decodeIdentity('identity', identity) } : null;
}
