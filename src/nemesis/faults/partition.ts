// Network partitions. The nemesis chooses a shape and groups of nodes, and `partition-shapes.ts`
// derives the links to cut. Counts of dropped packets show whether a partition took effect. In
// containers, the harness also probes each cut link, to check that nothing gets through.

import * as v from 'valibot';
import { UsageError } from '../../base/errors.ts';
import { plural } from '../../base/format.ts';
import type { Random } from '../../base/random.ts';
import type { Cluster, Link } from '../../cluster/cluster.ts';
import { groupOption } from '../aim.ts';
import {
  type ChooseTarget,
  counted,
  defineKind,
  type Fault,
  type NemesisContext,
  type NemesisOptions,
  type TargetOf,
} from '../nemesis.ts';
import { allowedChoices, caseOption, randomChoiceOption } from '../options.ts';
import {
  inFocus,
  leavesQuorum,
  minorityOf,
  moveFirst,
  nodeList,
  parseNodesOption,
  TargetSelector,
} from '../targets.ts';
import {
  atPort,
  onPort,
  parsePort,
  portField,
  reachBetween,
  scopeOptions,
  sidesChooser,
  validateSides,
} from './link-scope.ts';
import {
  connectivity,
  cutLinks,
  describePartition,
  feasibleShapes,
  type Groups,
  minNodes,
  type PartitionShape,
  shapes,
  split,
} from './partition-shapes.ts';

const targetSchema = (cluster: Cluster) =>
  v.object({
    shape: v.picklist(shapes),
    groups: v.array(nodeList(cluster, 0)) as v.GenericSchema<Groups>,
    /** Set if the groups are the sides of `between=`, which may overlap or leave machines out. */
    isBetween: v.optional(v.literal(true)),
    ...portField,
  });
type Partition = TargetOf<typeof targetSchema>;

/** The nemesis that cuts links so that some nodes cannot communicate with others. */
export const partition = defineKind({
  name: 'partition',
  summary: 'drops all packets on some links between nodes, in one or both directions',
  options: {
    shape: `one of ${shapes.join(', ')} (default: each of these, in random order)`,
    nodes: 'the nodes to isolate, such as n2 or n2+n3; with shape=one-way they still receive messages',
    ...groupOption,
    ...scopeOptions,
    ...caseOption,
  },
  scope: 'links',
  participle: 'cut off',
  traits: () => ({ stopsBy: 'cut' }),
  validate: validateSides,
  target: targetSchema,
  create: withScope((options, context) => {
    const namedSide = parseSide(options, context);
    const selector = new TargetSelector(parseShapes(options, context), 'isolate-leader', context);
    // If the nodes run on several machines, start with the `hosts` shape, which separates the
    // machines. No other nemesis tests that situation.
    selector.choices.moveToFront('hosts');

    // Chooses each partition. It isolates `first` if possible, or else the nodes hit least often.
    return async (cluster, first) => {
      if (namedSide !== undefined) {
        return { shape: namedSide.shape, groups: split(cluster.nodes, namedSide.nodes) };
      }

      const shape = selector.choices.next();
      // A group that is too small for a bridge or a ring gets one among all machines.
      const members = inFocus(cluster, cluster.nodes);
      const machines = members.length < minNodes(shape) && minNodes(shape) > 2 ? cluster.nodes : members;
      const shuffled = selector.leastHitFirst(context.random.shuffle(machines));
      const ordered = first === undefined ? shuffled : moveFirst(first, shuffled);
      const chosen = await chooseGroups(shape, cluster, ordered, context.random, selector);
      selector.recordHits(connectivity(cluster.nodes, cutLinks(shape, chosen.groups)).isolated);
      return { shape, ...chosen };
    };
  }),
  features: () => ['packet-filter'],
  needsMultipleNodes: true,
  createFault,
  randomOptions: (random, nodeCount) => randomChoiceOption(random, 'shape', feasibleShapes(nodeCount, 1)),
});

/** Adds the `scopeOptions` to a way of choosing partitions. */
function withScope(
  create: (options: NemesisOptions, context: NemesisContext) => ChooseTarget<Partition>,
): typeof create {
  return (options, context) => {
    const port = parsePort(options, 'partition');
    const chooseSides = sidesChooser(options, 'partition');
    if (chooseSides === undefined) {
      const choose = create(options, context);
      return async (...args) => ({ ...(await choose(...args)), ...port });
    }

    const shape = options['shape'] ?? 'halves';
    if (shape !== 'halves' && shape !== 'one-way') {
      throw new UsageError('bad-nemesis', `nemesis partition: cannot use between= with shape=${shape}`, {
        remedy: 'Omit shape=, or use shape=one-way to drop only the packets from the first side.',
      });
    }
    return async (cluster) => ({ shape, groups: chooseSides(cluster), isBetween: true, ...port });
  };
}

/**
 * Returns the nodes named by the `nodes` option, which form one side of the partition. Returns
 * undefined if the option is unset.
 */
function parseSide(options: NemesisOptions, context: NemesisContext) {
  const nodes = parseNodesOption(options, 'partition', context);
  if (nodes === undefined) {
    return undefined;
  }
  const shape = options['shape'] ?? 'halves';
  if ((shape === 'halves' || shape === 'one-way') && nodes.length < context.nodes.length) {
    return { shape, nodes } as const;
  }
  throw new UsageError('bad-nemesis', `nemesis partition: cannot use nodes=${nodes.join('+')} with shape=${shape}`, {
    remedy: 'List a subset of the nodes, with shape=halves (the default) or shape=one-way.',
  });
}

function parseShapes(options: NemesisOptions, context: NemesisContext): readonly PartitionShape[] {
  const chosen = allowedChoices(options, 'shape', shapes);
  const isChosen = (shape: PartitionShape) => chosen.includes(shape);
  const feasible = feasibleShapes(context.nodes.length, context.hosts?.length ?? 1).filter(isChosen);
  if (feasible.length > 0) {
    return feasible;
  }

  const shape = chosen[0]!;
  if (shape === 'hosts') {
    throw new UsageError('bad-nemesis', 'nemesis partition: shape=hosts requires more than one machine', {
      remedy: 'Use --kubernetes with pods on several machines, or use another shape.',
    });
  }
  throw new UsageError('bad-nemesis', `nemesis partition: shape ${shape} requires at least ${minNodes(shape)} nodes`, {
    remedy: 'Add nodes (--nodes 5), or use another shape.',
  });
}

interface ChosenGroups {
  readonly groups: Groups;
  /** A remark for the report, set if no leader was found and another node was isolated instead. */
  readonly note?: string;
}

async function chooseGroups(
  shape: PartitionShape,
  cluster: Cluster,
  shuffled: readonly string[],
  random: Random,
  selector: TargetSelector<PartitionShape>,
): Promise<ChosenGroups> {
  const half = Math.max(1, Math.floor(shuffled.length / 2));
  const first = shuffled[0]!;

  switch (shape) {
    case 'halves':
      return { groups: split(cluster.nodes, minorityOf(shuffled, half, cluster)) };
    case 'isolate-one':
      return { groups: split(cluster.nodes, [first]) };
    case 'isolate-leader': {
      const { node, ...note } = await selector.leaderOrFallback(first, cluster);
      return { groups: split(cluster.nodes, [node]), ...note };
    }
    case 'one-way': {
      const groups = split(cluster.nodes, minorityOf(shuffled, random.integer(1, half), cluster));
      return { groups: random.integer(0, 1) === 0 ? groups : groups.toReversed() };
    }
    case 'bridge': {
      const others = shuffled.slice(1);
      const [left = [], right = []] = split(others, others.slice(0, half));
      return { groups: [left, [first], right] };
    }
    case 'ring':
      return { groups: [shuffled] };
    case 'hosts':
      return { groups: cluster.hosts };
  }
}

function createFault({ shape, groups, isBetween, port }: Partition, cluster: Cluster): Fault {
  const links = cutLinks(shape, groups).filter((link) => link.from !== link.to && cluster.partitions.hasLink(link));
  const { isolated: hit, hub } = connectivity(cluster.nodes, links);
  // Probes have a port of their own.
  const probe = port === undefined ? cluster.partitions.probe?.bind(cluster.partitions) : undefined;
  // The groups of a bridge are its sides and the middle node, which all sides reach. With more than
  // two sides, the cluster is not expected to make progress: only the middle node reaches a
  // majority, and its log may be too old for it to be elected.
  const isStar = shape === 'bridge' && groups.length > 3;
  const [description, title] = describePartition(shape, groups);
  const reach = isBetween
    ? reachBetween(cluster, [groups[0] ?? [], groups[1] ?? []], links)
    : { leavesQuorum: !isStar && leavesQuorum(cluster, hit, links), hit, hub: hub ?? undefined };
  const isolatesOne = (shape === 'isolate-leader' || shape === 'isolate-one') && hit.length === 1;

  return {
    description: description + onPort(port),
    title: port === undefined ? title : `on port ${port}, ${title}`,
    verb: isolatesOne && port === undefined ? 'isolate' : undefined,
    effects: [{ kind: 'cut', links, shape, port }],
    ...reach,
    // Heartbeats may still pass on another port, so that no node sees a reason to take over.
    leavesQuorum: reach.leavesQuorum && port === undefined,
    ...(probe === undefined ? countedCut(cluster, atPort(links, port)) : probedCut(cluster, links, probe)),
  };
}

type Cut = Pick<Fault, 'inject' | 'heal'>;
/** Tests the links between containers, and resolves to those that are open. */
type Probe = () => Promise<readonly Link[]>;

/** A cut that cannot be probed. It counts as effective if it dropped at least one packet. */
function countedCut(cluster: Cluster, links: readonly Link[]): Cut {
  // The counters may include packets that an earlier fault dropped, so those are subtracted.
  let earlierPackets = 0;
  return {
    inject: async (name) => {
      await cluster.partitions.cut(name, links);
      earlierPackets = (await countDropped(cluster, links)).packets;
      return { evidence: [], effective: false, observed: {} };
    },
    heal: async (name) => {
      const packets = (await countDropped(cluster, links)).packets - earlierPackets;
      await cluster.partitions.heal(name);
      const sentence = `packet counters: ${plural(packets, 'packet')} dropped on ${plural(links.length, 'cut link')}`;
      // An agent that is replaced forgets its counts, so only a simulation's 0 is proof.
      const effect = cluster.partitions.probe === undefined ? counted(packets) : { effective: packets > 0 };
      return { evidence: [sentence], ...effect, observed: { packets } };
    },
  };
}

async function countDropped(cluster: Cluster, links: readonly Link[]) {
  const counts = await cluster.partitions.dropped();
  const dropped = counts.filter((count) => count.packets > 0 && includesLink(links, count));
  return { dropped, packets: dropped.reduce((sum, count) => sum + count.packets, 0) };
}

/** A cut by firewall rules. It took effect if it blocked the probes on all of its links. */
function probedCut(cluster: Cluster, links: readonly Link[], probe: Probe): Cut {
  let isBlocked = false;
  return {
    inject: async (name) => {
      await cluster.partitions.cut(name, links);
      const open = await probe();
      const leaking = links.filter((link) => includesLink(open, link));
      isBlocked = links.length > 0 && leaking.length === 0;
      const sentence =
        leaking.length === 0
          ? `probes: all ${links.length} cut links are blocked`
          : `probes: ${leaking.length} of ${links.length} cut links are still open: ${formatLinks(leaking)}`;
      return { evidence: [sentence], effective: isBlocked, observed: { leaking } };
    },

    heal: async (name) => {
      const { dropped, packets } = await countDropped(cluster, links);
      await cluster.partitions.heal(name);
      const open = await probe();
      const stillClosed = links.filter((link) => !includesLink(open, link));
      const evidence = [
        `packet counters: ${packets} packets dropped on ${dropped.length} of ${links.length} links`,
        stillClosed.length === 0
          ? 'probes: all links are open again'
          : `probes: still blocked after healing (possibly by another fault): ${formatLinks(stillClosed)}`,
      ];
      // If a link that should have been cut still let connections through, the fault does not count
      // as effective. The partition that occurred was not the one that the report describes.
      return { evidence, effective: isBlocked && dropped.length === links.length, observed: { dropped, stillClosed } };
    },
  };
}

function includesLink(links: readonly Link[], link: Link): boolean {
  return links.some(({ from, to, port }) => from === link.from && to === link.to && port === link.port);
}

function formatLinks(links: readonly Link[]): string {
  return links.map((link) => `${link.from}→${link.to}`).join(', ');
}
