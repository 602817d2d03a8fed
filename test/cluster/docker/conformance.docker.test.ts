// @module-tag integration

import { describe } from 'vitest';
import { DockerCluster } from '../../../src/cluster/docker/docker-cluster.ts';
import { raft } from '../../../src/node/raft.ts';
import { needsDocker } from '../../support/needs.ts';
import { clusterConformance } from '../conformance.ts';
import { killContainer, log, newRunId } from './support.ts';

function testConformance(clientAddresses: 'container' | 'loopback'): void {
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
          breakpointsEnabled: true,
          clockFaultsEnabled: true,
        },
      ),
      crash: (node) => killContainer(runId, node),
    };
  });
}

describe.skipIf(!(await needsDocker()))('the port', () => {
  testConformance('loopback');
  describe('without the relay', { tags: 'slow' }, () => testConformance('container'));
});
