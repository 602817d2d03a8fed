import { describe, expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import type { EchoStats, NetworkFaults } from '../../../src/cluster/cluster.ts';
import type { SimCluster } from '../../../src/cluster/sim/sim-cluster.ts';
import { createSimulation } from '../../../src/controller/simulation.ts';
import type { Fault } from '../../../src/nemesis/nemesis.ts';
import { getNemesisKind } from '../../../src/nemesis/spec.ts';
import { specOf } from '../../support/spec.ts';
import { withOverrides } from '../with-overrides.ts';

const defaults = { delayMs: 50, percent: 20, kilobytes: 32 };

const goodEchoes = { sent: 40, received: 40, duplicated: 0, reordered: 0, medianMs: 1 };
const badEchoes = { sent: 40, received: 30, duplicated: 5, reordered: 5, medianMs: 50 };

/** Adds pings, which have this result after the first ones. */
const withEchoes =
  (during: EchoStats) =>
  (real: NetworkFaults): NetworkFaults => {
    const first = [goodEchoes];
    return { ...real, echo: async () => first.pop() ?? during };
  };

async function withFault(
  target: Readonly<Record<string, unknown>>,
  scenario: (fault: Fault, cluster: SimCluster) => Promise<void>,
  network: (real: NetworkFaults) => NetworkFaults = (real) => real,
): Promise<void> {
  const simulation = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  const cluster = withOverrides(simulation, { network: network(simulation.network) });
  await simulation.drive(simulation.start());
  const fault = getNemesisKind('network').createFault({ nodes: ['n1'], ...defaults, ...target }, cluster);
  await simulation.drive(scenario(fault, simulation));
}

describe.each(['delay', 'loss', 'duplicate', 'reorder', 'bandwidth'])('%s', (fault) => {
  it('is detected by pings, if the backend has them', () =>
    withFault(
      { fault },
      async ({ inject, heal }) => {
        expect(await inject('fault')).toMatchObject({ effective: true });
        expect(await heal('fault')).toMatchObject({ effective: true, observed: { affected: 0 } });
      },
      withEchoes(badEchoes),
    ));

  it('counts as ineffective if the network does nothing', () =>
    withFault(
      { fault },
      async ({ inject, heal }, { clock }) => {
        expect(await inject('fault')).toMatchObject({ effective: false });
        await sleep(clock, 2000);
        expect(await heal('fault')).toMatchObject({ effective: false });
      },
      (real) => ({ ...real, degrade: async () => {}, restore: async () => {} }),
    ));

  it('counts as ineffective if no node sends a message', () =>
    withFault({ fault }, async ({ inject, heal }, cluster) => {
      await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
      await sleep(cluster.clock, 100);
      await inject('fault');
      await sleep(cluster.clock, 1000);
      expect(await heal('fault')).toMatchObject({ effective: false });
    }));
});

it('falls back to the link counters if a fault is too small for pings to detect', () =>
  withFault(
    { fault: 'delay', delayMs: 0.05 },
    async ({ inject, heal }, { clock }) => {
      expect(await inject('fault')).toMatchObject({ effective: false });
      await sleep(clock, 3000);
      const { effective, evidence } = await heal('fault');
      expect([effective, evidence[1]]).toEqual([true, expect.stringContaining('did not detect')]);
    },
    withEchoes(goodEchoes),
  ));

it('drops responses on existing connections, which only the link counters show', () =>
  withFault({ fault: 'drop-responses', percent: 50 }, async ({ inject, heal }, { clock }) => {
    await sleep(clock, 1000);
    expect(await inject('fault')).toMatchObject({ effective: false });
    await sleep(clock, 3000);
    const { effective, evidence } = await heal('fault');
    expect([effective, evidence[0]]).toEqual([true, expect.stringContaining('replaced by a connection reset')]);
  }));

it('leaves a quorum if the other nodes are a majority', () =>
  withFault({ fault: 'loss' }, async ({ leavesQuorum }) => expect(leavesQuorum).toBe(true)));
