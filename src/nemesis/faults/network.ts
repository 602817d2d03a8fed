import * as v from 'valibot';
import { present } from '../../base/assert.ts';
import { parseDurationMs } from '../../base/duration.ts';
import { UsageError } from '../../base/errors.ts';
import { formatList } from '../../base/format.ts';
import { type LinkCondition, type LinkTraffic, type ResetFault, resetFaults } from '../../base/ports/conditions.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { type Cluster, type EchoStats, type Link, type NetworkFaults, servingNodes } from '../../cluster/cluster.ts';
import type { Feature } from '../../cluster/features.ts';
import { dependenciesOf } from '../../system/dependencies.ts';
import { counted, defineKind, type Fault, type NemesisOptions, type TargetOf } from '../nemesis.ts';
import { allowedChoices, parseNumberOption, randomChoiceOption, ShuffledCycle } from '../options.ts';
import { hitting, nodeChooser, nodeList, randomTargetOption, targetOption } from '../targets.ts';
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

const packetFaults = ['delay', 'loss', 'duplicate', 'reorder', 'bandwidth'] as const;
const faultTypes = [...packetFaults, ...resetFaults] as const;
/**
 * The faults that are used unless `fault=` is given. The remaining kinds of connection reset are
 * meant for testing database drivers and connection pools.
 */
const defaultFaults = [...packetFaults, 'drop-responses'] as const;
/** The faults that can be limited to a port. */
const portFaults = ['delay', 'loss', 'reorder', 'bandwidth'] as const;
type FaultType = (typeof faultTypes)[number];

/** For each fault, the verb of its title, and what its evidence says has happened to messages. */
const wording: Readonly<Record<FaultType, readonly [verb: string, effect: string]>> = {
  delay: ['delay the packets to and from', 'delayed'],
  loss: ['drop some packets to and from', 'lost'],
  duplicate: ['duplicate some packets to and from', 'duplicated'],
  reorder: ['reorder the packets to and from', 'reordered'],
  bandwidth: ['limit the bandwidth of', 'delayed or lost'],
  'drop-responses': ['drop responses by resetting connections of', 'replaced by a connection reset'],
  'drop-commits': [
    'drop the responses to commits by resetting connections of',
    'acknowledged a commit and were replaced by a reset',
  ],
  'cut-responses': ['cut responses short by resetting connections of', 'cut short by a connection reset'],
  'reset-handshakes': [
    'reset connections during their handshakes with',
    'replaced by a reset, in a handshake or to force one',
  ],
  'reset-idle': ['reset idle connections of', 'followed by silence and a connection reset'],
};

const isReset = (fault: FaultType): fault is ResetFault => resetFaults.some((reset) => reset === fault);

/** The kernel features that some faults need in containers, besides packet filters and queues. */
const extraFeatures: Readonly<Record<string, Feature>> = {
  duplicate: 'duplication',
  ...Object.fromEntries(resetFaults.map((fault) => [fault, 'raw-sockets'] as const)),
};

const ratioFaults = faultTypes.filter((fault) => fault !== 'delay' && fault !== 'bandwidth');
function targetSchema(cluster: Cluster) {
  // With `peers`, the fault affects only the links between those and `nodes`.
  const scope = { nodes: nodeList(cluster), peers: v.optional(nodeList(cluster)), ...portField };
  return v.variant('fault', [
    v.object({ fault: v.literal('delay'), ...scope, delayMs: v.number() }),
    v.object({ fault: v.literal('bandwidth'), ...scope, kilobytes: v.number() }),
    v.object({ fault: v.picklist(ratioFaults), ...scope, percent: v.number() }),
  ]);
}
type LinkFaultSettings = TargetOf<typeof targetSchema>;

const minPingBytes = 64;
const maxPingBytes = 60_000;
const pingCount = 40;
/**
 * The number of messages that a fault must affect, according to the network's counters, to count as
 * effective. The counters decide only if the harness's pings showed no effect.
 */
const minAffected = 10;

/**
 * The nemesis that degrades all links to and from some nodes without cutting them. Its
 * `resetFaults` break connections, so a client cannot tell whether its request took effect.
 *
 * It has two ways to tell whether a fault had an effect:
 * - `withCounters` is for connection resets, faults on one port, and all faults in a simulation.
 *   The network counts the affected messages on each link, and one such message is enough.
 * - `withPings` is for the other faults between containers. It pings one link before and during the
 *   fault, and looks for new loss, duplication or reordering, or for a median round-trip time that
 *   is more than 1.5 times as long. The pings may show nothing, because the fault is mild or no
 *   link was reachable. The counters must then show `minAffected` messages.
 */
export const network = defineKind({
  name: 'network',
  impact: 'degradation',
  scope: 'links',
  summary:
    'delays, drops, duplicates or reorders messages on the links of some nodes, limits their bandwidth, or resets connections',
  options: {
    ...targetOption,
    fault: `one of ${faultTypes.join(', ')} (default: the first six, in random order)`,
    delay: 'mean delay added to each message, exponentially distributed (default: 50ms)',
    percent:
      'percentage of messages that are lost, duplicated or reordered, or of responses or idle connections that are reset (default: 20)',
    bandwidth: 'bandwidth of a link in kilobytes per second (default: 32)',
    ...scopeOptions,
    port: `${scopeOptions.port}; for the faults ${portFaults.join(', ')}`,
  },
  validate: validateSides,
  target: targetSchema,
  create: (options, context) => {
    const cycle = new ShuffledCycle(parseFaults(options), context.random);
    const choose = peersChooser(options) ?? nodeChooser(options, 'network', context, { isOnLinks: true });
    const delayMs = parseDurationMs(options['delay'] ?? '50ms', 'nemesis option delay');
    const percent = parseNumberOption('network', 'percent', options['percent'] ?? '20', 1, 100);
    const kilobytes = parseNumberOption('network', 'bandwidth', options['bandwidth'] ?? '32', 1, 1_000_000);
    const parameters = { delayMs, percent, kilobytes, ...parsePort(options, 'network') };
    return async (cluster, first) => ({ fault: cycle.next(), ...(await choose(cluster, first)), ...parameters });
  },
  needsMultipleNodes: true,
  features: ({ fault, port }) => [
    'packet-filter',
    'packet-queue',
    ...(fault === undefined ? defaultsAt(port) : [fault]).flatMap((type) => extraFeatures[type] ?? []),
  ],
  isInjectable: (cluster, options) =>
    cluster.network !== null && (capabilitiesOf(cluster).controlsHardware || options['fault'] !== 'drop-commits'),
  createFault,
  randomOptions: (random) => ({
    ...randomTargetOption(random),
    ...randomChoiceOption(random, 'fault', defaultFaults),
    delay: `${random.pick([2, 10, 50, 200])}ms`,
    percent: String(random.pick([1, 5, 20, 50])),
    bandwidth: String(random.pick([8, 32, 256])),
  }),
});

function defaultsAt(port: string | undefined): readonly FaultType[] {
  return port === undefined ? defaultFaults : portFaults;
}

function parseFaults(options: NemesisOptions): readonly FaultType[] {
  const { port } = options;
  const faults = allowedChoices(options, 'fault', faultTypes, defaultsAt(port));
  if (port === undefined || faults.every((fault) => defaultsAt(port).includes(fault))) {
    return faults;
  }
  throw new UsageError('bad-nemesis', `nemesis network: fault=${faults[0]} cannot be limited to a port`, {
    remedy: `Omit port=, or use one of the faults ${portFaults.join(', ')}.`,
  });
}

/** Returns undefined without the option `between`. */
function peersChooser(options: NemesisOptions) {
  const chooseSides = sidesChooser(options, 'network');
  if (chooseSides === undefined) {
    return undefined;
  }
  return async (cluster: Cluster) => {
    const [nodes, peers] = chooseSides(cluster);
    return { nodes, peers };
  };
}

/** Returns the links between `nodes` and `peers`, in both directions. */
function linksOf(nodes: readonly string[], peers: readonly string[], cluster: Cluster): Link[] {
  const joins = (node: string, peer: string) => nodes.includes(node) && peers.includes(peer);
  return cluster.nodes
    .flatMap((from) => cluster.nodes.map((to) => ({ from, to })))
    .filter(({ from, to }) => from !== to && (joins(from, to) || joins(to, from)))
    .filter((link) => cluster.partitions.hasLink(link));
}

function createFault(target: LinkFaultSettings, cluster: Cluster): Fault {
  const injector = present(cluster.network, 'the backend supports this fault');
  const { fault, nodes, peers, port } = target;
  const links = linksOf(nodes, peers ?? cluster.nodes, cluster);
  const [verb] = wording[fault];
  const degradation = { ...target, injector, links: atPort(links, port), condition: toLinkCondition(target, cluster) };
  // The other links stay healthy, so the nodes outside `hit` can make progress if they form a
  // majority.
  const reach = peers === undefined ? hitting(cluster, nodes) : reachBetween(cluster, [nodes, peers], links);
  // A bridge hits no node.
  const degraded = reach.hit.length > 0 ? reach.hit : [...nodes, ...(peers ?? [])];
  const isSlow = fault === 'delay' || fault === 'bandwidth' || undefined;
  const where = peers ? `between ${nodes.join(' ')} and ${peers.join(' ')}` : `on all links of ${nodes.join(' ')}`;
  const limit = peers ? `, only on the links with ${formatList(peers)}` : '';
  // `echo` sends pings, and is undefined in a simulation. Pings have a port of their own and use no
  // connection, so they cannot show a fault on a port or a reset, and would only delay it.
  const canPing = injector.echo !== undefined && !isReset(fault) && port === undefined;

  return {
    description: `${fault} ${where}${onPort(port)}`,
    title: `${verb} ${formatList(nodes.toSorted())}${onPort(port)}${limit}`,
    effects: [{ kind: 'degraded', nodes: degraded, isSlow, links: peers && links, port }],
    ...reach,
    // Heartbeats may be unaffected on another port, so that no node sees a reason to take over.
    leavesQuorum: reach.leavesQuorum && port === undefined,
    // If a target is a service that the nodes depend on, such as a database, the fault affects
    // every node.
    hit: reach.hit.every((node) => servingNodes(cluster).includes(node)) ? reach.hit : cluster.nodes,
    ...(canPing ? withPings(degradation, cluster) : withCounters(degradation)),
  };
}

type Degradation = LinkFaultSettings & {
  readonly injector: NetworkFaults;
  readonly links: readonly Link[];
  readonly condition: LinkCondition;
};

function withCounters({ fault, injector, links, condition }: Degradation): Pick<Fault, 'inject' | 'heal'> {
  const counter = trafficCounter(injector, fault, links);
  return {
    inject: async (name) => {
      await counter.start();
      await injector.degrade(name, links, condition);
      return { evidence: [], effective: false, observed: {} };
    },
    heal: async (name) => {
      const { all, affected, share } = await counter.read();
      await injector.restore(name);
      // A simulation's counters are exact, so a count of 0 proves that no message met the fault.
      // `counted` then marks the fault as `unnoticed`.
      const effect = injector.echo === undefined ? counted(affected) : { effective: affected > 0 };
      return { evidence: [`link counters: ${share}`], ...effect, observed: { all, affected } };
    },
  };
}

function withPings(degradation: Degradation, cluster: Cluster): Pick<Fault, 'inject' | 'heal'> {
  const { fault, injector, links, condition } = degradation;
  const counter = trafficCounter(injector, fault, links);
  // The link that is pinged. Undefined if other faults have cut all of them.
  let pingedLink: Link | undefined;
  let didPingsDetect = false;
  const ping = async () => (pingedLink && injector.echo?.(pingedLink, pingCount, pingBytes(degradation))) ?? null;

  return {
    inject: async (name) => {
      const open = (await cluster.partitions.probe?.()) ?? links;
      pingedLink = links.find(({ from, to }) => open.some((link) => link.from === from && link.to === to));
      const before = await ping();
      await injector.degrade(name, links, condition);
      const during = await ping();
      didPingsDetect = showsEffect(fault, before, during);

      // Read the network counters after sending the pings, so that only the nodes' own
      // messages are counted.
      await counter.start();
      const evidence = [
        describePings('before the fault', pingedLink, before),
        describePings('during the fault', pingedLink, during),
      ];
      return { evidence, effective: didPingsDetect, observed: { before, during } };
    },

    heal: async (name) => {
      const { all, affected, share } = await counter.read();
      await injector.restore(name);
      const after = await ping();

      const sentence = `link counters (excluding pings): ${share}`;
      const caveats = didPingsDetect ? [] : ['pings did not detect the fault; relying on link counters'];
      return {
        evidence: [sentence, ...caveats, describePings('after healing', pingedLink, after)],
        effective: didPingsDetect || affected >= minAffected,
        observed: { all, affected, after },
      };
    },
  };
}

/**
 * Returns the size of each ping, in bytes. For the `bandwidth` fault, the messages are
 * sized to need about three times the bandwidth limit.
 */
function pingBytes(target: LinkFaultSettings): number {
  if (target.fault !== 'bandwidth') {
    return minPingBytes;
  }
  return Math.min(maxPingBytes, Math.max(minPingBytes, Math.ceil(target.kilobytes * 15)));
}

/** Whether the pings show a problem during the fault that was absent before it. */
function showsEffect(fault: FaultType, before: EchoStats | null, during: EchoStats | null): boolean {
  if (before === null || during === null || before.sent === 0 || during.sent === 0) {
    return false;
  }

  const slower = before.medianMs !== null && during.medianMs !== null && during.medianMs > 1.5 * before.medianMs;
  const lost = before.received === before.sent && during.received < during.sent;
  switch (fault) {
    case 'delay':
      return slower;
    case 'loss':
      return lost;
    case 'duplicate':
      return before.duplicated === 0 && during.duplicated > 0;
    case 'reorder':
      return before.reordered === 0 && during.reordered > 0;
    case 'bandwidth':
      return slower || lost;
    default:
      return false;
  }
}

/** An exponentially distributed delay, cut off at ten times its mean. */
export function exponentialDelay(meanMs: number) {
  const meanNs = Math.round(meanMs * 1e6);
  return { kind: 'exponential', minNs: 0, meanNs, maxNs: 10 * meanNs } as const;
}

function toLinkCondition(target: LinkFaultSettings, cluster: Cluster): LinkCondition {
  switch (target.fault) {
    case 'delay':
      return { delay: exponentialDelay(target.delayMs) };
    case 'loss':
      return { lossRatio: target.percent / 100 };
    case 'duplicate':
      return { duplicateRatio: target.percent / 100 };
    case 'reorder':
      return { reorderRatio: target.percent / 100 };
    case 'bandwidth':
      return { bandwidthBytesPerS: target.kilobytes * 1000 };
    case 'drop-commits':
      return { resetRatios: { [target.fault]: target.percent / 100 }, acknowledgesCommit: commitDetector(cluster) };
    default:
      return { resetRatios: { [target.fault]: target.percent / 100 } };
  }
}

/**
 * Returns the function that recognizes the commits of all dependencies. Throws a UsageError if no
 * commit could ever be dropped.
 */
function commitDetector({ backend, system }: Cluster): NonNullable<LinkCondition['acknowledgesCommit']> {
  const dependencies = dependenciesOf(system);
  if (
    capabilitiesOf({ backend }).controlsHardware &&
    [...dependencies.values()].some(({ acknowledgesCommit }) => acknowledgesCommit)
  ) {
    return (host, response) => dependencies.get(host)?.acknowledgesCommit?.(response) ?? false;
  }
  throw new UsageError('bad-nemesis', 'nemesis network: fault=drop-commits cannot recognize the commits of this run', {
    remedy:
      'Use --backend sim and a dependency that has acknowledgesCommit, such as postgres(); or fault=drop-responses.',
  });
}

/** Counts the messages on `links` since `start`, and how many of them the fault has affected. */
function trafficCounter(injector: NetworkFaults, fault: FaultType, links: readonly Link[]) {
  // Count the total in the unit that the fault acts on. Delays and bandwidth limits act on every
  // transmission, including retransmissions. Loss, duplication and reordering act on messages,
  // each of which is counted once.
  const unit = fault === 'delay' || fault === 'bandwidth' ? 'sent' : 'messages';
  const [, effect] = wording[fault];
  const baselines = new Map<Link, LinkTraffic>();
  return {
    start: async () => {
      for (const link of links) {
        baselines.set(link, await injector.traffic(link));
      }
    },
    read: async () => {
      let all = 0;
      let affected = 0;
      for (const [link, baseline] of baselines) {
        const now = await injector.traffic(link);
        all += now[unit] - baseline[unit];
        affected += affectedBy(fault, now) - affectedBy(fault, baseline);
      }
      return { all, affected, share: `${affected} of ${all} transmissions ${effect} on ${links.length} links` };
    },
  };
}

function affectedBy(fault: FaultType, traffic: LinkTraffic): number {
  const { delayed, lost, duplicated, reordered } = traffic;
  const packets = { delay: delayed, loss: lost, duplicate: duplicated, reorder: reordered, bandwidth: delayed + lost };
  return isReset(fault) ? traffic[fault] : packets[fault];
}

function describePings(phase: string, link: Link | undefined, stats: EchoStats | null): string {
  if (link === undefined || stats === null) {
    return `${phase}, no link was reachable because of another fault`;
  }
  const { sent, received, duplicated, reordered, medianMs } = stats;
  if (sent === 0) {
    return `${phase}, ${link.to} was unreachable from ${link.from} because of another fault`;
  }
  const median = medianMs === null ? '' : `, median ${medianMs.toFixed(1)} ms`;
  const counts = `${received} of ${sent} received, ${duplicated} duplicated, ${reordered} reordered`;
  return `${phase}, pings ${link.from}→${link.to}: ${counts}${median}`;
}
