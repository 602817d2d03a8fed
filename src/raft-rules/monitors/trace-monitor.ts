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
import { TracedLog } from './traced-log.ts';

/** Boots are numbered from 1, so no line matches a node with this one, and none is checked. */
const suspendedBoot = 0;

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
  }

  /**
   * Suspends checking of a node until its next restart, because part of its trace is unusable. If
   * `hasGap` is true, lines are missing, and the trace is marked as incomplete. Otherwise, one line
   * was unreadable. That does not mark the trace, because a killed node often leaves a partial
   * line.
   */
  markGap(name: string, hasGap: boolean): void {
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
        node.durable = event.index;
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
      durable: index,
      commit: log.start,
      accepted: new Map(),
      // What the node has promised to others still holds after a restart.
      vote: before?.vote ?? null,
      acknowledged: before?.acknowledged ?? null,
    };
    this.#nodes.set(name, node);

    for (const { index: entryIndex, members: configured } of configurations) {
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
    if (log.start > before.commit) {
      return;
    }

    // Find the last entry that must have survived the restart. Entries that were durable and
    // committed always must. Uncommitted entries count only if the node acknowledged them, or
    // stored them as leader, in the term in which it restarts. After a term change, a new leader
    // may have replaced them, and the trace lines showing this may be lost.
    const acknowledgedTo = acknowledged?.term === term ? acknowledged.match : 0;
    const storedAsLeader = before.isLeader && before.term === term ? before.durable : 0;
    const stored = Math.max(Math.min(before.durable, before.commit), acknowledgedTo, storedAsLeader);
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
      node.accepted.clear();
    }
    node.isLeader = isLeader;
    node.term = term;
  }

  #onAppend(node: TracedNode, { index, entries }: AppendTrace): void {
    const { log, name, term } = node;
    if (index !== log.last + 1) {
      this.markGap(name, true);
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
    const { name, log, accepted, durable, members, newMembers } = node;
    // Check for a majority only if the entry is from the leader's own term, because a leader
    // commits no other entries by counting replicas. If the entry is older, the node committed it
    // as a follower and was elected later in the same step.
    if (node.isLeader && log.termAt(commitIndex) === term && newMembers.length > 0) {
      const replicas = [...accepted].filter(([, match]) => match >= commitIndex).map(([id]) => id);
      if (durable >= commitIndex) {
        replicas.push(name);
      }
      this.#history.check(checkCommitQuorum(name, commitIndex, term, replicas, [members, newMembers]));
    }

    for (let index = Math.max(node.commit, log.start) + 1; index <= commitIndex; index++) {
      const entry = log.get(index);
      if (entry !== undefined) {
        this.#history.recordCommit(name, index, entry, term);
      }
    }
    node.commit = commitIndex;
    this.#history.recordDelivery(name, commitIndex, position);
  }

  #onSnapshot(node: TracedNode, { index, installed, term, members, position }: SnapshotTrace): void {
    const { log, name } = node;
    if (installed) {
      log.installSnapshot(index, term);
      node.commit = Math.max(node.commit, index);
    }
    this.#history.recordSnapshot(name, index, term, members);
    this.#history.recordDelivery(name, index, position);

    if (index <= node.commit) {
      log.compact(index);
    }
    const logStarts = Array.from(this.#nodes.values(), (other) => other.log.start);
    this.#history.compact(Math.min(...logStarts));
  }

  #onReceive(node: TracedNode, { kind, term, from, index }: MessageTrace): void {
    if (kind === 'append-accepted' && term === node.term) {
      // Responses may arrive out of order, so keep the highest index. Index 0 is no entry.
      const highestSoFar = node.accepted.get(from) ?? 0;
      node.accepted.set(from, Math.max(highestSoFar, index ?? 0));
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
  durable: number;
  commit: number;
  /** For a leader, the last entry that each follower has acknowledged. */
  readonly accepted: Map<string, number>;
  /** The last vote that the node sent to another node. A vote is persisted before it is sent. */
  vote: { readonly votedFor: string; readonly term: number } | null;
  /**
   * The last entry that the node acknowledged to a leader, in the most recent term in which it
   * acknowledged any.
   */
  acknowledged: { readonly leader: string; readonly match: number; readonly term: number } | null;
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
