import type { NemesisKind } from '../nemesis.ts';
import { nodesOf } from '../targets.ts';
import { leaderLast, rolling } from './rolling.ts';

/** The nemesis that restarts all nodes with a different image, one at a time, with the leader last. */
export const upgrade: NemesisKind = {
  name: 'upgrade',
  summary: 'restarts the nodes one after the other with the image that the system is upgraded to; they keep their data',
  options: {},
  takes: 'upgradeTo',
  create:
    (_, { random }) =>
    async (cluster) => ({ nodes: await leaderLast(cluster, random) }),
  aim: (target, cluster) => {
    const nodes = nodesOf(target, cluster);
    return rolling(cluster, nodes, nodes.join(', then '), async (node) => `runs ${await cluster.upgrade(node)}`);
  },
};
