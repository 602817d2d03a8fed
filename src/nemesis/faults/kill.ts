import * as v from 'valibot';
import { defineKind } from '../nemesis.ts';
import { caseOption, parseChoice } from '../options.ts';
import { nodeChooser, onNodes, randomTargetOption, targetOption } from '../targets.ts';
import { createErasure, erasureChooser, validateErasure } from './erasure.ts';
import { createOutage, signals, stopNode } from './outage.ts';

const dataChoices = ['keep', 'erase'] as const;

/**
 * The nemesis that kills nodes and restarts them. They lose their memory and connections, but keep
 * their files. `data=erase` deletes the files too (erasure.ts).
 */
export const kill = defineKind({
  name: 'kill',
  summary: 'kills nodes with SIGKILL or SIGTERM, and restarts them',
  options: {
    ...targetOption,
    signal: `one of ${signals.join(', ')} (default: kill); term shuts nodes down gracefully`,
    data: `one of ${dataChoices.join(', ')} (default: keep); with erase, one replica of a group at a time returns with an empty disk, or the optional dependencies in nodes= do`,
    ...caseOption,
  },
  participle: 'killed',
  traits: ({ signal, data, nodes }) => ({
    stopsBy: signal === 'term' ? 'shutdown' : 'crash',
    erasesData: data === 'erase',
    ...(data === 'erase' && nodes === undefined && { minNodes: 3 }),
  }),
  validate: (spec, run) => {
    if (spec.options['data'] === 'erase') {
      validateErasure(spec, run);
    }
  },
  target: (cluster) => onNodes(cluster, { signal: v.picklist(signals), data: v.optional(v.literal('erase')) }),
  create: (options, context) => {
    const signal = parseChoice(options['signal'] ?? 'kill', signals, 'signal');
    const data = parseChoice(options['data'] ?? 'keep', dataChoices, 'data');
    const choose = data === 'erase' ? erasureChooser(options, context) : nodeChooser(options, 'kill', context);
    const erasure = data === 'erase' ? { data, note: 'data erased' } : {};
    // `first` is the node to prefer as a target, if any.
    return async (cluster, first) => ({ ...(await choose(cluster, first)), signal, ...erasure });
  },
  // `maintenance` is the cluster's interface for wiping disks. Not every cluster has it.
  isInjectable: ({ maintenance }, options) => maintenance !== null || options['data'] !== 'erase',
  createFault: ({ nodes, signal, data }, cluster) => {
    if (data === 'erase') {
      return createErasure(nodes, signal, cluster);
    }
    const verb = signal === 'term' ? 'send SIGTERM to' : 'kill';
    return { ...createOutage(nodes, cluster, signal, (node) => stopNode(cluster, node, signal)), verb };
  },
  randomOptions: (random) => {
    const target = randomTargetOption(random);
    const isGraceful = random.integer(1, 4) === 1;
    return isGraceful ? { ...target, signal: 'term' } : target;
  },
});
