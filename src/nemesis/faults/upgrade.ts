import { UsageError } from '../../base/errors.ts';
import { upgradeImageOf } from '../../system/image.ts';
import { defineKind } from '../nemesis.ts';
import { onNodes } from '../targets.ts';
import { orderLeaderLast, rollingRestart } from './rolling.ts';

/**
 * The nemesis that restarts all nodes with a different image, one at a time, with the leader last.
 */
export const upgrade = defineKind({
  name: 'upgrade',
  impact: 'planned-change',
  summary: "upgrades the nodes one at a time to the image in the system's upgradeTo; they keep their data",
  options: {},
  missingField: (system, options) => (upgradeImageOf(system, options) ? null : 'upgradeTo'),
  traits: () => ({ changesImage: true, needsOwnContainer: true }),
  validate: (_, { system: { image, upgradeTo }, label, runsProcesses }) => {
    // An upgrade to the same image is a rolling restart, which can be simulated.
    if (!runsProcesses && upgradeTo !== image) {
      const message = `${label} cannot be simulated with the nemesis upgrade: upgradeTo is an image`;
      throw new UsageError('wrong-backend', message, { remedy: 'Choose other faults, or use --backend docker.' });
    }
  },
  target: (cluster) => onNodes(cluster, {}),
  create:
    (_, { random }) =>
    async (cluster) => ({ nodes: await orderLeaderLast(cluster, random) }),
  createFault: ({ nodes }, cluster) => ({
    description: nodes.join(', then '),
    effects: [
      // `term` stands for SIGTERM.
      { kind: 'restarted', nodes, by: 'term' },
      { kind: 'reconfigured', nodes },
    ],
    ...rollingRestart(cluster, nodes, async (node) => `running ${await cluster.upgrade(node)}`),
  }),
});
