import type { NodeId } from '../../../src/raft/protocol/messages.ts';
import { ProtocolCluster } from './cluster.ts';
import { beat, three } from './scenes.ts';
import { cautious } from './setup.ts';

/**
 * `a` leads and holds a lease from now on: time is advanced first, because a freshly started node
 * does not vote.
 */
export function leasing(names: readonly NodeId[] = three, leaseMs = 60): ProtocolCluster {
  const cluster = new ProtocolCluster(names, { config: { ...cautious, leaseMs } });
  cluster.nowMs = 1000;
  cluster.timeout('a');
  cluster.settle();
  beat(cluster, 'a');
  return cluster;
}
