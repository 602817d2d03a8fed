import { smallest } from '../../base/binary-search.ts';
import { addToList } from '../../base/multimap.ts';
import { citing, enumeration, type Findings } from '../verdict.ts';
import type { Log } from './log.ts';
import type { Ack, Observations, Read } from './observations.ts';
import { PositionTable } from './position-table.ts';

/** The acknowledged messages that could not be checked for loss: their number, and the nodes concerned. */
export interface Acknowledged {
  /** The number of messages that could not be confirmed as delivered on every node. */
  readonly unjudged: number;
  readonly unjudgedNodes: readonly string[];
  /** One of the messages that could not be checked. Null if there are none. */
  readonly example: Ack | null;
  /** Number of times that a node received a message only as part of a snapshot. */
  readonly restored: number;
}

/** Evidence that a node did not deliver a message. */
interface Loss {
  readonly node: string;
  readonly read: Read;
  /** The message that the node delivered at the lost message's acknowledged position. Null if the node's final read stops short of that position. */
  readonly instead: string | null;
}

/** Checks durability: every node delivers every acknowledged message (`lost`), at the acknowledged position (`wrong-ack`). */
export function judgeAcknowledged(observations: Observations, log: Log, findings: Findings): Acknowledged {
  const { acks } = observations;
  const losses = new Map<Ack, Loss[]>();
  const unjudged = new Set<Ack>();
  const unjudgedNodes: string[] = [];
  let restored = 0;
  const members = readsOfMembers(observations);
  if (members.size === 0) for (const ack of acks) unjudged.add(ack);
  for (const [node, numbers] of members) {
    const state = new FinalState(node, observations, numbers);
    let gaps = false;
    for (const ack of acks) {
      const verdict = state.judge(ack);
      if (verdict === 'delivered') continue;
      // The message's position is covered by a snapshot that the node received, and reads cannot see inside snapshots. Assume that the snapshot
      // contains the message, provided that some node was seen to deliver it.
      if (verdict === 'restored' && log.sightingOf(ack.id) !== null) {
        restored++;
        continue;
      }
      if (verdict === 'unknown' || verdict === 'restored') {
        gaps = true;
        unjudged.add(ack);
      } else {
        addToList(losses, ack, verdict);
      }
    }
    if (gaps) unjudgedNodes.push(node);
  }
  for (const [ack, found] of losses) findings.add('lost', () => lost(observations, log, ack, found));
  judgePositions(observations, log, findings);
  const example = acks.find((ack) => unjudged.has(ack)) ?? null;
  return { unjudged: unjudged.size, unjudgedNodes, example, restored };
}

/** Maps each node to the indices of its reads, sorted by boot and then by time. Nodes that left the cluster are omitted. */
function readsOfMembers({ nodes, reads, departed }: Observations): Map<string, number[]> {
  const members = new Map<string, number[]>();
  for (const node of nodes) if (!departed.has(node)) members.set(node, []);
  reads.forEach(({ node }, number) => void members.get(node)?.push(number));
  for (const numbers of members.values())
    numbers.sort((a, b) => (reads[a] as Read).boot - (reads[b] as Read).boot || a - b);
  return members;
}

/**
 * Reconstructs a node's log as of the end of the run, from the reads of that node. Reads since the node's last restart take priority, along with its
 * snapshot if it reports one. Reads from before that restart fill in positions that no later read covers. They do so only up to the highest position
 * seen since the restart, because the node may have lost anything beyond it.
 */
class FinalState {
  readonly #node: string;
  readonly #observations: Observations;
  readonly #finals: FinalReads;
  /** Maps each position to the index of the last read that contains it. */
  readonly #shownBy: PositionTable;
  readonly #numbers: readonly number[];
  readonly #reach: number;
  /** The highest position that the node received in a snapshot during its last boot, or 0 if there was no snapshot. */
  readonly #restored: number;
  #delivered: Uint8Array | null = null;

  /** `numbers` holds the indices of the node's reads, sorted by boot and then by time. */
  constructor(node: string, observations: Observations, numbers: readonly number[]) {
    const { reads, messages } = observations;
    this.#node = node;
    this.#observations = observations;
    this.#numbers = numbers;
    const lastBoot = reads[numbers.at(-1) ?? -1]?.boot;
    const last = numbers.map((number) => reads[number] as Read).filter((read) => read.boot === lastBoot);
    this.#finals = new FinalReads(last.filter((read) => read.final));
    this.#restored = last.reduce((restored, read) => Math.max(restored, read.restored), 0);
    this.#reach = last.reduce(
      (reach, read) => (read.ids.length > 0 ? Math.max(reach, read.end) : reach),
      this.#restored,
    );
    this.#shownBy = new PositionTable(messages.length);
    for (const number of numbers) {
      const { from, end } = reads[number] as Read;
      this.#shownBy.fill(from, Math.min(end, this.#reach), number);
    }
  }

  judge({ id, position, completed }: Ack): 'delivered' | 'restored' | 'unknown' | Loss {
    const { reads, messages } = this.#observations;
    const shown = reads[this.#shownBy.get(position)];
    if (position > this.#restored) {
      const last = this.#finals.endingBefore(position, Math.max(completed, shown?.completed ?? 0));
      if (last !== null) return { node: this.#node, read: last, instead: null };
    }
    if (shown === undefined) return position <= this.#restored ? 'restored' : 'unknown';
    const shownId = shown.ids[position - shown.from] as number;
    if (shownId === id || this.#hasAnywhere(id)) return 'delivered';
    return { node: this.#node, read: shown, instead: messages[shownId] as string };
  }

  /** Whether the node delivered the message at any position. */
  #hasAnywhere(id: number): boolean {
    this.#delivered ??= this.#deliveredIds();
    return this.#delivered[id] === 1;
  }

  #deliveredIds(): Uint8Array {
    const { reads, messages } = this.#observations;
    const delivered = new Uint8Array(messages.length);
    for (const number of this.#numbers) {
      const { ids, from } = reads[number] as Read;
      ids.forEach((id, at) => {
        if (this.#shownBy.get(from + at) === number) delivered[id] = 1;
      });
    }
    return delivered;
  }
}

/**
 * A node's final reads. A final read proves that the node is missing a message if it began after the message was acknowledged but stops short of the
 * message's position.
 */
class FinalReads {
  /** The node's final reads, sorted by invocation time. */
  readonly #reads: readonly Read[];
  /** Entry `i` is the read that reaches the least far into the log, among final read `i` and those invoked after it. */
  readonly #shortest: Read[] = [];

  constructor(reads: readonly Read[]) {
    this.#reads = reads.toSorted((a, b) => a.invoked - b.invoked);
    let shortest: Read | undefined;
    for (const read of this.#reads.toReversed()) {
      if (shortest === undefined || read.end <= shortest.end) shortest = read;
      this.#shortest.push(shortest);
    }
    this.#shortest.reverse();
  }

  /**
   * Returns a final read that began after the history index `moment` but whose last message lies before log position `position`. Returns null if
   * there is none.
   */
  endingBefore(position: number, moment: number): Read | null {
    const first = smallest(0, this.#reads.length, (at) => (this.#reads[at] as Read).invoked > moment);
    const shortest = this.#shortest[first];
    return shortest !== undefined && shortest.end < position ? shortest : null;
  }
}

function lost({ reads }: Observations, log: Log, ack: Ack, losses: readonly Loss[]) {
  const { message, position } = ack;
  const sighting = log.sightingOf(ack.id);
  const seen = sighting === null ? null : (reads[sighting.read] as Read);
  const losers = enumeration(losses.map((loss) => loss.node));
  const acknowledged = `Message ${JSON.stringify(message)} was acknowledged${by(ack)} at position ${position} (operation ${ack.completed})`;
  const fate =
    seen === null || sighting === null
      ? 'but no node was seen to deliver it'
      : `but ${losers} ${losses.length === 1 ? 'does' : 'do'} not have it in the end, though ${seen.node} delivered it at position ${sighting.position} (operation ${seen.completed})`;
  return {
    sentence: `${acknowledged}, ${fate}: ${inWords(losses, position)}.`,
    operations: citing(ack.completed, ...losses.map((loss) => loss.read.completed), ...(seen ? [seen.completed] : [])),
    nodes: losses.map((loss) => loss.node),
    details: { message, position },
  };
}

/** Describes which nodes lost a message. Nodes that delivered the same message in its place are grouped together. */
function inWords(losses: readonly Loss[], position: number): string {
  const nodesByFate = new Map<string, string[]>();
  for (const { node, read, instead } of losses) {
    const fate =
      instead === null
        ? `was read for the last time and had nothing beyond position ${read.end}`
        : `delivered ${JSON.stringify(instead)} at position ${position}`;
    addToList(nodesByFate, fate, node);
  }
  return [...nodesByFate].map(([fate, nodes]) => `${enumeration(nodes)} ${fate}`).join('; ');
}

function by({ node }: Ack): string {
  return node === null ? '' : ` by ${node}`;
}

/** Checks that each acknowledgement names the right message, and that its position is unique and matches where the message was delivered. */
function judgePositions(observations: Observations, log: Log, findings: Findings): void {
  const { acks, mistaken, reads, messages } = observations;
  for (const { broadcast, acknowledged } of mistaken) {
    const { message, invoked, completed } = broadcast;
    findings.add('wrong-ack', () => ({
      sentence: `The broadcast of ${JSON.stringify(message)} was acknowledged as that of ${JSON.stringify(acknowledged)} (operation ${completed}).`,
      operations: citing(invoked, completed ?? invoked),
      details: { message, acknowledged },
    }));
  }
  const ackAt = new PositionTable(messages.length);
  const positions = new Float64Array(messages.length);
  acks.forEach((ack, number) => {
    positions[ack.id] = ack.position;
    const other = ackAt.get(ack.position);
    if (other < 0) ackAt.set(ack.position, number);
    else if (!log.isContested(ack.position)) findings.add('split-brain', () => sharedPosition(acks[other] as Ack, ack));
  });
  const confirmed = confirmedBy(reads, positions);
  for (const ack of acks) {
    if (confirmed[ack.id] === 1) continue;
    const sighting = log.sightingOf(ack.id);
    if (sighting === null) continue;
    const read = reads[sighting.read] as Read;
    findings.add('wrong-ack', () => ({
      sentence: `Message ${JSON.stringify(ack.message)} was acknowledged${by(ack)} at position ${ack.position} (operation ${ack.completed}), but ${read.node} delivered it at position ${sighting.position} (operation ${read.completed}).`,
      operations: citing(ack.completed, read.completed),
      nodes: [read.node],
      details: { message: ack.message, position: ack.position, delivered: sighting.position },
    }));
  }
}

/** Returns a flag for each message ID: 1 if some read shows the message at its acknowledged position, and 0 otherwise. */
function confirmedBy(reads: readonly Read[], positions: Float64Array): Uint8Array {
  const confirmed = new Uint8Array(positions.length);
  for (const { ids, from } of reads) {
    for (let at = 0; at < ids.length; at++) {
      const id = ids[at] as number;
      if (positions[id] === from + at) confirmed[id] = 1;
    }
  }
  return confirmed;
}

function sharedPosition(first: Ack, second: Ack) {
  const says = (ack: Ack): string => `${JSON.stringify(ack.message)}${by(ack)} (operation ${ack.completed})`;
  return {
    sentence: `Two messages were acknowledged at position ${first.position}: ${says(first)} and ${says(second)}.`,
    operations: citing(first.completed, second.completed),
    nodes: [...new Set([first.node, second.node].filter((node) => node !== null))],
    details: { position: first.position, messages: [first.message, second.message] },
  };
}
