import { expect, it } from 'vitest';
import type { DelayDistribution } from '../../src/base/ports/conditions.ts';
import { SimCluster } from '../../src/cluster/sim/sim-cluster.ts';
import { raft } from '../../src/node/raft.ts';

const millisecond: DelayDistribution = { kind: 'constant', ns: 1e6 };
const heavyTailed: DelayDistribution = { kind: 'pareto', minNs: 1e6, maxNs: 1000e6 };

/** The median round-trip time over a link with this latency, in milliseconds. */
async function medianMs(linkLatency: DelayDistribution): Promise<number | null> {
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
  return (await cluster.drive(cluster.network.echo({ from: 'n1', to: 'n2' }, 200, 64))).medianMs;
}

it('simulates the configured latencies of any distribution', async () => {
  expect(await medianMs(millisecond)).toBe(2);
  // Messages behind a late one have to wait for it. With a heavy tail, that affects half of them.
  expect(await medianMs(heavyTailed)).toBeGreaterThan(10);
});
