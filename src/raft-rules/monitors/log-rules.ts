// Follows a node's log through its trace, and applies the rules about what it acknowledges, removes
// and recovers (sections 5.3 and 7 of the Raft paper).
//
// Each imported `check...` function returns a violation or null, which goes to `findings.report`.
// Some checks rely on trace lines that not every system writes. For example, `report(violation,
// 'commit', 'durable')` counts only if the system traces commits and syncs.
//
// `node.isIn(term)` means that the node is in that term and has not heard from a later leader.

import {
  checkAckDurable,
  checkAckInLog,
  checkAcknowledgedRetained,
  checkAckOffered,
  checkCommittedRetained,
  checkDurableLog,
  checkLeaderAppendOnly,
  checkMatchesLeader,
  checkTruncation,
} from '../invariants.ts';
import type { MessageTrace, RecoveredTrace, SnapshotTrace, TracedEntry } from '../trace.ts';
import { TracedLog } from './traced-log.ts';
import type { TracedNode } from './traced-node.ts';

/** Keeps one node's log up to date, and checks each change to it. */
export class LogRules {
  /** The index of the last entry that the node has recovered from disk or traced as `durable`. */
  durableIndex = 0;
  readonly #node: TracedNode;
  /** The highest index that the node has traced as `durable` or acknowledged since it started. */
  #storedIndex = 0;
  /**
   * The last index that the node has committed as leader by counting itself toward the majority,
   * when the followers alone were too few. Its log must survive a restart up to this index.
   */
  #countedIndex = 0;
  /**
   * The highest index that the node acknowledged to its most recent leader. Kept across restarts.
   */
  #acknowledged: { readonly leader: string; readonly match: number; readonly term: number } | null = null;
  /**
   * For each term, the highest index in the AppendEntries and snapshot messages from its leader.
   */
  readonly #offered = new Map<number, number>();
  /**
   * The latest term in which the node has sent a response. It has then finished processing the
   * messages of earlier leaders.
   */
  #respondedTerm = 0;
  /** Whether a leader has sent a part of a snapshot since the node's last append. */
  #isOfferedSnapshot = false;
  /** A snapshot that the node has installed since its last append. */
  #installed: SnapshotTrace | null = null;
  /** The last entry in a snapshot that the node has taken itself since its start. */
  #ownSnapshotIndex = 0;

  constructor(node: TracedNode) {
    this.#node = node;
  }

  /**
   * Checks the log that the node recovered from disk, and replaces the tracked log with it. Must be
   * called while the node's role, term and commit index still have their values from before the
   * restart.
   */
  onRestart({ term, index, terms, configurations }: RecoveredTrace): void {
    const node = this.#node;
    const log = TracedLog.recovered(terms, index, node.log);
    // A log that starts after the old commit index and the node's own snapshot comes from a
    // leader's snapshot, which was stored but not yet installed. It legitimately replaces the log.
    if (log.start <= Math.max(node.commitIndex, this.#ownSnapshotIndex)) {
      this.#checkRecovered(log, term);
    }
    node.log = log;
    this.durableIndex = index;
    this.#storedIndex = 0;
    this.#countedIndex = 0;
    this.#ownSnapshotIndex = 0;
    node.cluster.findings.noteLogEnd(node.name);
    this.#installed = null;

    for (const { index: entryIndex, members } of configurations) {
      // The initial members are not in the log, and are traced with index 0.
      if (entryIndex === 0) {
        node.cluster.history.recordInitialMembers(members);
      } else if (entryIndex > log.start) {
        log.setEntry(entryIndex, { term: log.termAt(entryIndex) ?? 0, summary: 'configuration', members });
      }
    }
    for (let entryIndex = log.start + 1; entryIndex <= log.last; entryIndex++) {
      this.#recordEntry(entryIndex);
    }
  }

  /**
   * Checks that the entries that the node had stored survived its restart. This is required only if
   * they were committed, or if the node restarts without a higher term. Otherwise a new leader may
   * have replaced them, and the trace lines that show this may have been lost in the crash.
   */
  #checkRecovered(recovered: TracedLog, recoveredTerm: number): void {
    const { name, role, term, log, commitIndex, cluster } = this.#node;
    const acknowledged = this.#acknowledged && this.#acknowledged.term >= recoveredTerm ? this.#acknowledged.match : 0;
    const isStillOwnLog = role === 'leader' && term >= recoveredTerm;
    const stored = isStillOwnLog ? this.#storedIndex : Math.min(this.#storedIndex, commitIndex);
    cluster.findings.report(checkDurableLog(name, Math.max(acknowledged, stored), log, recovered));
    const lostOwnCopy = checkDurableLog(name, this.#countedIndex, log, recovered);
    cluster.findings.report(lostOwnCopy, 'members', 'receive append-accepted');
  }

  /**
   * Prepares for an append at `index`, and returns whether that index directly follows the tracked
   * log. If it does not, the trace is missing some lines.
   */
  continueAt(index: number): boolean {
    const node = this.#node;
    const installed = this.#installed;
    // If the node appends directly after an installed snapshot, it has discarded any later entries
    // that it had.
    if (installed?.index === index - 1 && index <= node.log.last) {
      this.onTruncate(installed.index);
      node.log = new TracedLog(installed.index, installed.term);
    }
    this.#installed = null;
    this.#isOfferedSnapshot = false;
    node.cluster.findings.noteLogEnd(node.name, { hasJumped: index > node.log.last + 1 });
    return index === node.log.last + 1;
  }

  onEntry(entry: TracedEntry): void {
    this.#node.log.append(entry);
    this.#recordEntry(this.#node.log.last);
  }

  #recordEntry(index: number): void {
    const { name, log, cluster } = this.#node;
    const entry = log.get(index);
    const previousTerm = log.termAt(index - 1);
    if (entry !== undefined && previousTerm !== null) {
      cluster.history.recordEntry(name, index, entry, previousTerm);
    }
  }

  /** Checks and applies the removal of all entries after `index`. */
  onTruncate(index: number): void {
    const node = this.#node;
    const { name, term, log } = node;
    const { findings } = node.cluster;
    if (index >= log.last) {
      return;
    }
    const after = log.upTo(index);
    if (this.#acknowledged !== null && node.isIn(this.#acknowledged.term)) {
      findings.report(checkAcknowledgedRetained(name, index, this.#acknowledged));
    }
    // A truncation needs a conflict with the leader's log. The exception is discarding the whole
    // log, which a node may do for a snapshot.
    const leader = this.#respondedTerm === term && index > log.start ? node.currentLeader() : null;
    if (leader !== null && leader.log.termAt(index + 1) === log.termAt(index + 1)) {
      findings.report(checkTruncation(name, term, log, after));
    }
    if (node.role === 'leader' && node.isIn(term) && node.cluster.leaderLogs.has(`${name} ${term}`)) {
      findings.report(checkLeaderAppendOnly(name, term, log, after));
    }
    findings.report(checkCommittedRetained(name, node.commitIndex, log, after));
    if (this.#isNeededForCommit(index + 1)) {
      findings.report(checkCommittedRetained(name, index + 1, log, after), 'receive append-entries');
    }

    log.truncate(index);
    this.durableIndex = Math.min(this.durableIndex, index);
    this.#releaseAfter(index);
  }

  /**
   * Whether the node has acknowledged an entry that another node has committed, in that term or
   * before. No later leader can replace it, although the node may not know that yet. Systems differ
   * in what they keep of a log when they install a snapshot, so that is left to the other rules.
   */
  #isNeededForCommit(index: number): boolean {
    const { log, cluster } = this.#node;
    const { match = 0, term = 0 } = this.#acknowledged ?? {};
    const committed = cluster.history.commitAt(index);
    const isCommitted = committed?.entry.term === log.termAt(index) && committed.term <= term;
    return index <= match && isCommitted && !this.#isOfferedSnapshot && this.#installed === null;
  }

  /**
   * Stops requiring that the entries after `index` survive a restart, because they are being
   * replaced.
   */
  #releaseAfter(index: number): void {
    this.#storedIndex = Math.min(this.#storedIndex, index);
    this.#acknowledged &&= { ...this.#acknowledged, match: Math.min(this.#acknowledged.match, index) };
  }

  onDurable(index: number): void {
    this.durableIndex = Math.max(this.durableIndex, index);
    this.#storedIndex = Math.max(this.#storedIndex, Math.min(index, this.#node.log.last));
  }

  onOwnCopyCounted(index: number): void {
    this.#countedIndex = index;
  }

  onSnapshot(snapshot: SnapshotTrace): void {
    const { index, installed, term, members, position } = snapshot;
    const node = this.#node;
    const { name, log, cluster } = node;
    if (installed) {
      if (index >= log.start && log.termAt(index) !== term) {
        this.durableIndex = Math.min(this.durableIndex, index);
        this.#releaseAfter(node.commitIndex);
      }
      log.installSnapshot(index, term);
      node.commitIndex = Math.max(node.commitIndex, index);
      this.#installed = snapshot;
    } else {
      this.#ownSnapshotIndex = Math.max(this.#ownSnapshotIndex, index);
    }
    cluster.history.recordSnapshot(name, index, term, members);
    if (position !== undefined) {
      cluster.history.recordDelivery(name, index, position);
    }
    if (index <= node.commitIndex) {
      log.compact(index);
    }
  }

  /** Notes that a leader has sent entries or a snapshot. */
  onOffer({ kind, term, index }: MessageTrace): void {
    this.#isOfferedSnapshot ||= kind === 'install-snapshot';
    this.#offered.set(term, Math.max(index ?? 0, this.#offered.get(term) ?? 0));
  }

  onSend({ kind, to, term, index }: MessageTrace): void {
    if (kind === 'vote' || kind === 'append-accepted' || kind === 'append-rejected') {
      this.#respondedTerm = Math.max(this.#respondedTerm, term);
    }
    if (kind === 'append-accepted' && index !== null) {
      this.#onAcknowledge(to, term, index);
    }
  }

  #onAcknowledge(to: string, term: number, match: number): void {
    const node = this.#node;
    const { name, log, commitIndex } = node;
    const { findings } = node.cluster;
    // Skip the checks if the node has seen a later term, whose leader may have changed the log
    // while this response was waiting to be sent.
    if (!node.isIn(term)) {
      return;
    }
    findings.report(checkAckInLog(name, to, match, log.last, term));
    const leader = node.currentLeader();
    if (leader?.name === to) {
      findings.report(checkMatchesLeader('acknowledges', name, log, match, leader));
    }
    // A node may acknowledge only entries that it knows to match the leader's. That is certain for
    // committed entries and those of the leader's term. The leader's messages must cover any other.
    if (match > commitIndex && log.termAt(match) !== term) {
      const offered = Math.max(commitIndex, this.#offered.get(term) ?? 0);
      findings.report(checkAckOffered(name, to, match, offered, term), 'commit', 'receive append-entries');
    }
    if (match > commitIndex) {
      findings.report(checkAckDurable(name, to, match, Math.max(this.durableIndex, log.start)), 'commit', 'durable');
    }

    this.#storedIndex = Math.max(this.#storedIndex, match);
    if (this.#acknowledged?.term !== term || match > this.#acknowledged.match) {
      this.#acknowledged = { leader: to, match, term };
    }
  }
}
