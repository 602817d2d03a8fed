import { upgradeImageOf } from '../../system/image.ts';
import type { NemesisKind } from '../nemesis.ts';
import { targetedNodes } from '../targets.ts';
import { orderLeaderLast, rollingRestart } from './rolling.ts';

/**
 * The nemesis that restarts all nodes with a different image, one at a time, with the leader last.
 */
export const upgrade: NemesisKind = {
  name: 'upgrade',
  impact: 'planned-change',
  summary: "upgrades the nodes one at a time to the image in the system's upgradeTo; they keep their data",
  options: {},
  missingField: (system, options) => (upgradeImageOf(system, options) ? null : 'upgradeTo'),
  create:
    (_, { random }) =>
    async (cluster) => ({ nodes: await orderLeaderLast(cluster, random) }),
  createFault: (target, cluster) => {
    const nodes = targetedNodes(target, cluster);
    return {
      description: nodes.join(', then '),
      effects: [
        // `term` stands for SIGTERM.
        { kind: 'restarted', nodes, by: 'term' },
        { kind: 'reconfigured', nodes },
      ],
      ...rollingRestart(cluster, nodes, async (node) => `running ${await cluster.upgrade(node)}`),
    };
  },
};
