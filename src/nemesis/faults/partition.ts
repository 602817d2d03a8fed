// Network partitions. The nemesis chooses a shape and groups of nodes, and `partition-shapes.ts`
// derives the links to cut. Counts of dropped packets show whether a partition took effect. In
// containers, the harness also probes each cut link, to check that nothing gets through.

import * as v from 'valibot';
import { UsageError } from '../../base/errors.ts';
import { plural } from '../../base/format.ts';
import type { Random } from '../../base/random.ts';
import type { Cluster, Link } from '../../cluster/cluster.ts';
import { counted, defineKind, type Fault, type NemesisContext, type NemesisOptions } from '../nemesis.ts';
import { allowedChoices, caseOption, randomChoiceOption } from '../options.ts';
import { leavesQuorum, moveFirst, nodeList, parseNodesOption, TargetSelector } from '../targets.ts';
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

/** The nemesis that cuts links so that some nodes cannot communicate with others. */
export const partition = defineKind({
  name: 'partition',
  summary: 'drops all packets on some links between nodes, in one or both directions',
  options: {
    shape: `one of ${shapes.join(', ')} (default: each of these, in random order)`,
    nodes: 'the nodes to isolate, such as n2 or n2+n3; with shape=one-way they still receive messages',
    ...caseOption,
  },
  participle: 'cut off',
  traits: () => ({ stopsBy: 'cut' }),
  target: (cluster) =>
    v.object({ shape: v.picklist(shapes), groups: v.array(nodeList(cluster, 0)) as v.GenericSchema<Groups> }),
  create: (options, context) => {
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
      const shuffled = selector.leastHitFirst(context.random.shuffle(cluster.nodes));
      const ordered = first === undefined ? shuffled : moveFirst(first, shuffled);
      const chosen = await chooseGroups(shape, cluster, ordered, context.random, selector);
      selector.recordHits(connectivity(cluster.nodes, cutLinks(shape, chosen.groups)).isolated);
      return { shape, ...chosen };
    };
  },
  features: () => ['packet-filter'],
  needsMultipleNodes: true,
  createFault,
  randomOptions: (random, nodeCount) => randomChoiceOption(random, 'shape', feasibleShapes(nodeCount, 1)),
});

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
  const half = Math.floor(cluster.nodes.length / 2);
  const first = shuffled[0]!;

  switch (shape) {
    case 'halves':
      return { groups: split(cluster.nodes, shuffled.slice(0, half)) };
    case 'isolate-one':
      return { groups: split(cluster.nodes, [first]) };
    case 'isolate-leader': {
      const { node, ...note } = await selector.leaderOrFallback(first, cluster);
      return { groups: split(cluster.nodes, [node]), ...note };
    }
    case 'one-way': {
      const groups = split(cluster.nodes, shuffled.slice(0, random.integer(1, half)));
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

function createFault({ shape, groups }: { shape: PartitionShape; groups: Groups }, cluster: Cluster): Fault {
  const links = cutLinks(shape, groups).filter((link) => cluster.partitions.hasLink(link));
  const { isolated: hit, hub } = connectivity(cluster.nodes, links);
  const probe = cluster.partitions.probe?.bind(cluster.partitions);
  // The groups of a bridge are its sides and the middle node, which all sides reach. With more than
  // two sides, the cluster is not expected to make progress: only the middle node reaches a
  // majority, and its log may be too old for it to be elected.
  const isStar = shape === 'bridge' && groups.length > 3;
  const [description, title] = describePartition(shape, groups);

  return {
    description,
    title,
    verb: (shape === 'isolate-leader' || shape === 'isolate-one') && hit.length === 1 ? 'isolate' : undefined,
    effects: [{ kind: 'cut', links, shape }],
    leavesQuorum: !isStar && leavesQuorum(cluster, hit, links),
    hit,
    hub: hub ?? undefined,
    ...(probe === undefined ? countedCut(cluster, links) : probedCut(cluster, links, probe)),
  };
}

type Cut = Pick<Fault, 'inject' | 'heal'>;
/** Tests the links between containers, and resolves to those that are open. */
type Probe = () => Promise<readonly Link[]>;

/** Cuts links in a simulation. The cut counts as effective if it dropped at least one packet. */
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
      return { evidence: [sentence], ...counted(packets), observed: { packets } };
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
  return links.some((candidate) => candidate.from === link.from && candidate.to === link.to);
}

function formatLinks(links: readonly Link[]): string {
  return links.map((link) => `${link.from}→${link.to}`).join(', ');
}
