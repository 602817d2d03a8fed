import { present } from '../../base/assert.ts';
import { parseDurationMs } from '../../base/duration.ts';
import type { LinkCondition, LinkTraffic } from '../../base/ports/conditions.ts';
import { type Cluster, type EchoStats, type Link, type NetworkFaults, servingNodes } from '../../cluster/cluster.ts';
import { choiceNamed, choicesIn, Rotation } from '../choices.ts';
import type { Fault, NemesisKind } from '../nemesis.ts';
import { numberIn } from '../numbers.ts';
import { drawTarget, leavesQuorum, NodeTargets, nodesOf, targetOption } from '../targets.ts';

const troubles = ['delay', 'loss', 'duplicate', 'reorder', 'bandwidth', 'answers'] as const;
type Trouble = (typeof troubles)[number];

const echoCount = 40;
/**
 * The number of messages that a fault must affect, according to the network's counters, to count as effective. The counters decide only if the
 * harness's test messages showed no effect. For the `answers` fault, one lost response is enough, because it breaks a connection.
 */
const fewestAffected = (fault: Trouble): number => (fault === 'answers' ? 1 : 10);

/**
 * The nemesis that degrades all links to and from some nodes without cutting them. Its `answers` fault resets a connection instead of delivering the
 * response, so the client cannot tell whether its request took effect.
 *
 * To prove that a fault had an effect, the nemesis pings one link before and during the fault. It looks for new loss, duplication or reordering, or
 * for a median round-trip time that is more than 1.5 times as long.
 *
 * The pings may show nothing, because the fault is mild or no link was reachable. In that case, the network's counters of affected messages decide,
 * and the evidence says so.
 */
export const network: NemesisKind = {
  name: 'network',
  summary: 'delays, loses, duplicates or reorders messages on the links of some nodes, or limits their bandwidth',
  options: {
    ...targetOption,
    fault: `one of ${troubles.join(', ')} (each in turn, in random order)`,
    delay: 'mean of the delay that is added to each message, exponentially distributed (50ms)',
    percent: 'percentage of messages that are lost, duplicated or reordered, or of answers that are lost (20)',
    bandwidth: 'bandwidth of a link in kilobytes per second (32)',
  },
  create: (options, context) => {
    const rotation = new Rotation(choicesIn(options, 'fault', troubles), context.random);
    const targets = new NodeTargets(options, 'network', context);
    const delayMs = parseDurationMs(options.get('delay') ?? '50ms', 'nemesis option delay');
    const percent = numberIn('network', 'percent', options.get('percent') ?? '20', 1, 100);
    const kilobytes = numberIn('network', 'bandwidth', options.get('bandwidth') ?? '32', 1, 1_000_000);
    return async (cluster, first) => {
      const fault = rotation.next();
      return { fault, ...(await targets.choose(cluster, first)), delayMs, percent, kilobytes };
    };
  },
  needsSeveralNodes: true,
  isInjectable: (cluster) => cluster.network !== null,
  aim: (target, cluster) => {
    const fault = choiceNamed(target['fault'], troubles, 'fault');
    const { delayMs, percent, kilobytes } = target;
    const amounts = { delayMs: Number(delayMs), percent: Number(percent), kilobytes: Number(kilobytes) };
    return faultOf({ fault, nodes: nodesOf(target, cluster), ...amounts }, cluster);
  },
  draw: (random) => ({
    ...drawTarget(random),
    ...(random.integer(1, 2) === 1 ? {} : { fault: random.pick(troubles) }),
    delay: `${random.pick([2, 10, 50, 200])}ms`,
    percent: String(random.pick([1, 5, 20, 50])),
    bandwidth: String(random.pick([8, 32, 256])),
  }),
};

interface Impairment {
  readonly fault: Trouble;
  readonly nodes: readonly string[];
  readonly delayMs: number;
  readonly percent: number;
  readonly kilobytes: number;
}

function faultOf(target: Impairment, cluster: Cluster): Fault {
  const faults = present(cluster.network, 'only what can be injected is aimed');
  const { fault, nodes } = target;
  const links = cluster.nodes
    .flatMap((from) =>
      cluster.nodes
        .filter((to) => to !== from && (nodes.includes(from) || nodes.includes(to)))
        .map((to) => ({ from, to })),
    )
    .filter((link) => cluster.partitions.hasLink(link));
  const counted = new Map<Link, LinkTraffic>();
  const bytes = echoBytes(target);
  let probed: Link | undefined;
  let seen = false;
  return {
    description: `${fault} on all links of ${nodes.join(' ')}`,
    // The links between the other nodes stay healthy, so those nodes can make progress if they form a majority.
    leavesQuorum: leavesQuorum(cluster, nodes),
    // If a target is a service that the nodes depend on, such as a database, the fault affects every node.
    hit: nodes.every((node) => servingNodes(cluster).includes(node)) ? nodes : cluster.nodes,
    inject: async (name) => {
      const open = await cluster.partitions.probe();
      probed = links.find(({ from, to }) => open.some((link) => link.from === from && link.to === to));
      const before = await echoed(faults, probed, bytes);
      await faults.degrade(name, links, conditionOf(target));
      const under = await echoed(faults, probed, bytes);
      seen = isSeen(fault, before, under);
      // Read the network counters after sending the test messages, so that only the nodes' own messages are counted.
      for (const link of links) counted.set(link, await faults.traffic(link));
      const evidence = [inWords('before it', probed, before), inWords('under it', probed, under)];
      return { evidence, effective: seen, observed: { before, under } };
    },
    heal: async (name) => {
      const { sentence, all, affected } = await countedSince(faults, fault, counted);
      await faults.restore(name);
      const after = await echoed(faults, probed, bytes);
      const sentences = seen
        ? [sentence]
        : [sentence, 'only these counters of the network can show it: the echoes do not'];
      return {
        evidence: [...sentences, inWords('after it', probed, after)],
        effective: seen || affected >= fewestAffected(fault),
        observed: { all, affected, after },
      };
    },
  };
}

/**
 * Returns the size of each test message, in bytes. For the `bandwidth` fault, the messages are sized to need about three times the bandwidth limit.
 */
function echoBytes({ fault, kilobytes }: Impairment): number {
  return fault === 'bandwidth' ? Math.min(60_000, Math.max(64, Math.ceil(kilobytes * 15))) : 64;
}

/** Whether the test messages show a problem during the fault that was absent before it. */
function isSeen(fault: Trouble, before: EchoStats | null, under: EchoStats | null): boolean {
  if (before === null || under === null || before.sent === 0 || under.sent === 0) return false;
  const slower = before.medianMs !== null && under.medianMs !== null && under.medianMs > 1.5 * before.medianMs;
  const lost = before.received === before.sent && under.received < under.sent;
  switch (fault) {
    case 'delay':
      return slower;
    case 'loss':
      return lost;
    case 'duplicate':
      return before.duplicated === 0 && under.duplicated > 0;
    case 'reorder':
      return before.reordered === 0 && under.reordered > 0;
    case 'bandwidth':
      return slower || lost;
    case 'answers':
      // The `answers` fault only breaks connections. Test messages are connectionless, so they can never show its effect.
      return false;
  }
}

function conditionOf({ fault, delayMs, percent, kilobytes }: Impairment): LinkCondition {
  const ratio = percent / 100;
  switch (fault) {
    case 'delay': {
      const meanNs = Math.round(delayMs * 1e6);
      return { delay: { kind: 'exponential', minNs: 0, meanNs, maxNs: 10 * meanNs } };
    }
    case 'loss':
      return { lossRatio: ratio };
    case 'duplicate':
      return { duplicateRatio: ratio };
    case 'reorder':
      return { reorderRatio: ratio };
    case 'bandwidth':
      return { bandwidthBytesPerS: kilobytes * 1000 };
    case 'answers':
      return { responseLossRatio: ratio };
  }
}

/** Sends test messages over a link. Resolves to null if there is no link to test. */
async function echoed(faults: NetworkFaults, link: Link | undefined, messageBytes: number): Promise<EchoStats | null> {
  return link === undefined ? null : faults.echo(link, echoCount, messageBytes);
}

/** Counts the messages affected by the fault since the `before` counters were read. */
async function countedSince(faults: NetworkFaults, fault: Trouble, before: ReadonlyMap<Link, LinkTraffic>) {
  let all = 0;
  let affected = 0;
  for (const [link, then] of before) {
    const now = await faults.traffic(link);
    // Count the total in the unit that the fault acts on. Delays and bandwidth limits act on every transmission, including retransmissions. Loss,
    // duplication and reordering act on messages, each of which is counted once.
    all += fault === 'delay' || fault === 'bandwidth' ? now.sent - then.sent : now.messages - then.messages;
    affected += affectedBy(fault, now) - affectedBy(fault, then);
  }
  const sentence = `link counters, echoes aside: ${affected} of ${all} transmissions ${participles[fault]} on ${before.size} links`;
  return { sentence, all, affected };
}

const participles: Readonly<Record<Trouble, string>> = {
  delay: 'delayed',
  loss: 'lost',
  duplicate: 'duplicated',
  reorder: 'reordered',
  bandwidth: 'held up or lost',
  answers: 'replaced by a reset of the connection',
};

function affectedBy(
  fault: Trouble,
  { delayed, lost, duplicated, reordered, lostResponses: lostAnswers }: LinkTraffic,
): number {
  switch (fault) {
    case 'delay':
      return delayed;
    case 'loss':
      return lost;
    case 'duplicate':
      return duplicated;
    case 'reorder':
      return reordered;
    case 'bandwidth':
      return delayed + lost;
    case 'answers':
      return lostAnswers;
  }
}

function inWords(when: string, link: Link | undefined, echoes: EchoStats | null): string {
  if (link === undefined || echoes === null) return `${when}, no link could be reached, for another fault's sake`;
  const { sent, received: answered, duplicated: repeated, reordered: overtaken, medianMs } = echoes;
  if (sent === 0) return `${when}, ${link.to} could not be reached from ${link.from}, for another fault's sake`;
  const median = medianMs === null ? '' : `, median ${medianMs.toFixed(1)} ms`;
  return `${when}, echoes ${link.from}→${link.to}: ${answered} of ${sent} came back in time, ${repeated} repeated, ${overtaken} overtaken${median}`;
}
