// A node's *trace* is a file with one line for each of its protocol events (trace.ts). One *step*
// of the protocol may write several lines. A *boot* is one life of the node's process.
//
// The monitor rebuilds each node's state as a `TracedNode`. It checks the rules about a single node
// itself, and passes the facts on which all nodes must agree to `ProtocolHistory`.

import { checkDurableVote, type RuleViolation } from '../../checker/protocol.ts';
import { ProtocolHistory } from '../facts.ts';
import { checkAckInLog, checkAcknowledgedRetained, checkCommitQuorum, checkDurableLog } from '../invariants.ts';
import type {
  AppendTrace,
  CommitTrace,
  MessageTrace,
  RecoveredTrace,
  RoleTrace,
  SnapshotTrace,
  TracedEntry,
  TracedMember,
  TraceEvent,
} from '../trace.ts';
import { ResponseMonitor } from './response-monitor.ts';
import { TracedLog } from './traced-log.ts';

/** Boots are numbered from 1, so no line matches a node with this one, and none is checked. */
const suspendedBoot = 0;

/** A node's state, reconstructed from its own trace. */
interface TracedNode {
  readonly name: string;
  /**
   * The node's current boot number, starting at 1. Set to 0 after a gap in the trace, which
   * suspends checking until the node restarts.
   */
  boot: number;
  term: number;
  isLeader: boolean;
  /**
   * Whether the node has just been elected and its first entry as leader has not yet appeared in
   * the trace.
   */
  hasUncheckedElection: boolean;
  readonly log: TracedLog;
  /**
   * `members` is the membership before the latest step, and `newMembers` is the membership after
   * it.
   */
  members: readonly TracedMember[];
  newMembers: readonly TracedMember[];
  durableIndex: number;
  commitIndex: number;
  /** For a leader, the last entry that each follower has acknowledged. */
  readonly followerMatches: Map<string, number>;
  /** The last vote that the node sent to another node. A vote is persisted before it is sent. */
  vote: { readonly votedFor: string; readonly term: number } | null;
  /**
   * The last entry that the node acknowledged to a leader, in the most recent term in which it
   * acknowledged any.
   */
  acknowledged: { readonly leader: string; readonly match: number; readonly term: number } | null;
}

/**
 * Detects Raft rule violations in the nodes' traces.
 *
 * The traces cannot be merged into one exact timeline, because clocks differ and a killed node
 * loses its last lines. Each line is therefore checked against the earlier lines of the same trace.
 * Across nodes, only facts that stay true forever are compared, such as which node led a term.
 */
export class TraceMonitor {
  readonly #history: ProtocolHistory<TracedEntry>;
  readonly #nodes = new Map<string, TracedNode>();
  readonly #responses = new Map<string, ResponseMonitor>();
  /** The nodes whose traces have gaps. */
  readonly incompleteNodes = new Set<string>();

  /** Calls `onViolation` at most once per rule. */
  constructor(onViolation: (rule: RuleViolation) => void) {
    this.#history = new ProtocolHistory<TracedEntry>(entryKind, onViolation);
  }

  /** Checks the next line of a node's trace. */
  addEvent(event: TraceEvent): void {
    const node = this.#nodes.get(event.node);
    if (event.event === 'recovered') {
      this.#onRecovered(event, node);
    } else if (node?.boot === event.boot) {
      // Checking starts only after the `recovered` line, which describes the disk at startup.
      this.#checkEvent(node, event);
    } else if (event.event !== 'start') {
      this.incompleteNodes.add(event.node);
    }
    this.#checkResponses(event, node?.boot === event.boot ? node : undefined);
  }

  #checkResponses(event: TraceEvent, node: TracedNode | undefined): void {
    const responses = this.#responses.get(event.node);
    if (event.event === 'start' && event.hasLeases !== undefined) {
      this.#responses.set(event.node, new ResponseMonitor({ hasLeases: event.hasLeases }));
    } else if (event.event === 'receive') {
      responses?.onReceive(event, node);
    } else if (event.event === 'send' && responses !== undefined && node !== undefined) {
      this.#history.check(responses.onSend(event, node));
    }
  }

  /**
   * Suspends checking of a node until its next restart, because part of its trace is unusable. If
   * `hasGap` is true, lines are missing, and the trace is marked as incomplete. Otherwise, one line
   * was unreadable. That does not mark the trace, because a killed node often leaves a partial
   * line.
   */
  markGap(name: string, hasGap: boolean): void {
    this.#responses.delete(name);
    if (hasGap) {
      this.incompleteNodes.add(name);
    }
    const node = this.#nodes.get(name);
    if (node !== undefined) {
      node.boot = suspendedBoot;
    }
  }

  #checkEvent(node: TracedNode, event: TraceEvent): void {
    switch (event.event) {
      case 'role':
        this.#onRoleChange(node, event);
        return;
      case 'append':
        this.#onAppend(node, event);
        return;
      case 'truncate':
        this.#onTruncate(node, event.index);
        return;
      case 'durable':
        node.durableIndex = event.index;
        return;
      case 'commit':
        this.#onCommit(node, event);
        return;
      case 'snapshot':
        this.#onSnapshot(node, event);
        return;
      case 'members':
        node.members = event.members;
        node.newMembers = event.members;
        return;
      case 'send':
        this.#onSend(node, event);
        return;
      case 'receive':
        this.#onReceive(node, event);
        return;
      case 'start':
      case 'recovered':
      case 'drop':
        return;
    }
  }

  /**
   * Records that a node has started, and checks its state against what it had persisted earlier.
   */
  #onRecovered(event: RecoveredTrace, before: TracedNode | undefined): void {
    const { node: name, boot, term, votedFor, index, terms, configurations } = event;
    const log = TracedLog.recovered(terms, index, before?.log ?? null);
    const members = configurations.at(-1)?.members ?? [];
    const node: TracedNode = {
      name,
      boot,
      term,
      log,
      members,
      newMembers: members,
      isLeader: false,
      hasUncheckedElection: false,
      durableIndex: index,
      commitIndex: log.start,
      followerMatches: new Map(),
      // What the node has promised to others still holds after a restart.
      vote: before?.vote ?? null,
      acknowledged: before?.acknowledged ?? null,
    };
    this.#nodes.set(name, node);

    for (const { index: entryIndex, members: configured } of configurations) {
      // The initial members are not in the log, and are traced with index 0.
      if (entryIndex === 0) {
        this.#history.recordInitialMembers(configured);
      } else if (entryIndex > log.start) {
        log.setEntry(entryIndex, { term: log.termAt(entryIndex) ?? 0, summary: 'configuration', members: configured });
      }
    }
    for (let entryIndex = log.start + 1; entryIndex <= log.last; entryIndex++) {
      this.#recordEntry(node, entryIndex);
    }

    if (before !== undefined) {
      this.#checkRestart(before, node, votedFor);
    }
  }

  #checkRestart(before: TracedNode, recovered: TracedNode, votedFor: string | null): void {
    const { name, term, log } = recovered;
    const { vote, acknowledged } = before;
    if (vote !== null) {
      this.#history.check(checkDurableVote(name, vote, { term, votedFor }));
    }

    // Skip the log comparison if the recovered log starts after the old commit index. The node then
    // restarted from a leader's snapshot, which it had stored but not yet installed. That snapshot
    // legitimately replaces the log.
    if (log.start > before.commitIndex) {
      return;
    }

    // Find the last entry that must have survived the restart. Entries that were durable and
    // committed always must. Uncommitted entries count only if the node acknowledged them, or
    // stored them as leader, in the term in which it restarts. After a term change, a new leader
    // may have replaced them, and the trace lines showing this may be lost.
    const acknowledgedTo = acknowledged?.term === term ? acknowledged.match : 0;
    const storedAsLeader = before.isLeader && before.term === term ? before.durableIndex : 0;
    const stored = Math.max(Math.min(before.durableIndex, before.commitIndex), acknowledgedTo, storedAsLeader);
    this.#history.check(checkDurableLog(name, stored, before.log, log));
  }

  #onRoleChange(node: TracedNode, { role, term }: RoleTrace): void {
    const isLeader = role === 'leader';
    const wasLeaderOfTerm = node.isLeader && node.term === term;
    if (!isLeader) {
      node.hasUncheckedElection = false;
    } else if (!wasLeaderOfTerm) {
      node.hasUncheckedElection = true;
    }
    if (term !== node.term) {
      node.followerMatches.clear();
    }
    node.isLeader = isLeader;
    node.term = term;
  }

  #onAppend(node: TracedNode, { index, entries }: AppendTrace): void {
    const { log, name, term } = node;
    if (index !== log.last + 1) {
      // The lines of earlier entries are missing.
      this.incompleteNodes.add(name);
      node.boot = suspendedBoot;
      return;
    }
    for (const [offset, entry] of entries.entries()) {
      log.append(entry);
      node.newMembers = entry.members ?? node.newMembers;
      this.#recordEntry(node, index + offset);
    }

    // Check an election here, at the new leader's first append, rather than at its `role` line.
    // Both lines come from the same step, but only now does the trace show the leader's complete
    // log.
    if (!node.hasUncheckedElection) {
      return;
    }
    node.hasUncheckedElection = false;
    this.#history.recordElection(name, term, log);
  }

  #recordEntry({ name, log }: TracedNode, index: number): void {
    const entry = log.get(index);
    const previousTerm = log.termAt(index - 1);
    if (entry !== undefined && previousTerm !== null) {
      this.#history.recordEntry(name, index, entry, previousTerm);
    }
  }

  #onTruncate({ name, log, term, acknowledged }: TracedNode, index: number): void {
    if (acknowledged?.term === term && index < log.last) {
      this.#history.check(checkAcknowledgedRetained(name, index, acknowledged));
    }
    log.truncate(index);
  }

  #onCommit(node: TracedNode, { commitIndex, term, position }: CommitTrace): void {
    const { name, log, followerMatches, durableIndex, members, newMembers } = node;
    // Check for a majority only if the entry is from the leader's own term, because a leader
    // commits no other entries by counting replicas. If the entry is older, the node committed it
    // as a follower and was elected later in the same step.
    if (node.isLeader && log.termAt(commitIndex) === term && newMembers.length > 0) {
      const replicas = [...followerMatches].filter(([, match]) => match >= commitIndex).map(([id]) => id);
      if (durableIndex >= commitIndex) {
        replicas.push(name);
      }
      this.#history.check(checkCommitQuorum(name, commitIndex, term, replicas, [members, newMembers]));
    }

    for (let index = Math.max(node.commitIndex, log.start) + 1; index <= commitIndex; index++) {
      const entry = log.get(index);
      if (entry !== undefined) {
        this.#history.recordCommit(name, index, entry, term);
      }
    }
    node.commitIndex = commitIndex;
    this.#history.recordDelivery(name, commitIndex, position);
  }

  #onSnapshot(node: TracedNode, { index, installed, term, members, position }: SnapshotTrace): void {
    const { log, name } = node;
    if (installed) {
      log.installSnapshot(index, term);
      node.commitIndex = Math.max(node.commitIndex, index);
    }
    this.#history.recordSnapshot(name, index, term, members);
    this.#history.recordDelivery(name, index, position);

    if (index <= node.commitIndex) {
      log.compact(index);
    }
    // The history may forget the entries that no node has in its log any more.
    const logStarts = Array.from(this.#nodes.values(), (other) => other.log.start);
    this.#history.compact(Math.min(...logStarts));
  }

  #onReceive(node: TracedNode, { kind, term, from, index }: MessageTrace): void {
    if (kind === 'append-accepted' && term === node.term) {
      // Responses may arrive out of order, so keep the highest index. Index 0 is no entry.
      const highestSoFar = node.followerMatches.get(from) ?? 0;
      node.followerMatches.set(from, Math.max(highestSoFar, index ?? 0));
    }
  }

  #onSend(node: TracedNode, { kind, term, to, index, granted }: MessageTrace): void {
    const { name, log } = node;
    if (kind === 'vote' && granted === true) {
      this.#history.recordVote(name, to, term);
      node.vote = { votedFor: to, term };
    }

    if (kind !== 'append-accepted' || term !== node.term) {
      return;
    }
    const match = index ?? 0;
    this.#history.check(checkAckInLog(name, to, match, log.last, term));
    if (node.acknowledged?.term !== term || match > node.acknowledged.match) {
      node.acknowledged = { leader: to, match, term };
    }
  }
}

const entryKind = {
  /**
   * Whether two entries are equal, as far as their content is known. A trace omits the content of
   * entries recovered from disk.
   */
  isSame: (a: TracedEntry, b: TracedEntry) =>
    a.term === b.term && (a.summary === '' || b.summary === '' || a.summary === b.summary),
  membersOf: ({ members }: TracedEntry) => members ?? null,
};
