import { UsageError } from '../../base/errors.ts';
import { formatList } from '../../checker/verdict.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { plannedNodes } from '../../cluster/membership.ts';
import type { Fault, NemesisKind } from '../nemesis.ts';
import { allowedChoices, parseChoice, randomChoiceOption, ShuffledCycle } from '../options.ts';
import { targetedNodes } from '../targets.ts';
import { createNodeStopper, type Signal, signals } from './outage.ts';
import { orderLeaderLast, rollingRestart } from './rolling.ts';

const addressChoices = ['new', 'same'] as const;

/**
 * The nemesis that performs a rolling restart of all nodes, as if to roll out a new configuration.
 * In a simulation, the nodes may come back at new addresses.
 */
export const restart: NemesisKind = {
  name: 'restart',
  impact: 'planned-change',
  summary:
    'restarts all nodes one at a time, and waits until each is ready; simulated nodes can return at new addresses',
  options: {
    signal: `one of ${signals.join(', ')} (default: both in turn); term shuts nodes down gracefully`,
    addresses: `one of ${addressChoices.join(', ')} (default: both in turn); with new, nodes return at new addresses, which only a simulation supports`,
  },
  create: (options, { random }) => {
    const addresses = new ShuffledCycle(allowedChoices(options, 'addresses', addressChoices), random);
    const signal = new ShuffledCycle(allowedChoices(options, 'signal', signals), random);
    return async (cluster) => {
      const nodes = await orderLeaderLast(cluster, random);
      // `cluster.addresses` is null if the backend cannot change a node's address.
      const addressMode = cluster.addresses === null ? 'same' : addresses.next();
      return { nodes, addresses: addressMode, signal: signal.next() };
    };
  },
  isInjectable: ({ addresses }, options) => addresses !== null || options.get('addresses') !== 'new',
  createFault: (target, cluster) =>
    createFault(
      targetedNodes(target, cluster),
      target['addresses'] === 'new',
      parseChoice(target['signal'], signals, 'signal'),
      cluster,
    ),
  randomOptions: (random) => randomChoiceOption(random, 'addresses', addressChoices),
};

/**
 * With `movesNodes`, each node comes back at a new address. The callback of `rollingRestart`
 * restarts one node, and returns a phrase that says where the node came back.
 */
function createFault(nodes: readonly string[], movesNodes: boolean, signal: Signal, cluster: Cluster): Fault {
  const stop = createNodeStopper(signal, cluster);
  const restarted = { kind: 'restarted', nodes, by: signal } as const;
  const order = nodes.join(', then ');
  const title = `restart ${formatList(nodes)}${nodes.length > 1 ? ', one at a time' : ''}`;
  if (!movesNodes) {
    return rollingRestart(cluster, nodes, { description: order, title, effects: [restarted] }, async (node) => {
      await stop(node);
      await cluster.restart(node);
      return 'at the same address';
    });
  }

  const { addresses } = cluster;
  if (addresses === null) {
    throw new UsageError('bad-plan', `the backend ${cluster.backend} cannot change node addresses`, {
      remedy: 'Replay the run in a simulation: --backend sim.',
    });
  }
  const effects = [restarted, { kind: 'reconfigured', nodes }] as const;
  const move = { description: `${order}, each at a new address`, title: `${title}, at new addresses`, effects };
  return rollingRestart(cluster, nodes, move, async (node) => {
    const before = addressOf(cluster, node);
    await stop(node);
    await addresses.move(node);
    const after = addressOf(cluster, node);
    return after === before ? 'at the same address' : `at ${after} instead of ${before}`;
  });
}

function addressOf(cluster: Cluster, node: string): string {
  const [descriptor] = plannedNodes(cluster, [node]);
  return descriptor?.address ?? descriptor?.host ?? 'no address';
}
