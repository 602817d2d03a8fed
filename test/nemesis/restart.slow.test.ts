import { expect, it } from 'vitest';
import { nodeStatus } from '../../src/cluster/status.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { getNemesisKind } from '../../src/nemesis/spec.ts';
import { untilBroadcast, untilDelivered } from '../cluster/conformance-steps.ts';
import { specOf } from '../support/spec.ts';
import { restartFault, withCluster } from './restart.fixtures.ts';

it('waits for each node, and the cluster works at the new addresses, even after a membership change', () =>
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
      const { effective, evidence } = await restartFault(cluster, { nodes, addresses: 'new' }).inject(`round ${round}`);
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
      expect(await nodeStatus(cluster, node, 1000)).toMatchObject({ boot: 3 });
    }
  }));

it('finds nodes that keep using old addresses, which normal restarts do not', async () => {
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
