import * as v from 'valibot';
import { present } from '../../base/assert.ts';
import { UsageError } from '../../base/errors.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { optionalDependenciesOf } from '../../system/dependencies.ts';
import { defineKind } from '../nemesis.ts';
import { caseOption, parseChoice } from '../options.ts';
import { nodeChooser, onNodes, randomTargetOption, targetOption } from '../targets.ts';
import { createOutage, type Signal, signals, stopNode } from './outage.ts';

const dataChoices = ['keep', 'erase'] as const;

/**
 * The nemesis that kills nodes and restarts them. They lose their memory and connections, but keep
 * their files. `data=erase` deletes the files too. It is allowed only for an optional dependency:
 * one that the system can do without, such as a cache.
 */
export const kill = defineKind({
  name: 'kill',
  summary: 'kills nodes with SIGKILL or SIGTERM, and restarts them',
  options: {
    ...targetOption,
    signal: `one of ${signals.join(', ')} (default: kill); term shuts nodes down gracefully`,
    data: `one of ${dataChoices.join(', ')} (default: keep); erase deletes the data of the killed nodes, and requires that nodes= names only optional dependencies`,
    ...caseOption,
  },
  participle: 'killed',
  traits: ({ signal, data }) => ({ stopsBy: signal === 'term' ? 'shutdown' : 'crash', erasesData: data === 'erase' }),
  validate: ({ options: { data, nodes } }, { system }) => {
    if (data === 'erase' && !nodes?.split('+').every((node) => optionalDependenciesOf(system).includes(node))) {
      const remedy = 'Name them with nodes=, and declare them with `optional: true`.';
      throw new UsageError('bad-option', '--nemesis kill:data=erase applies only to optional dependencies', { remedy });
    }
  },
  target: (cluster) => onNodes(cluster, { signal: v.picklist(signals), data: v.optional(v.literal('erase')) }),
  create: (options, context) => {
    const choose = nodeChooser(options, 'kill', context);
    const signal = parseChoice(options['signal'] ?? 'kill', signals, 'signal');
    const data = parseChoice(options['data'] ?? 'keep', dataChoices, 'data');
    const erasure = data === 'erase' ? { data, note: 'data erased' } : {};
    // `first` is the node to prefer as a target, if any.
    return async (cluster, first) => ({ ...(await choose(cluster, first)), signal, ...erasure });
  },
  // `maintenance` is the cluster's interface for wiping disks. Not every cluster has it.
  isInjectable: ({ maintenance }, options) => maintenance !== null || options['data'] !== 'erase',
  createFault: ({ nodes, signal, data }, cluster) => {
    const stop = data === 'erase' ? stopAndErase : stopNode;
    const stopVerb = signal === 'term' ? 'send SIGTERM to' : 'kill';
    const verb = data === 'erase' ? 'stop and erase the data of' : stopVerb;
    return { ...createOutage(nodes, cluster, signal, (node) => stop(cluster, node, signal)), verb };
  },
  randomOptions: (random) => {
    const target = randomTargetOption(random);
    const isGraceful = random.integer(1, 4) === 1;
    return isGraceful ? { ...target, signal: 'term' } : target;
  },
});

/**
 * Stops a node and wipes its disk. Meanwhile the node is in `heldDown`, which
 * keeps the healing of another fault from restarting it.
 */
async function stopAndErase(cluster: Cluster, node: string, signal: Signal): Promise<void> {
  const maintenance = present(cluster.maintenance, 'the cluster cannot erase data');
  maintenance.heldDown.add(node);
  try {
    await stopNode(cluster, node, signal);
    await maintenance.wipe(node);
  } finally {
    maintenance.heldDown.delete(node);
  }
}
