import * as v from 'valibot';
import { formatList } from '../../base/format.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { plannedNodes } from '../../cluster/membership.ts';
import { defineKind, type Fault, requirePort, type TargetOf } from '../nemesis.ts';
import { allowedChoices, randomChoiceOption, ShuffledCycle } from '../options.ts';
import { onNodes } from '../targets.ts';
import { signals, stopNode } from './outage.ts';
import { orderLeaderLast, rollingRestart } from './rolling.ts';

const addressChoices = ['new', 'same'] as const;

const targetSchema = (cluster: Cluster) =>
  onNodes(cluster, { signal: v.picklist(signals), addresses: v.picklist(addressChoices) });

/**
 * The nemesis that performs a rolling restart of all nodes, as if to roll out a new configuration.
 * In a simulation, the nodes may come back at new addresses.
 */
export const restart = defineKind({
  name: 'restart',
  impact: 'planned-change',
  summary:
    'restarts all nodes one at a time, and waits until each is ready; simulated nodes can return at new addresses',
  options: {
    signal: `one of ${signals.join(', ')} (default: both in turn); term shuts nodes down gracefully`,
    addresses: `one of ${addressChoices.join(', ')} (default: both in turn); with new, nodes return at new addresses, which only a simulation supports`,
  },
  target: targetSchema,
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
  isInjectable: ({ addresses }, options) => addresses !== null || options['addresses'] !== 'new',
  createFault,
  randomOptions: (random) => randomChoiceOption(random, 'addresses', addressChoices),
});

function createFault({ nodes, signal, ...target }: TargetOf<typeof targetSchema>, cluster: Cluster): Fault {
  const addresses = target.addresses === 'new' && requirePort(cluster.addresses, 'change node addresses', 'sim');
  const restarted = { kind: 'restarted', nodes, by: signal } as const;
  const order = nodes.length > 1 ? ', one at a time' : '';
  return {
    description: `${nodes.join(', then ')}${addresses ? ', each at a new address' : ''}`,
    title: `restart ${formatList(nodes)}${order}${addresses ? ', at new addresses' : ''}`,
    effects: addresses ? [restarted, { kind: 'reconfigured', nodes }] : [restarted],
    ...rollingRestart(cluster, nodes, async (node) => {
      const before = addressOf(cluster, node);
      await stopNode(cluster, node, signal);
      await (addresses ? addresses.move(node) : cluster.restart(node));
      const after = addresses ? addressOf(cluster, node) : before;
      return after === before ? 'at the same address' : `at ${after} instead of ${before}`;
    }),
  };
}

function addressOf(cluster: Cluster, node: string): string {
  const [descriptor] = plannedNodes(cluster, [node]);
  return descriptor?.address ?? descriptor?.host ?? 'no address';
}
