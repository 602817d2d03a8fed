import { binarySearch } from '../../base/binary-search.ts';
import { addToList } from '../../base/multimap.ts';
import { type AnomalyCollector, formatList, sortedIndices } from '../verdict.ts';
import type { Log } from './log.ts';
import type { Ack, Observations, Read } from './observations.ts';
import { PositionTable } from './position-table.ts';

/**
 * The acknowledged messages that could not be checked for loss: their number, and the nodes
 * concerned.
 */
export interface DurabilityResult {
  /** The number of messages that could not be confirmed as delivered on every node. */
  readonly unchecked: number;
  readonly uncheckedNodes: readonly string[];
  /** One of the messages that could not be checked. Null if there are none. */
  readonly example: Ack | null;
  /** Number of times that a node received a message only as part of a snapshot. */
  readonly restored: number;
}

/** Evidence that a node did not deliver a message. */
interface Loss {
  readonly node: string;
  readonly read: Read;
  /**
   * The message that the node delivered at the lost message's acknowledged position. Null if the
   * node's final read stops short of that position.
   */
  readonly replacedBy: string | null;
}

/**
 * Checks durability: every node delivers every acknowledged message (`lost`), at the acknowledged
 * position (`wrong-ack`).
 */
export function checkAcksDelivered(observations: Observations, log: Log, findings: AnomalyCollector): DurabilityResult {
  const { acks } = observations;
  const losses = new Map<Ack, Loss[]>();
  const unchecked = new Set<Ack>();
  const uncheckedNodes: string[] = [];
  let restored = 0;

  const members = readsOfMembers(observations);
  if (members.size === 0) {
    for (const ack of acks) {
      unchecked.add(ack);
    }
  }

  for (const [node, readIndices] of members) {
    const state = new FinalState(node, observations, readIndices);
    let gaps = false;
    for (const ack of acks) {
      const verdict = state.classify(ack);
      if (verdict === 'delivered') {
        continue;
      }
      // The message's position is covered by a snapshot that the node received, and reads cannot
      // see inside snapshots. Assume that the snapshot contains the message, provided that some
      // node was seen to deliver it.
      if (verdict === 'restored' && log.firstDelivery(ack.id) !== null) {
        restored++;
        continue;
      }
      if (verdict === 'unknown' || verdict === 'restored') {
        gaps = true;
        unchecked.add(ack);
      } else {
        addToList(losses, ack, verdict);
      }
    }
    if (gaps) {
      uncheckedNodes.push(node);
    }
  }

  for (const [ack, found] of losses) {
    findings.add('lost', ack.completed, () => lost(observations, log, ack, found));
  }
  checkAckPositions(observations, log, findings);
  const example = acks.find((ack) => unchecked.has(ack)) ?? null;
  return { unchecked: unchecked.size, uncheckedNodes, example, restored };
}

/**
 * Maps each node to the indices of its reads, sorted by boot and then by time. Nodes that left the
 * cluster are omitted.
 */
function readsOfMembers({ nodes, reads, departed }: Observations): Map<string, number[]> {
  const members = new Map<string, number[]>();
  for (const node of nodes) {
    if (!departed.has(node)) {
      members.set(node, []);
    }
  }

  reads.forEach(({ node }, index) => void members.get(node)?.push(index));
  for (const readIndices of members.values()) {
    readIndices.sort((a, b) => reads[a]!.boot - reads[b]!.boot || a - b);
  }
  return members;
}

/**
 * Reconstructs a node's log as of the end of the run, from the reads of that node. Reads since the
 * node's last restart take priority, along with its snapshot if it reports one. Reads from before
 * that restart fill in positions that no later read covers. They do so only up to the highest
 * position seen since the restart, because the node may have lost anything beyond it.
 */
class FinalState {
  readonly #node: string;
  readonly #observations: Observations;
  readonly #finals: FinalReads;
  /** Maps each position to the index of the last read that contains it. */
  readonly #readByPosition: PositionTable;
  readonly #readIndices: readonly number[];
  readonly #maxPosition: number;
  /**
   * The highest position that the node received in a snapshot during its last boot, or 0 if there
   * was no snapshot.
   */
  readonly #restored: number;
  #delivered: Uint8Array | null = null;

  /** `readIndices` holds the indices of the node's reads, sorted by boot and then by time. */
  constructor(node: string, observations: Observations, readIndices: readonly number[]) {
    const { reads, messages } = observations;
    this.#node = node;
    this.#observations = observations;
    this.#readIndices = readIndices;

    // A node that was never read has no last boot, and `last` is then empty.
    const lastBoot = reads[readIndices.at(-1) ?? -1]?.boot;
    const last = readIndices.map((index) => reads[index]!).filter((read) => read.boot === lastBoot);
    this.#finals = new FinalReads(last.filter((read) => read.final));
    this.#restored = last.reduce((restored, read) => Math.max(restored, read.restored), 0);
    this.#maxPosition = last.reduce(
      (max, read) => (read.ids.length > 0 ? Math.max(max, read.end) : max),
      this.#restored,
    );

    // Later reads overwrite earlier ones.
    this.#readByPosition = new PositionTable(messages.length);
    for (const index of readIndices) {
      const { from, end } = reads[index]!;
      this.#readByPosition.fill(from, Math.min(end, this.#maxPosition), index);
    }
  }

  classify({ id, position, completed }: Ack): 'delivered' | 'restored' | 'unknown' | Loss {
    const { reads, messages } = this.#observations;
    const coveringRead = reads[this.#readByPosition.get(position)];

    // A final read that stops short proves a loss if it began after both the acknowledgement and
    // the last read that covered the position.
    if (position > this.#restored) {
      const last = this.#finals.endingBefore(position, Math.max(completed, coveringRead?.completed ?? 0));
      if (last !== null) {
        return { node: this.#node, read: last, replacedBy: null };
      }
    }

    if (coveringRead === undefined) {
      return position <= this.#restored ? 'restored' : 'unknown';
    }
    const deliveredId = coveringRead.ids[position - coveringRead.from]!;
    // A message at another position is misplaced, but not lost.
    if (deliveredId === id || this.#hasAnywhere(id)) {
      return 'delivered';
    }
    return { node: this.#node, read: coveringRead, replacedBy: messages[deliveredId]! };
  }

  /** Whether the node delivered the message at any position. */
  #hasAnywhere(id: number): boolean {
    this.#delivered ??= this.#deliveredIds();
    return this.#delivered[id] === 1;
  }

  #deliveredIds(): Uint8Array {
    const { reads, messages } = this.#observations;
    const delivered = new Uint8Array(messages.length);
    for (const index of this.#readIndices) {
      const { ids, from } = reads[index]!;
      ids.forEach((id, offset) => {
        if (this.#readByPosition.get(from + offset) === index) {
          delivered[id] = 1;
        }
      });
    }
    return delivered;
  }
}

/**
 * A node's final reads. A final read proves that the node is missing a message if it began after
 * the message was acknowledged but stops short of the message's position.
 */
class FinalReads {
  /** The node's final reads, sorted by invocation time. */
  readonly #reads: readonly Read[];
  /**
   * Entry `i` is the read that reaches the least far into the log, among final read `i` and those
   * invoked after it.
   */
  readonly #shortest: Read[] = [];

  constructor(reads: readonly Read[]) {
    this.#reads = reads.toSorted((a, b) => a.invoked - b.invoked);
    let shortest: Read | undefined;
    for (const read of this.#reads.toReversed()) {
      if (shortest === undefined || read.end <= shortest.end) {
        shortest = read;
      }
      this.#shortest.push(shortest);
    }
    this.#shortest.reverse();
  }

  /**
   * Returns a final read that began after the history index `afterIndex` but whose last message
   * lies before log position `position`. Returns null if there is none.
   */
  endingBefore(position: number, afterIndex: number): Read | null {
    const first = binarySearch(0, this.#reads.length, (offset) => this.#reads[offset]!.invoked > afterIndex);
    const shortest = this.#shortest[first];
    return shortest !== undefined && shortest.end < position ? shortest : null;
  }
}

function lost({ reads }: Observations, log: Log, ack: Ack, losses: readonly Loss[]) {
  const { message, position } = ack;
  const delivery = log.firstDelivery(ack.id);
  const seen = delivery === null ? null : reads[delivery.read]!;

  const nodeList = formatList(losses.map((loss) => loss.node));
  const acknowledged = `Message ${JSON.stringify(message)} was acknowledged${formatAckNode(ack)} at position ${position} (operation #${ack.completed})`;
  const outcome =
    seen === null || delivery === null
      ? 'but no node was seen to deliver it'
      : `but ${nodeList} ${losses.length === 1 ? 'does' : 'do'} not have it in the end, though ${seen.node} delivered it at position ${delivery.position} (operation #${seen.completed})`;
  return {
    sentence: `${acknowledged}, ${outcome}: ${describeLosses(losses, position)}.`,
    operations: sortedIndices(
      ack.completed,
      ...losses.map((loss) => loss.read.completed),
      ...(seen ? [seen.completed] : []),
    ),
    nodes: losses.map((loss) => loss.node),
    details: { message, position },
  };
}

/**
 * Describes which nodes lost a message. Nodes that delivered the same message in its place are
 * grouped together.
 */
function describeLosses(losses: readonly Loss[], position: number): string {
  const nodesByOutcome = new Map<string, string[]>();
  for (const { node, read, replacedBy } of losses) {
    const outcome =
      replacedBy === null
        ? `had nothing in its final read beyond position ${read.end}`
        : `delivered ${JSON.stringify(replacedBy)} at position ${position}`;
    addToList(nodesByOutcome, outcome, node);
  }
  return [...nodesByOutcome].map(([outcome, nodes]) => `${formatList(nodes)} ${outcome}`).join('; ');
}

function formatAckNode({ node }: Ack): string {
  return node === null ? '' : ` by ${node}`;
}

/**
 * Checks that each acknowledgement names the right message, and that its position is unique and
 * matches where the message was delivered.
 */
function checkAckPositions(observations: Observations, log: Log, findings: AnomalyCollector): void {
  const { acks, mismatchedAcks, reads, messages } = observations;
  for (const { broadcast, acknowledged } of mismatchedAcks) {
    const { message, invoked, completed } = broadcast;
    findings.add('wrong-ack', completed ?? invoked, () => ({
      sentence: `The broadcast of ${JSON.stringify(message)} was acknowledged with a different message, ${JSON.stringify(acknowledged)} (operation #${completed}).`,
      operations: sortedIndices(invoked, completed ?? invoked),
      details: { message, acknowledged },
    }));
  }

  // No two messages may be acknowledged at one position. If reads conflict there too, `checkLog`
  // has reported it.
  const ackAt = new PositionTable(messages.length);
  const positions = new Float64Array(messages.length);
  acks.forEach((ack, index) => {
    positions[ack.id] = ack.position;
    const other = ackAt.get(ack.position);
    if (other < 0) {
      ackAt.set(ack.position, index);
    } else if (!log.hasConflict(ack.position)) {
      findings.add('split-brain', ack.completed, () => sharedPosition(acks[other]!, ack));
    }
  });

  // A message that was delivered must appear at its acknowledged position in some read.
  const confirmed = confirmedBy(reads, positions);
  for (const ack of acks) {
    if (confirmed[ack.id] === 1) {
      continue;
    }
    const delivery = log.firstDelivery(ack.id);
    if (delivery === null) {
      continue;
    }
    const read = reads[delivery.read]!;
    findings.add('wrong-ack', ack.completed, () => ({
      sentence: `Message ${JSON.stringify(ack.message)} was acknowledged${formatAckNode(ack)} at position ${ack.position} (operation #${ack.completed}), but ${read.node} delivered it at position ${delivery.position} (operation #${read.completed}).`,
      operations: sortedIndices(ack.completed, read.completed),
      nodes: [read.node],
      details: { message: ack.message, position: ack.position, delivered: delivery.position },
    }));
  }
}

/**
 * Returns a flag for each message ID: 1 if some read shows the message at its acknowledged
 * position, and 0 otherwise.
 */
function confirmedBy(reads: readonly Read[], positions: Float64Array): Uint8Array {
  const confirmed = new Uint8Array(positions.length);
  for (const { ids, from } of reads) {
    for (let offset = 0; offset < ids.length; offset++) {
      const id = ids[offset]!;
      if (positions[id] === from + offset) {
        confirmed[id] = 1;
      }
    }
  }
  return confirmed;
}

function sharedPosition(first: Ack, second: Ack) {
  const describe = (ack: Ack): string =>
    `${JSON.stringify(ack.message)}${formatAckNode(ack)} (operation #${ack.completed})`;
  return {
    sentence: `Two messages were acknowledged at position ${first.position}: ${describe(first)} and ${describe(second)}.`,
    operations: sortedIndices(first.completed, second.completed),
    nodes: [...new Set([first.node, second.node].filter((node) => node !== null))],
    details: { position: first.position, messages: [first.message, second.message] },
  };
}
