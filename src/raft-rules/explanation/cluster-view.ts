// Replays the nodes' traces (trace.ts) into one picture of the cluster, so that the report's
// explanation of an anomaly can compare what a node does with what the others have stored at that
// moment.
//
// The picture is *exact* in a simulation. Real nodes have skewed clocks, and lose their last trace
// lines when they are killed, so for them the view accepts weaker evidence that an entry was
// stored.

import type {
  AppendTrace,
  MembersTrace,
  MessageTrace,
  RecoveredTrace,
  SnapshotTrace,
  TracedEntry,
  TraceEvent,
} from '../trace.ts';

/** A node's state according to its trace so far. */
export interface NodeView {
  readonly name: string;
  role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
  term: number;
  /** The latest entries by index. */
  readonly log: Map<number, TracedEntry>;
  /** The indexes of the last entry, the last durable one and the last committed one. */
  last: number;
  durable: number;
  commit: number;
  /** The index up to which the log is known to match the leader's. */
  matchedIndex: number;
  /**
   * The sender and last index of the latest snapshot that the node has received but not yet
   * acknowledged.
   */
  pendingSnapshot: { readonly from: string; readonly index: number } | null;
  /**
   * The node's votes by term, including votes it sent, votes recovered from disk, and votes for
   * itself as a candidate.
   */
  readonly votes: Map<number, string>;
  /** The voters known to the node. Null until they appear in the trace. */
  voters: readonly string[] | null;
  /** Whether the node is in a joint configuration. */
  isJoint: boolean;
  /** For a leader, when each peer last responded, measured on the leader's own clock. */
  readonly lastResponseNs: Map<string, number>;
  /** The nodes that voted for this one, by term. */
  readonly votesFor: Map<number, Set<string>>;
  /** The nodes that have granted this one a prevote since it last asked for prevotes. */
  readonly prevotesFor: Set<string>;
}

/** The number of entries kept per node. Anomalies rarely involve older entries. */
const maxEntries = 20_000;

const followerResponseKinds: readonly string[] = ['append-accepted', 'append-rejected', 'snapshot-ack'];

/** The states of all nodes at one moment, according to their traces. */
export class ClusterView {
  readonly #nodes: ReadonlyMap<string, NodeView>;
  /**
   * For each follower, the highest index that a leader has seen it acknowledge, and the term.
   * Heartbeat responses may carry a lower index, so the maximum within the term is kept.
   *
   * Outside a simulation, an acknowledgement serves as proof that the follower has an entry. It is
   * needed because, with clock skew, the follower's own trace may show the entry being stored only
   * after the leader received the acknowledgement.
   */
  readonly #acknowledgements = new Map<string, { readonly term: number; readonly index: number }>();
  readonly isExact: boolean;
  /** Whether the traces may omit events, so that the absence of one proves nothing. */
  readonly isPartial: boolean;

  /** `isExact` is true if all timestamps come from a single clock, as in a simulation. */
  constructor(names: readonly string[], { isExact, isPartial = false }: { isExact: boolean; isPartial?: boolean }) {
    this.isExact = isExact;
    this.isPartial = isPartial;
    this.#nodes = new Map(names.map((name) => [name, newView(name)]));
  }

  node(name: string): NodeView | undefined {
    return this.#nodes.get(name);
  }

  get nodes(): readonly NodeView[] {
    return [...this.#nodes.values()];
  }

  /**
   * Returns the nodes that have stored this entry or a snapshot that covers it. Outside a
   * simulation, a node counts as soon as the entry is in its log, because a killed node may lose
   * the trace line that reports the entry as durable.
   */
  replicasOf(index: number, term: number): string[] {
    const hasEntry = ({ name, log, durable, commit }: NodeView): boolean => {
      const acknowledgedIndex = this.#acknowledgements.get(name)?.index ?? 0;
      if (!this.isExact && acknowledgedIndex >= index) {
        return true;
      }
      const entry = log.get(index);
      if (entry === undefined) {
        // The entry may be too old for the view, or replaced by a snapshot. It then counts as
        // stored if the node has committed that far.
        return commit >= index;
      }
      const countsAsStored = durable >= index || !this.isExact;
      return entry.term === term && countsAsStored;
    };
    return this.nodes.filter(hasEntry).map(({ name }) => name);
  }

  /** The leader of the node's term. Undefined if there is none. */
  leaderOf({ term }: NodeView): NodeView | undefined {
    return this.nodes.find((node) => node.role === 'leader' && node.term === term);
  }

  /** Whether `replicas` form a majority of the voters known to node `observer`. */
  isMajority(replicas: readonly string[], observer: NodeView): boolean {
    const voters = observer.voters ?? this.nodes.map(({ name }) => name);
    return 2 * voters.filter((name) => replicas.includes(name)).length > voters.length;
  }

  /** Updates the state of the node that wrote this trace line. */
  apply(event: TraceEvent): void {
    const node = this.#nodes.get(event.node);
    if (node === undefined) {
      return;
    }
    switch (event.event) {
      case 'start':
        node.role = 'follower';
        node.pendingSnapshot = null;
        node.lastResponseNs.clear();
        node.votesFor.clear();
        node.prevotesFor.clear();
        return;
      case 'recovered':
        node.role = 'follower';
        this.#recover(node, event);
        return;
      case 'role':
        node.role = event.role;
        node.term = event.term;
        node.matchedIndex = 0;
        return;
      case 'append':
        append(node, event);
        return;
      case 'truncate':
        truncate(node, event.index);
        return;
      case 'durable':
        node.durable = event.index;
        return;
      case 'commit':
        node.commit = event.commitIndex;
        return;
      case 'members':
        node.voters = votingMembers(event.members);
        // Any other role marks a member that votes in only one half of a joint configuration.
        node.isJoint = event.members.some(({ role }) => role !== 'voter' && role !== 'learner');
        return;
      case 'snapshot':
        applySnapshot(node, event);
        return;
      case 'send':
      case 'drop':
        this.#onSend(node, event);
        return;
      case 'receive':
        this.#onReceive(node, event);
        return;
      case 'read':
        return;
    }
  }

  #onSend(node: NodeView, event: MessageTrace): void {
    if (event.kind === 'vote' && event.granted === true) {
      node.votes.set(event.term, event.to);
    }
    if (event.kind === 'request-vote') {
      node.votes.set(event.term, node.name);
    }
    if (event.kind === 'request-prevote') {
      node.prevotesFor.clear();
    }
    if (event.kind === 'append-accepted' && (event.index ?? 0) > 0) {
      node.pendingSnapshot = null;
    }
  }

  #onReceive(node: NodeView, event: MessageTrace): void {
    if (followerResponseKinds.includes(event.kind) && event.term === node.term) {
      node.lastResponseNs.set(event.from, event.time);
    }
    if (event.kind === 'append-accepted') {
      this.#recordAcknowledgement(event.from, event.term, event.index ?? 0);
    }

    if (event.kind === 'vote' && event.granted === true) {
      node.votesFor.getOrInsertComputed(event.term, () => new Set()).add(event.from);
    }
    // Ignore late responses to earlier prevote requests, as the protocol does. A current prevote is
    // for the term after the node's own.
    if (event.kind === 'prevote' && event.granted === true && event.term === node.term + 1) {
      node.prevotesFor.add(event.from);
    }
    if (event.kind === 'install-snapshot' && event.term >= node.term) {
      node.pendingSnapshot = { from: event.from, index: event.index ?? 0 };
    }
  }

  #recordAcknowledgement(node: string, term: number, index: number): void {
    const before = this.#acknowledgements.get(node);
    if (before?.term !== term || before.index < index) {
      this.#acknowledgements.set(node, { term, index });
    }
  }

  /**
   * Returns the first index up to `upTo` at which the node's log and the leader's log have
   * different terms, or null if there is none. Advances `node.matchedIndex`, so that the next call
   * need not compare the same entries again.
   */
  findConflict(node: NodeView, leader: NodeView, upTo: number): number | null {
    for (let index = Math.max(node.matchedIndex, upTo - maxEntries) + 1; index <= upTo; index++) {
      const nodeEntry = node.log.get(index);
      const leaderEntry = leader.log.get(index);
      if (nodeEntry !== undefined && leaderEntry !== undefined && nodeEntry.term !== leaderEntry.term) {
        return index;
      }
      node.matchedIndex = index;
    }
    return null;
  }

  /**
   * Resets a node's state to what it recovered from disk at startup. The recovered log may be
   * shorter than the previous in-memory log. It may also be longer than the trace has shown so far,
   * if the last lines before the restart were lost.
   */
  #recover(node: NodeView, { term, votedFor, index: last, snapshot, terms }: RecoveredTrace): void {
    truncate(node, last);
    node.term = term;
    node.last = last;
    node.durable = last;
    node.commit = snapshot;
    node.matchedIndex = 0;
    if (votedFor && !node.votes.has(term)) {
      node.votes.set(term, votedFor);
    }

    // Each item of `terms` begins a run of entries with the same term. For example,
    // `[[1, 2], [5, 3]]` means that entries 1 to 4 have term 2, and the rest term 3.
    const oldestKept = Math.max(1, last - maxEntries + 1);
    for (const [run, [runStart, entryTerm]] of terms.entries()) {
      const nextRunStart = terms[run + 1]?.[0] ?? last + 1;
      for (let index = Math.max(runStart, oldestKept); index < nextRunStart; index++) {
        if (node.log.get(index)?.term !== entryTerm) {
          node.log.set(index, this.#findEntry(index, entryTerm));
        }
      }
    }
  }

  /**
   * Returns the entry with this index and term from any node that has it. A `recovered` trace line
   * contains only the entries' terms.
   */
  #findEntry(index: number, term: number): TracedEntry {
    const replica = this.nodes.find(({ log }) => log.get(index)?.term === term);
    return replica?.log.get(index) ?? { term, summary: 'recovered from disk' };
  }
}

function newView(name: string): NodeView {
  return {
    name,
    role: 'follower',
    last: 0,
    durable: 0,
    commit: 0,
    matchedIndex: 0,
    pendingSnapshot: null,
    term: 0,
    voters: null,
    isJoint: false,
    votes: new Map(),
    votesFor: new Map(),
    prevotesFor: new Set(),
    log: new Map(),
    lastResponseNs: new Map(),
  };
}

function append(node: NodeView, { index, entries }: AppendTrace): void {
  for (const [offset, entry] of entries.entries()) {
    node.log.set(index + offset, entry);
    node.log.delete(index + offset - maxEntries);
  }
  node.last = index + entries.length - 1;
}

function applySnapshot(node: NodeView, snapshot: SnapshotTrace): void {
  node.last = Math.max(node.last, snapshot.index);
  node.commit = Math.max(node.commit, snapshot.index);
  if (!snapshot.installed) {
    return;
  }

  // A snapshot from the leader replaces the node's own entries, which may differ from the leader's.
  for (const index of node.log.keys()) {
    if (index <= snapshot.index) {
      node.log.delete(index);
    }
  }
  node.durable = Math.max(node.durable, snapshot.index);
}

function truncate(node: NodeView, after: number): void {
  for (let index = node.last; index > after; index--) {
    node.log.delete(index);
  }
  node.last = Math.min(node.last, after);
  node.durable = Math.min(node.durable, after);
  node.matchedIndex = Math.min(node.matchedIndex, after);
}

/**
 * Returns the names of the voters. During a membership change, this is the union of the old and new
 * voters. As a simplification, explanations refer to a single majority of that union.
 */
export function votingMembers(members: MembersTrace['members']): string[] {
  return members.filter(({ role }) => role !== 'learner').map(({ id }) => id);
}
