import { checkElectionSafety, type ProtocolRule, type RuleViolation } from '../checker/protocol.ts';
import {
  type CommittedEntry,
  checkDeliveryCount,
  checkLeaderCompleteness,
  checkLogMatching,
  checkSingleVote,
  checkSnapshotMembers,
  checkSnapshotTerm,
  checkStateMachineSafety,
  type LoggedEntry,
  type LogView,
  type SameEntry,
} from './invariants.ts';
import type { TracedMember } from './trace.ts';

/**
 * Functions for inspecting one representation of log entries. There are two: full entries from a
 * node's log, and the abbreviated entries in a trace.
 */
export interface EntryKind<E> {
  readonly isSame: SameEntry<E>;
  /** Returns the members of a configuration entry, or null for any other entry. */
  membersOf(entry: E): readonly TracedMember[] | null;
}

/**
 * Collects facts that no node may contradict: each term's leader, the entry at each index and term,
 * and the committed entries. Reports a violation when two observations conflict.
 *
 * Once true, such a fact stays true, so the order of observations does not matter. A missing
 * observation can only hide a conflict. Clock skew and lost trace lines therefore cause no false
 * positives.
 */
export class ProtocolHistory<E extends { readonly term: number }> {
  readonly #kind: EntryKind<E>;
  readonly #onViolation: (rule: RuleViolation) => void;
  readonly #violated = new Set<ProtocolRule>();
  /** The leaders by term. */
  readonly #leaders = new Map<number, string>();
  /** The candidate each node voted for, keyed by node and term. */
  readonly #votes = new Map<string, Map<number, string>>();
  /** Every entry that has ever been in a log, keyed by index and term (see `entryKey`). */
  readonly #entries = new Map<number, LoggedEntry<E>>();
  /** The committed entries by index, each with a node that has committed it. */
  readonly #committed = new Map<number, CommittedEntry<E> & { readonly node: string }>();
  /** The highest index that any node has committed. */
  lastCommitted = 0;
  /** The highest index up to which every committed entry is known. */
  #contiguousIndex = 0;
  #compactedIndex = 0;
  /** For each log index, the number of messages that a node had delivered up to that entry. */
  readonly #positions = new Map<number, { readonly position: number; readonly node: string }>();
  /** The committed configurations by index. Index 0 holds the initial configuration. */
  readonly #configurations = new Map<number, readonly TracedMember[]>();
  /** Before this index, `compact` has dropped configurations. */
  #configurationsFrom = 0;

  /**
   * Calls `onViolation` at most once per rule, because later violations may just be consequences of
   * the first.
   */
  constructor(kind: EntryKind<E>, onViolation: (rule: RuleViolation) => void) {
    this.#kind = kind;
    this.#onViolation = onViolation;
  }

  leaderOf(term: number): string | undefined {
    return this.#leaders.get(term);
  }

  /** Records a node's initial members. The list is empty for a node that joins later. */
  recordInitialMembers(members: readonly TracedMember[]): void {
    if (members.length > 0 && !this.#configurations.has(0)) {
      this.#configurations.set(0, members);
    }
  }

  /**
   * Records that a node has voted for `candidate`. The node persists its vote before replying to
   * the candidate.
   */
  recordVote(node: string, candidate: string, term: number): void {
    const votes = this.#votes.getOrInsertComputed(node, () => new Map<number, string>());
    this.check(checkSingleVote(node, term, candidate, votes.getOrInsert(term, candidate)));
  }

  /** Forgets the votes of a node whose data a fault has destroyed. */
  forgetVotes(node: string): void {
    this.#votes.delete(node);
  }

  /**
   * Records a new leader. No other node may lead this term, and the leader's log must contain the
   * last committed entry.
   */
  recordElection(node: string, term: number, log: LogView): void {
    this.recordLeader(node, term);
    this.checkLeaderLog(node, term, log);
  }

  recordLeader(node: string, term: number): void {
    this.check(checkElectionSafety(node, term, this.#leaders.get(term)));
    this.#leaders.set(term, node);
  }

  checkLeaderLog(node: string, term: number, log: LogView): void {
    const last = this.#committed.get(this.lastCommitted);
    if (last !== undefined) {
      this.check(checkLeaderCompleteness(node, term, log, this.lastCommitted, last, last.node));
    }
  }

  /** Records an entry in a node's log. It must equal any other with the same index and term. */
  recordEntry(node: string, index: number, entry: E, previousTerm: number): void {
    const key = entryKey(index, entry.term);
    const logged = { node, entry, previousTerm };
    const existing = this.#entries.getOrInsert(key, logged);
    if (existing !== logged) {
      this.check(checkLogMatching(index, logged, existing, this.#kind.isSame));
    }
  }

  /**
   * Records that a node in `term` has committed an entry. All nodes must commit the same entry at
   * this index.
   */
  recordCommit(node: string, index: number, entry: E, term: number): void {
    const existing = this.#committed.get(index);
    if (existing !== undefined) {
      this.check(checkStateMachineSafety(node, index, entry, existing.entry, existing.node, this.#kind.isSame));
      return;
    }

    this.#committed.set(index, { entry, term, node });
    this.lastCommitted = Math.max(this.lastCommitted, index);
    const members = this.#kind.membersOf(entry);
    if (members !== null) {
      this.#configurations.set(index, members);
    }
    while (this.#committed.has(this.#contiguousIndex + 1)) {
      this.#contiguousIndex++;
    }
  }

  /** Returns the committed entry at an index, and the term of the first node to commit it. */
  commitAt(index: number): { readonly entry: E; readonly term: number } | undefined {
    return this.#committed.get(index);
  }

  /**
   * Records that a node has delivered `position` messages up to a log index, or has a snapshot that
   * covers them.
   */
  recordDelivery(node: string, index: number, position: number): void {
    const first = this.#positions.getOrInsert(index, { position, node });
    this.check(checkDeliveryCount(node, index, position, first.position, first.node));
  }

  /** Compares a node's snapshot with the committed entries that it covers. */
  recordSnapshot(node: string, index: number, term: number, members: readonly TracedMember[]): void {
    const entry = this.#committed.get(index)?.entry;
    if (entry === undefined) {
      return;
    }
    this.check(checkSnapshotTerm(node, index, term, entry.term));

    // Check the members only if all committed entries up to the snapshot are known, because an
    // unknown entry could be a configuration.
    if (this.#contiguousIndex < index || index < this.#configurationsFrom || members.length === 0) {
      return;
    }
    const latest = Math.max(...[...this.#configurations.keys()].filter((existing) => existing <= index));
    const committed = this.#configurations.get(latest);
    if (committed !== undefined) {
      this.check(checkSnapshotMembers(node, index, members, committed));
    }
  }

  /**
   * Drops the entries before `minIndex`. Every node has compacted them into its snapshot, so they
   * will never be compared again.
   */
  compact(minIndex: number): void {
    // While one node lags, the facts pile up, and the others' snapshots must not scan them.
    if (minIndex === this.#compactedIndex) {
      return;
    }
    this.#compactedIndex = minIndex;
    const replaced = [...this.#configurations.keys()].filter((index) => index > 0 && index < minIndex);
    for (const index of replaced.sort((a, b) => b - a).slice(1)) {
      this.#configurations.delete(index);
      this.#configurationsFrom = Math.max(this.#configurationsFrom, minIndex);
    }
    for (const facts of [this.#committed, this.#positions]) {
      for (const index of facts.keys()) {
        if (index < minIndex) {
          facts.delete(index);
        }
      }
    }
    for (const key of this.#entries.keys()) {
      if (key < entryKey(minIndex, 0)) {
        this.#entries.delete(key);
      }
    }
  }

  /** Reports a violation unless its rule has been violated before. */
  check(violation: RuleViolation | null): void {
    if (violation === null || this.#violated.has(violation.rule)) {
      return;
    }
    this.#violated.add(violation.rule);
    this.#onViolation(violation);
  }
}

/**
 * Packs a log index and a term into a single number that increases with the index. The result is
 * unique because no run reaches 2^20 terms.
 */
function entryKey(index: number, term: number): number {
  return index * 1_048_576 + term;
}
