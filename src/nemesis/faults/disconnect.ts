import * as v from 'valibot';
import { formatList, plural } from '../../base/format.ts';
import { clientLosses, servingNodes } from '../../cluster/cluster.ts';
import { counted, defineKind, requirePort } from '../nemesis.ts';
import { allowedChoices, refuseIf, ShuffledCycle } from '../options.ts';
import { nodeChooser, onNodes, randomTargetOption, targetOption } from '../targets.ts';

/** The nemesis that cuts the workload's clients off from nodes, which go on working. */
export const disconnect = defineKind({
  name: 'disconnect',
  summary: 'cuts clients off from some nodes, or drops only the responses to them',
  options: {
    ...targetOption,
    drop: 'requests: nothing passes; responses: requests arrive, and a reset replaces each response (default: both)',
  },
  scope: 'serving-nodes',
  participle: 'cut off from clients',
  traits: () => ({ cutsClients: true }),
  validate: (spec, { nodes }) => {
    const other = spec.options['nodes']?.split('+').find((node) => !nodes.includes(node));
    refuseIf(spec, other !== undefined, `needs nodes that serve clients, which ${other} does not`);
  },
  target: (cluster) => onNodes(cluster, { drop: v.picklist(clientLosses) }),
  create: (options, context) => {
    const losses = new ShuffledCycle(allowedChoices(options, 'drop', clientLosses), context.random);
    const choose = nodeChooser(options, 'disconnect', context);
    return async (cluster, first) => ({ drop: losses.next(), ...(await choose(cluster, first)) });
  },
  createFault: (target, cluster) => {
    const clients = requirePort(cluster.clients, 'cut clients off', 'sim');
    const nodes = servingNodes(cluster).filter((node) => target.nodes.includes(node));
    const isCut = target.drop === 'requests';
    return {
      description: isCut ? `clients | ${nodes.join(' ')}` : `responses of ${nodes.join(' ')} to clients`,
      title: isCut
        ? `cut clients off from ${formatList(nodes)}`
        : `drop the responses of ${formatList(nodes)} to clients`,
      effects: [{ kind: 'disconnected', nodes }],
      // The nodes see no failure, so none takes over. Yet any of these may be, or become, the only
      // one that can serve a client, as a leader to which the others redirect is.
      leavesQuorum: false,
      hit: nodes,
      inject: async (name) => {
        await clients.disconnect(name, nodes, target.drop);
        return { evidence: [], effective: false, observed: {} };
      },
      heal: async (name) => {
        const count = await clients.heal(name);
        const outcome = isCut
          ? `${plural(count, 'transmission')} stopped`
          : `${plural(count, 'response')} replaced by a reset`;
        return { evidence: [`clients' connections: ${outcome}`], ...counted(count), observed: { count } };
      },
    };
  },
  randomOptions: randomTargetOption,
  isSwarmDefault: () => false,
});
