import { UsageError } from '../../base/errors.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { plannedNodes } from '../../cluster/membership.ts';
import { choicesIn, Rotation } from '../choices.ts';
import type { Fault, NemesisKind } from '../nemesis.ts';
import { nodesOf } from '../targets.ts';
import { endingBy, signals } from './outage.ts';
import { leaderLast, rolling } from './rolling.ts';

const addressChoices = ['new', 'same'] as const;

/**
 * The nemesis that performs a rolling restart of all nodes, as if to roll out a new configuration. In a simulation, the nodes may come back at new
 * addresses.
 */
export const restart: NemesisKind = {
  name: 'restart',
  summary:
    'restarts all nodes one after the other, waiting until each serves again; in a simulation also at new addresses',
  options: {
    signal: `one of ${signals.join(', ')} (in turn); term lets nodes end in good order`,
    addresses: `one of ${addressChoices.join(', ')} (in turn): whether nodes return at new addresses, which only a simulation supports`,
  },
  create: (options, { random }) => {
    const addresses = new Rotation(choicesIn(options, 'addresses', addressChoices), random);
    const signal = new Rotation(choicesIn(options, 'signal', signals), random);
    return async (cluster) => {
      const nodes = await leaderLast(cluster, random);
      const where = cluster.addresses === null ? 'same' : addresses.next();
      return { nodes, addresses: where, signal: signal.next() };
    };
  },
  isInjectable: ({ addresses }, options) => addresses !== null || options.get('addresses') !== 'new',
  aim: (target, cluster) =>
    faultOf(nodesOf(target, cluster), target['addresses'] === 'new', endingBy(target, cluster), cluster),
  draw: (random) => (random.integer(1, 2) === 1 ? {} : { addresses: random.pick(addressChoices) }),
};

function faultOf(
  nodes: readonly string[],
  movesNodes: boolean,
  end: (node: string) => Promise<void>,
  cluster: Cluster,
): Fault {
  const order = nodes.join(', then ');
  if (!movesNodes) {
    return rolling(cluster, nodes, order, async (node) => {
      await end(node);
      await cluster.restart(node);
      return 'at the same address';
    });
  }
  const { addresses } = cluster;
  if (addresses === null) {
    throw new UsageError('bad-plan', `the backend ${cluster.backend} has no new addresses for its nodes`, {
      remedy: 'Replay the run in a simulation: --backend sim.',
    });
  }
  return rolling(cluster, nodes, `${order}, each at a new address`, async (node) => {
    const before = addressOf(cluster, node);
    await end(node);
    await addresses.move(node);
    const after = addressOf(cluster, node);
    return after === before ? 'at the same address' : `at ${after} instead of ${before}`;
  });
}

function addressOf(cluster: Cluster, node: string): string {
  const [planned] = plannedNodes(cluster, [node]);
  return planned?.address ?? planned?.host ?? 'no address';
}
