import { describe, expect, it } from 'vitest';
import { UsageError } from '../../src/base/errors.ts';
import { sleep } from '../../src/base/ports/clock.ts';
import { seededRandom } from '../../src/base/random.ts';
import type { ClockFaults, Cluster } from '../../src/cluster/cluster.ts';
import { nodeStatus } from '../../src/cluster/status.ts';
import { createSimulation } from '../../src/controller/simulation.ts';
import type { Fault } from '../../src/nemesis/nemesis.ts';
import { createNemesis, kindNamed, parseNemesis } from '../../src/nemesis/spec.ts';
import { specOf } from '../support/spec.ts';
import { withParts } from './with-parts.ts';

type Change = Parameters<ClockFaults['set']>[1];

/** Injects a clock fault into a cluster of one node. `clocks` replaces the cluster's own clock faults. */
async function hurt(
  changes: readonly Change[],
  scenario: (fault: Fault, cluster: Cluster) => Promise<void>,
  clocks?: ClockFaults,
  linkLatencyUs: readonly [number, number] = [50, 500],
): Promise<void> {
  const options = specOf({ backend: 'sim', nodeCount: 1, nemeses: [], latencyUs: { link: linkLatencyUs } }, 4);
  const simulation = createSimulation(options, {
    traced: false,
  });
  const cluster = withParts(simulation, clocks === undefined ? {} : { clocks });
  await simulation.drive(simulation.start());
  await simulation.drive(scenario(kindNamed('clock').aim({ nodes: ['n1'], changes }, cluster), simulation));
}

/** Accepts every change and does nothing. */
const idle: ClockFaults = { set: async () => {}, read: () => Promise.resolve({ nowNs: 0, wallMs: 0 }) };
const smallest: readonly Change[] = [{ rate: 1.05 }, { rate: 1 / 1.05 }, { jumpMs: 100 }, { jumpMs: -100 }];

describe('a wrong clock', () => {
  it.each([...smallest, { rate: 2 }, { jumpMs: 3_600_000 }])('%j is detected', (change) =>
    hurt([change], async (fault) => {
      expect(await fault.inject('fault')).toMatchObject({ effective: true });
      expect(await fault.heal('fault')).toMatchObject({ effective: false });
    }),
  );

  it.each(smallest)('%j is not reported if the clock did not change', (change) =>
    hurt([change], async (fault) => expect(await fault.inject('fault')).toMatchObject({ effective: false }), idle),
  );

  it.each([{ rate: 1 }, { rate: 1.001 }, { jumpMs: 0 }, { jumpMs: 1 }, {}])(
    '%j is no effect, though it is as asked',
    (change) =>
      hurt([change], async (fault) => expect(await fault.inject('fault')).toMatchObject({ effective: false })),
  );

  it('is detected later if the network was too slow at first', () =>
    hurt(
      [{ rate: 1.05 }],
      async (fault, cluster) => {
        const seen: string[] = [];
        for (let time = 0; time < 20; time++) {
          const { effective: atOnce } = await fault.inject('fault');
          await sleep(cluster.clock, 5000);
          const { effective: inTheEnd } = await fault.heal('fault');
          seen.push(atOnce ? 'at once' : inTheEnd ? 'in the end' : 'never');
        }
        expect(new Set(seen)).toEqual(new Set(['at once', 'in the end']));
      },
      undefined,
      [100, 20_000],
    ));

  it('jumps back by exactly as much', () =>
    hurt([{ jumpMs: 123 }], async (fault, cluster) => {
      const aheadMs = async (): Promise<number> => {
        const status = await nodeStatus(cluster, 'n1', 1000);
        return (status?.wallMs ?? 0) - Math.floor((status?.nowNs ?? 0) / 1e6);
      };
      const before = await aheadMs();
      await fault.inject('fault');
      expect(await aheadMs()).toBe(before + 123);
      await fault.heal('fault');
      expect(await aheadMs()).toBe(before);
    }));
});

it.each(['jump=0', 'jump=1ms', 'jump=99ms', 'rate=1', 'rate=1.04'])(
  'refuses %s, which is too small to be detected',
  (option) => {
    const make = () => createNemesis(parseNemesis(`clock:${option}`), { random: seededRandom(1), nodes: ['n1'] });
    expect(make).toThrow(UsageError);
  },
);

it.each(['jump=100ms', 'rate=1.05'])('takes %s', (option) => {
  expect(createNemesis(parseNemesis(`clock:${option}`), { random: seededRandom(1), nodes: ['n1'] }).name).toBe('clock');
});
