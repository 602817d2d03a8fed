import { expect, it } from 'vitest';
import type { DelayDistribution } from '../../../src/base/ports/conditions.ts';
import { SimCluster } from '../../../src/cluster/sim/sim-cluster.ts';
import { raft } from '../../../src/node/raft.ts';

const millisecond: DelayDistribution = { kind: 'constant', ns: 1e6 };
const heavyTailed: DelayDistribution = { kind: 'pareto', minNs: 1e6, maxNs: 1000e6 };

/** The mean round-trip time over a link with this latency, in milliseconds. */
async function meanMs(linkLatency: DelayDistribution): Promise<number> {
  const cluster = new SimCluster({
    ...{ runId: 'simulation', system: raft, nodes: ['n1', 'n2'], seed: 3 },
    ...{
      linkLatency,
      syncLatency: millisecond,
      readLatency: millisecond,
      traced: false,
      watched: true,
      timeoutMs: 60_000,
    },
  });
  await cluster.drive(cluster.start());
  const startNs = cluster.clock.nowNs();
  for (let count = 0; count < 100; count++) {
    await cluster.drive(cluster.view.status('n1'));
  }
  return (cluster.clock.nowNs() - startNs) / 100 / 1e6;
}

it('simulates the configured latencies of any distribution', async () => {
  expect(await meanMs(millisecond)).toBeCloseTo(2, 1);
  expect(await meanMs(heavyTailed)).toBeGreaterThan(4);
});
