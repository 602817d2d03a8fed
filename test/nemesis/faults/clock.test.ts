import { describe, expect, it } from 'vitest';
import { UsageError } from '../../../src/base/errors.ts';
import { sleep } from '../../../src/base/ports/clock.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { ClockFaults, Cluster } from '../../../src/cluster/cluster.ts';
import { createSimulation } from '../../../src/controller/simulation.ts';
import type { Fault } from '../../../src/nemesis/nemesis.ts';
import { createNemesis, getNemesisKind, parseNemesis } from '../../../src/nemesis/spec.ts';
import { specOf } from '../../support/spec.ts';
import { withOverrides } from '../with-overrides.ts';

type Change = Parameters<ClockFaults['set']>[1];

/**
 * Injects a clock fault into a cluster of one node. `clocks` replaces the cluster's own clock
 * faults.
 */
async function withFault(
  changes: readonly Change[],
  scenario: (fault: Fault, cluster: Cluster) => Promise<void>,
  clocks?: ClockFaults,
  linkLatencyUs: readonly [number, number] = [50, 500],
): Promise<void> {
  const options = specOf({ backend: 'sim', nodeCount: 1, nemeses: [], latencyUs: { link: linkLatencyUs } }, 4);
  const simulation = createSimulation(options, {
    traced: false,
  });
  const cluster = withOverrides(simulation, { backend: 'docker', clocks: clocks ?? simulation.clocks });
  await simulation.drive(simulation.start());
  await simulation.drive(
    scenario(getNemesisKind('clock').createFault({ nodes: ['n1'], changes }, cluster), simulation),
  );
}

/** Accepts every change and does nothing. */
const noop: ClockFaults = { set: async () => {}, read: () => Promise.resolve({ nowNs: 0, wallMs: 0 }) };
const smallest: readonly Change[] = [{ rate: 1.05 }, { rate: 1 / 1.05 }, { jumpMs: 100 }, { jumpMs: -100 }];

describe('a clock fault that is measured by requests, as in Docker', () => {
  it.each([...smallest, { rate: 2 }, { jumpMs: 3_600_000 }])('%j is detected', (change) =>
    withFault([change], async (fault) => {
      expect(await fault.inject('fault')).toMatchObject({ effective: true });
      expect(await fault.heal('fault')).toMatchObject({ effective: false });
    }),
  );

  it.each(smallest)('%j is not reported if the clock did not change', (change) =>
    withFault([change], async (fault) => expect(await fault.inject('fault')).toMatchObject({ effective: false }), noop),
  );

  it.each([{ rate: 1 }, { rate: 1.001 }, { jumpMs: 0 }, { jumpMs: 1 }])(
    '%j is ineffective although it matches the request',
    (change) =>
      withFault([change], async (fault) => expect(await fault.inject('fault')).toMatchObject({ effective: false })),
  );

  it('is detected later if the network was too slow at first', () =>
    withFault(
      [{ rate: 1.05 }],
      async (fault, cluster) => {
        const outcomes: string[] = [];
        for (let time = 0; time < 20; time++) {
          const { effective: atInjection } = await fault.inject('fault');
          await sleep(cluster.clock, 5000);
          const { effective: atHeal } = await fault.heal('fault');
          const later = atHeal ? 'at heal' : 'never';
          outcomes.push(atInjection ? 'at injection' : later);
        }
        expect(new Set(outcomes)).toEqual(new Set(['at injection', 'at heal']));
      },
      undefined,
      [100, 45_000],
    ));

  it('reverts a jump exactly', () =>
    withFault([{ jumpMs: 123 }], async (fault, cluster) => {
      const aheadMs = async (): Promise<number> => {
        const status = await cluster.view.status('n1');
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
    const create = () => createNemesis(parseNemesis(`clock:${option}`), { random: seededRandom(1), nodes: ['n1'] });
    expect(create).toThrow(UsageError);
  },
);

it.each(['jump=100ms', 'rate=1.05'])('accepts %s', (option) => {
  expect(createNemesis(parseNemesis(`clock:${option}`), { random: seededRandom(1), nodes: ['n1'] }).name).toBe('clock');
});
