import { DockerCluster } from '../../src/cluster/docker/docker-cluster.ts';
import { raft } from '../../src/node/raft.ts';
import { clusterConformance } from './conformance.ts';
import { killContainer, log, newRunId } from './docker-support.ts';

export function testConformance(clientAddresses: 'container' | 'loopback'): void {
  clusterConformance(`Docker with client addresses ${clientAddresses}`, () => {
    const runId = newRunId();
    const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'];
    return {
      cluster: new DockerCluster(
        { runId, nodes, seed: 11 },
        {
          system: raft,
          log,
          environment: { ...process.env, RAFT_CHAOS_CLIENT_ADDRESSES: clientAddresses },
          diskFaultsEnabled: true,
          clockFaultsEnabled: true,
        },
      ),
      crash: (node) => killContainer(runId, node),
    };
  });
}
