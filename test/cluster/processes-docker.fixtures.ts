import { afterAll, beforeAll, beforeEach } from 'vitest';
import type { Cluster, NodeCrash } from '../../src/cluster/cluster.ts';
import { DockerCluster } from '../../src/cluster/docker/docker-cluster.ts';
import { nodeStatus } from '../../src/cluster/status.ts';
import { raft } from '../../src/node/raft.ts';
import { log, newRunId, until } from './docker-support.ts';

export const runId = newRunId();
const nodes = ['n1', 'n2', 'n3'];
export const crashes: NodeCrash[] = [];
export let cluster: Cluster;

export function setUp(): void {
  beforeAll(async () => {
    cluster = new DockerCluster({ runId, nodes, seed: 3 }, { system: raft, log });
    cluster.onCrash((crash) => crashes.push(crash));
    await cluster.start();
  }, 120_000);
  afterAll(() => cluster.stop(), 30_000);
  beforeEach(() => {
    crashes.length = 0;
  });
}

export const crashOf = (node: string) =>
  until(`a crash of ${node}`, 10_000, async () => crashes.find((crash) => crash.node === node) ?? null);
export const answers = (node: string) => until(`${node} answers`, 20_000, () => nodeStatus(cluster, node, 500));
