import { describe, expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import type { NetworkFaults } from '../../src/cluster/cluster.ts';
import type { SimCluster } from '../../src/cluster/sim/sim-cluster.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import type { Fault } from '../../src/nemesis/nemesis.ts';
import { kindNamed } from '../../src/nemesis/spec.ts';
import { specOf } from '../support/spec.ts';
import { withParts } from './with-parts.ts';

const usual = { delayMs: 50, percent: 20, kilobytes: 32 };

async function hurt(
  target: Readonly<Record<string, unknown>>,
  scenario: (fault: Fault, cluster: SimCluster) => Promise<void>,
  network: (real: NetworkFaults) => NetworkFaults = (real) => real,
): Promise<void> {
  const simulation = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  const cluster = withParts(simulation, { network: network(simulation.network) });
  await simulation.drive(simulation.start());
  const fault = kindNamed('network').aim({ nodes: ['n1'], ...usual, ...target }, cluster);
  await simulation.drive(scenario(fault, simulation));
}

describe.each(['delay', 'loss', 'duplicate', 'reorder', 'bandwidth'])('%s', (fault) => {
  it('is detected by test messages first', () =>
    hurt({ fault }, async ({ inject, heal }) => {
      expect(await inject('fault')).toMatchObject({ effective: true });
      const { effective, evidence } = await heal('fault');
      expect([effective, evidence.join()]).toEqual([true, expect.not.stringContaining('only these counters')]);
    }));

  it('counts as ineffective if the network does nothing', () =>
    hurt(
      { fault },
      async ({ inject, heal }, { clock }) => {
        expect(await inject('fault')).toMatchObject({ effective: false });
        await sleep(clock, 2000);
        expect(await heal('fault')).toMatchObject({ effective: false });
      },
      (real) => ({ ...real, degrade: async () => {}, restore: async () => {} }),
    ));

  it('counts as ineffective if it only affects the test messages', () =>
    hurt({ fault }, async ({ inject, heal }, cluster) => {
      await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
      const { observed } = await inject('fault').then(() => heal('fault'));
      expect(observed['affected']).toBe(0);
    }));

  it('is tested on a link that is open', () =>
    hurt({ fault }, async ({ inject }, cluster) => {
      await cluster.partitions.cut('cut', [
        { from: 'n1', to: 'n2' },
        { from: 'n2', to: 'n1' },
      ]);
      const { effective, evidence } = await inject('fault');
      expect([effective, evidence[1]]).toEqual([true, expect.stringContaining('n1→n3')]);
    }));
});

it('accepts what is too small for echoes by the counters of the nodes\u2019 own messages, and says so', () =>
  hurt({ fault: 'delay', delayMs: 0.05 }, async ({ inject, heal }, { clock }) => {
    expect(await inject('fault')).toMatchObject({ effective: false });
    await sleep(clock, 3000);
    const { effective, evidence } = await heal('fault');
    expect([effective, evidence[1]]).toEqual([true, expect.stringContaining('only these counters')]);
  }));

it('loses answers of connections that were open before, which only the counters show', () =>
  hurt({ fault: 'answers', percent: 50 }, async ({ inject, heal }, { clock }) => {
    await sleep(clock, 1000);
    expect(await inject('fault')).toMatchObject({ effective: false });
    await sleep(clock, 3000);
    const { effective, evidence } = await heal('fault');
    expect([effective, evidence[0]]).toEqual([true, expect.stringContaining('replaced by a reset')]);
  }));

it('leaves a quorum if the other nodes are a majority', () =>
  hurt({ fault: 'loss' }, async ({ leavesQuorum }) => expect(leavesQuorum).toBe(true)));
