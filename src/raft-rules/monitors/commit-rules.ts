// Applies the rules about commitment to traces (sections 5.3 and 5.4.2 of the Raft paper).
//
// A node may trace its commit index late, or advance it one entry at a time, and after a restart
// the index may begin again from a lower value. So the rules only check that the node was entitled
// to commit up to that index. They do not link the commit to a particular message.
//
// `findings.report` takes a violation or null. Its further arguments name kinds of trace events
// that the check relies on, since not every implementation traces them all. `findings.note` records
// that such a kind has been seen.

import {
  checkChangeAfterCommit,
  checkCommitInLog,
  checkCommitQuorum,
  checkCommitTerm,
  checkMatchesLeader,
  checkSingleConfigChange,
  checkSnapshotCommitted,
  missingMajority,
} from '../invariants.ts';
import { type CommitTrace, formatMemberSet, type MessageTrace, type TracedMember } from '../trace.ts';
import type { TracedNode } from './traced-node.ts';

/** Checks what one node commits. */
export class CommitRules {
  readonly #node: TracedNode;
  /** The last entry that each follower has acknowledged in `#matchTerm`. */
  readonly #matches = new Map<string, number>();
  #matchTerm = 0;
  /** The highest index that the node was entitled to commit before its last membership change. */
  #provenIndex = 0;
  /** The last configuration entry that the node has appended as leader. */
  #lastChange = { term: -1, index: 0 };

  constructor(node: TracedNode) {
    this.#node = node;
  }

  onReceive({ kind, from, term, index }: MessageTrace): void {
    if (kind !== 'append-accepted' || term < this.#matchTerm || term > this.#node.term) {
      return;
    }
    if (term > this.#matchTerm) {
      this.#matchTerm = term;
      this.#matches.clear();
    }
    // Responses may arrive out of order, so keep the highest index.
    this.#matches.set(from, Math.max(this.#matches.get(from) ?? 0, index ?? 0));
  }

  /** Remembers what the old members' majority allowed, since the commit may be traced later. */
  onMembers(members: readonly TracedMember[]): void {
    const { role, term, newMembers, cluster } = this.#node;
    this.#provenIndex = this.#committableIndex();
    const isUncommitted =
      role === 'leader' && this.#lastChange.term === term && this.#lastChange.index > this.#provenIndex;
    const [before, appended, after] = [this.#node.members, newMembers, members].map(formatMemberSet);
    if (isUncommitted && after === appended && after !== before) {
      cluster.findings.note('members before their commit');
      this.#checkEarlyChange(members);
    }
  }

  /**
   * Checks members that take effect before their commit. Those that wait for it, and joint
   * configurations, need a majority of the old voters, so a new leader may append them at once.
   */
  #checkEarlyChange(members: readonly TracedMember[]): void {
    const { name, term, log, cluster } = this.#node;
    const before = this.#node.members.filter(({ role }) => role !== 'learner');
    const after = members.filter(({ role }) => role !== 'learner');
    const isSingleStep = before.length > 0 && [...before, ...after].every(({ role }) => role === 'voter');
    if (isSingleStep && formatMemberSet(before) !== formatMemberSet(after)) {
      // A leader that resumes its term after a restart may have forgotten its commit index.
      const knownIndex = cluster.highestCommits.findLast((commit) => commit.term <= term)?.index ?? 0;
      const committedTerm = log.termAt(Math.max(this.#provenIndex, knownIndex, log.start)) ?? term;
      cluster.findings.report(checkChangeAfterCommit(name, term, committedTerm));
    }
  }

  /** Checks a configuration entry before its members take effect. */
  onConfigurationEntry(index: number, entryTerm: number): void {
    const { name, role, term, cluster } = this.#node;
    this.#provenIndex = this.#committableIndex();
    if (role === 'leader' && entryTerm === term) {
      const isOverlapping = this.#lastChange.term === term && this.#lastChange.index > this.#provenIndex;
      // The last argument is the number of uncommitted configurations, including this one.
      cluster.findings.report(checkSingleConfigChange(name, term, isOverlapping ? 2 : 1));
      this.#lastChange = { term, index };
    }
  }

  /** Checks that a snapshot that a leader has taken itself covers only committable entries. */
  onOwnSnapshot(index: number): void {
    const { name, role, term, log, cluster } = this.#node;
    if (role === 'leader' && log.termAt(index) === term) {
      const violation = checkSnapshotCommitted(name, index, this.#committableIndex());
      cluster.findings.report(violation, 'members', 'receive append-accepted');
    }
  }

  /**
   * Checks and records a commit. `position` is the number of messages delivered up to the commit
   * index, if the trace has it. `durableIndex` is the last index that is durable on this node.
   */
  onCommit({ commitIndex, term: tracedTerm, position }: CommitTrace, durableIndex: number): void {
    const node = this.#node;
    const { name, log } = node;
    const { findings, history } = node.cluster;
    const term = Math.max(tracedTerm, node.term);
    if (commitIndex > node.commitIndex) {
      findings.report(checkCommitInLog(name, commitIndex, log.last));
      const leader = node.currentLeader();
      if (leader !== null) {
        findings.report(checkMatchesLeader('commits', name, log, commitIndex, leader));
      } else if (node.role === 'leader' && node.isIn(term)) {
        this.#checkLeaderCommit(commitIndex, durableIndex);
      }
    }

    for (let index = Math.max(node.commitIndex, log.start) + 1; index <= Math.min(commitIndex, log.last); index++) {
      history.recordCommit(name, index, log.get(index)!, term);
    }
    node.commitIndex = Math.max(node.commitIndex, commitIndex);
    this.#noteCommit(term, commitIndex);
    if (position !== undefined) {
      findings.note('position');
      history.recordDelivery(name, commitIndex, position);
    }
  }

  #noteCommit(term: number, index: number): void {
    const commits = this.#node.cluster.highestCommits;
    if (index > (commits.findLast((commit) => commit.term <= term)?.index ?? 0)) {
      const later = commits.splice(commits.findLastIndex((commit) => commit.term < term) + 1);
      commits.push({ term, index }, ...later.filter((commit) => commit.index > index));
    }
  }

  /** Whether the node is the leader, and needs its own copy of this entry to reach a majority. */
  countsOwnCopy(index: number): boolean {
    const { role, term, log } = this.#node;
    const isOwnEntry = role === 'leader' && log.termAt(index) === term && index > this.#provenIndex;
    return isOwnEntry && !this.#isMajority(this.#followersWith(index));
  }

  #checkLeaderCommit(index: number, durableIndex: number): void {
    const node = this.#node;
    const { name, term, log, configurations } = node;
    const { findings } = node.cluster;
    const followers = this.#followersWith(index);
    const replicas = [name, ...followers];
    const entryTerm = log.termAt(index);
    if (index <= this.#provenIndex || entryTerm === null) {
      return;
    }

    if (entryTerm === term) {
      const check = (nodes: readonly string[]) =>
        node.withAssumedMembers(checkCommitQuorum(name, index, term, nodes, configurations, 'acknowledged'));
      findings.report(check(replicas));
      // If the leader's own copy is not durable yet, the followers alone must form a majority.
      findings.report(durableIndex < index ? check(followers) : null, 'durable');
      return;
    }

    // The entry is from an earlier term. Committing it is safe if a later entry is committable, or
    // if all voters have it, because it can then never be replaced.
    const isOnAllVoters = node.newMembers.every(({ id, role }) => role === 'learner' || replicas.includes(id));
    if (isOnAllVoters || index <= this.#committableIndex()) {
      return;
    }
    if (this.#isMajority(replicas)) {
      findings.report(checkCommitTerm(name, term, index, entryTerm));
    } else if (this.#matchTerm === term || log.termAt(log.last) === term) {
      // The node has already appended entries or received acknowledgements as leader. So this trace
      // event is not a delayed record of a commit that it learned about as a follower.
      const violation = checkCommitQuorum(name, index, term, replicas, configurations, 'acknowledged');
      findings.report(index > node.cluster.history.lastCommitted ? node.withAssumedMembers(violation) : null);
    }
  }

  /** Returns the highest index that the node has committed, or may commit as leader. */
  #committableIndex(): number {
    const { name, role, term, log, commitIndex } = this.#node;
    const candidates = role === 'leader' ? [log.last, ...this.#matches.values()] : [];
    const committable = candidates.filter(
      (index) => log.termAt(index) === term && this.#isMajority([name, ...this.#followersWith(index)]),
    );
    return Math.max(commitIndex, this.#provenIndex, ...committable);
  }

  #followersWith(index: number): string[] {
    const matches = this.#matchTerm === this.#node.term ? [...this.#matches] : [];
    return matches.filter(([id, match]) => match >= index && id !== this.#node.name).map(([id]) => id);
  }

  #isMajority(nodes: readonly string[]): boolean {
    return missingMajority(this.#node.configurations, nodes) === null;
  }
}
