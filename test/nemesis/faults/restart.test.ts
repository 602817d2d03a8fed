import { expect, it } from 'vitest';
import { UsageError } from '../../../src/base/errors.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { SimCluster } from '../../../src/cluster/sim/sim-cluster.ts';
import { createSimulation, simulateRun } from '../../../src/controller/simulation.ts';
import { createNemesis, getNemesisKind, isInjectable, parseNemesis } from '../../../src/nemesis/spec.ts';
import { untilBroadcast, untilDelivered } from '../../cluster/conformance-steps.ts';
import { specOf } from '../../support/spec.ts';
import { withOverrides } from '../with-overrides.ts';

async function withCluster(scenario: (cluster: SimCluster) => Promise<void>): Promise<void> {
  const cluster = createSimulation(specOf({ backend: 'sim', nodeCount: 3 }, 4), { traced: false });
  const run = async (): Promise<void> => {
    await cluster.start();
    await untilBroadcast(cluster, 'n1', 'before');
    await scenario(cluster);
  };
  await cluster.drive(run());
}

const restartFault = (cluster: SimCluster, target: object) =>
  getNemesisKind('restart').createFault({ signal: 'kill', ...target }, cluster);

it('restarts the leader last, every second time at new addresses', () =>
  withCluster(async (cluster) => {
    const nemesis = createNemesis(parseNemesis('restart'), { random: seededRandom(1), nodes: cluster.nodes });
    const targets = [(await nemesis.choose(cluster)).target, (await nemesis.choose(cluster)).target];
    expect(targets.map(({ addresses }) => addresses).sort()).toEqual(['new', 'same']);
    for (const { nodes } of targets) {
      expect((nodes as string[]).at(-1)).toBe(await cluster.view.leader());
    }
  }));

it('times out on a node with another fault, and does not wait for a non-member', () =>
  withCluster(async (cluster) => {
    await getNemesisKind('membership')
      .createFault({ shape: 'remove', stages: [{ voters: ['n1', 'n2'], learners: [] }] }, cluster)
      .inject('members');
    const restartEvidence = async (node: string) =>
      (await restartFault(cluster, { nodes: [node], addresses: 'same' }).inject(node)).evidence[0];
    expect(await restartEvidence('n3')).toContain(', ready');
    await cluster.partitions.cut('cut', [
      { from: 'n1', to: 'n2' },
      { from: 'n2', to: 'n1' },
    ]);
    expect(await restartEvidence('n2')).toContain('not ready within 15 s');
  }));

it('refuses new addresses if the backend does not support them', () =>
  withCluster(async (cluster) => {
    const fixed = withOverrides(cluster, { addresses: null });
    expect(['restart:addresses=new', 'restart'].map((spec) => isInjectable(parseNemesis(spec), fixed))).toEqual([
      false,
      true,
    ]);
    const nemesis = createNemesis(parseNemesis('restart'), { random: seededRandom(1), nodes: cluster.nodes });
    for (const _ of [1, 2]) {
      expect((await nemesis.choose(fixed)).target).toMatchObject({ addresses: 'same' });
    }
    expect(() =>
      getNemesisKind('restart').createFault({ nodes: ['n1'], addresses: 'new', signal: 'kill' }, fixed),
    ).toThrow(UsageError);
  }));

it(
  'waits for each node, and the cluster works at the new addresses, even after a membership change',
  { tags: 'slow' },
  () =>
    withCluster(async (cluster) => {
      const { nodes } = cluster;
      await getNemesisKind('membership')
        .createFault(
          {
            shape: 'remove',
            stages: [
              { voters: ['n1', 'n2'], learners: [] },
              { voters: nodes, learners: [] },
            ],
          },
          cluster,
        )
        .inject('members');
      for (const round of [1, 2]) {
        const { effective, evidence } = await restartFault(cluster, { nodes, addresses: 'new' }).inject(
          `round ${round}`,
        );
        expect([effective, evidence.length]).toEqual([true, 3]);
        for (const sentence of evidence) {
          expect(sentence).toMatch(/connection accepted, ready, at \S+ instead of/);
        }
      }
      expect(cluster.plan.nodes.map(({ host }) => host)).not.toEqual(nodes);
      expect(new Set(cluster.plan.nodes.map(({ host }) => host)).size).toBe(3);
      for (const node of nodes) {
        await untilBroadcast(cluster, node, `after, through ${node}`);
        await untilDelivered(cluster, node, ['before', 'after, through n1']);
        expect(await cluster.view.status(node)).toMatchObject({ boot: 3 });
      }
    }),
);

it('finds nodes that keep using old addresses, which normal restarts do not', { tags: 'slow' }, async () => {
  const valid = async (nemesis: string) => {
    const options = {
      backend: 'sim',
      bug: 'stale-addresses',
      nemeses: [nemesis],
      timeLimitMs: 8000,
      rate: 10,
    } as const;
    return (await simulateRun(specOf(options, 1))).results.valid;
  };
  expect(await valid('restart:addresses=new')).toBe(false);
  expect(await valid('restart:addresses=same')).toBe(true);
  expect(await valid('kill')).toBe(true);
});
