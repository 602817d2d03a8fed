import { describe, expect, it } from 'vitest';
import { createSimulation } from '../../../src/controller/simulation.ts';
import type { Evidence } from '../../../src/nemesis/nemesis.ts';
import { getNemesisKind } from '../../../src/nemesis/spec.ts';
import { untilResponds } from '../../cluster/conformance-steps.ts';
import { specOf } from '../../support/spec.ts';

/** A simulated cluster of three nodes, with a function that creates faults. */
async function withCluster(
  scenario: (fault: (nemesis: string, ...nodes: string[]) => BoundFault) => Promise<void>,
): Promise<void> {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  const fault = (nemesis: string, ...nodes: string[]): BoundFault => {
    const { inject, heal } = getNemesisKind(nemesis).createFault({ nodes, method: 'signal', signal: 'kill' }, cluster);
    return { inject: () => inject('fault'), heal: () => heal('fault') };
  };
  await cluster.drive(cluster.start());
  await cluster.drive(scenario(fault));
  await cluster.drive(cluster.healAll());
  for (const node of cluster.nodes) {
    await cluster.drive(untilResponds(cluster, node));
  }
}

interface BoundFault {
  inject(): Promise<Evidence>;
  heal(): Promise<Evidence>;
}

describe.each(['kill', 'power'])('%s', (nemesis) => {
  it('is effective if nodes were killed and restarted', () =>
    withCluster(async (fault) => {
      const outage = fault(nemesis, 'n1', 'n2');
      const injected = await outage.inject();
      expect(injected.effective).toBe(true);
      // A power cut also says what each node has lost.
      expect(injected.evidence).toHaveLength(nemesis === 'power' ? 4 : 2);
      expect(await outage.heal()).toMatchObject({ effective: true });
    }));

  it('is effective if one of two nodes was already dead', () =>
    withCluster(async (fault) => {
      await fault('kill', 'n1').inject();
      const outage = fault(nemesis, 'n1', 'n2');
      expect(await outage.inject()).toMatchObject({ effective: true });
      expect(await outage.heal()).toMatchObject({ effective: true });
    }));

  it.each(['kill', 'power'])('has no effect if all nodes were already killed by %s', (other) =>
    withCluster(async (fault) => {
      await fault(other, 'n1', 'n2').inject();
      const outage = fault(nemesis, 'n1', 'n2');
      expect(await outage.inject()).toMatchObject({ effective: false });
      expect(await outage.heal(), 'healing restarted them').toMatchObject({ effective: false });
    }),
  );

  it('has no effect on dead nodes, even if the other fault is healed first', () =>
    withCluster(async (fault) => {
      const first = fault('kill', 'n1');
      await first.inject();
      const outage = fault(nemesis, 'n1');
      await outage.inject();
      expect(await first.heal()).toMatchObject({ effective: true });
      expect(await outage.heal()).toMatchObject({ effective: false });
    }));

  it('kills a paused node', () =>
    withCluster(async (fault) => {
      const pause = fault('pause', 'n3');
      expect(await pause.inject()).toMatchObject({ effective: true });
      expect(await fault(nemesis, 'n3').inject()).toMatchObject({ effective: true });
    }));
});
