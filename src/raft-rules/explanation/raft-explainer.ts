// Replays the nodes' traces, and emits a sentence for each event that may help to explain an
// anomaly. Where an event breaks a rule of Raft, its sentence gets a clause that says so:
//
//   n2 commits entry 7 of term 3 (write "x" 5), although only n2 has entry 7 on disk
//
// A `violation` in this file is such a clause, or the empty string. *Cited* entries are the log
// entries that the anomaly is about (cited-entries.ts). The *primary* ones among them are named by
// the anomaly or written by its operations, and are explained in more detail.
//
// Each sentence is emitted as a row of the explanation. A row's `priority`, from 1 (essential) to 6
// (routine), decides whether the report has room for it.
//
// The *view* is the state of all nodes, as reconstructed from the events so far.

import { formatList } from '../../base/format.ts';
import type { Pair } from '../../history/operation.ts';
import type { AnomalyFocus, DiagramRow, StallCause } from '../../system/explanation.ts';
import type { TraceExplainer } from '../../system/observer.ts';
import type { InvalidLine } from '../parse-trace.ts';
import {
  formatTracedMembers,
  type MembersTrace,
  type RecoveredTrace,
  type RoleTrace,
  type SnapshotTrace,
  type TraceEvent,
} from '../trace.ts';
import { CitedEntries } from './cited-entries.ts';
import { type ClusterView, type NodeView, votingMembers } from './cluster-view.ts';
import { ExplanationContext } from './context.ts';
import { describeSplit, formatEntryRange, formatTracedEntry } from './format.ts';
import { MessageTracker } from './messages.ts';
import { StallActivity } from './stall-activity.ts';
import { findStallCause } from './stall-cause.ts';

/**
 * How long a node may take to start an election after receiving prevotes from a majority, in
 * nanoseconds. The explanation reports a longer delay as a violation.
 */
const slowAfterNs = 200e6;

/**
 * Explains an anomaly using the traces of the built-in Raft nodes. Checks each event against the
 * state of all nodes and points out events that violate Raft.
 */
export class RaftExplainer implements TraceExplainer {
  readonly #emit: (row: DiagramRow) => void;
  readonly #electionTimeoutNs: number;
  readonly #traits: AnomalyFocus['traits'];
  readonly #context: ExplanationContext;
  readonly #messages: MessageTracker;
  /**
   * The operations that were acknowledged to clients, keyed by the index and term of their log
   * entries.
   */
  readonly #acknowledged = new Map<string, Pair>();
  /**
   * The time at which each node reached a majority of prevotes. Includes only nodes that have not
   * yet started an election.
   */
  readonly #electableSinceNs = new Map<string, number>();
  /**
   * Collects what the nodes do during a stall. Null if the anomaly is not about a stall, or the
   * replay has passed the stall's end.
   */
  #stallActivity: StallActivity | null;
  #stallCause: StallCause | null = null;
  #nowNs = 0;

  /**
   * `electionTimeoutMs` is the minimum election timeout. `view` starts out empty and is updated
   * from the traces.
   */
  constructor(view: ClusterView, electionTimeoutMs: number, focus: AnomalyFocus, emit: (row: DiagramRow) => void) {
    this.#emit = emit;
    this.#electionTimeoutNs = electionTimeoutMs * 1e6;
    this.#traits = focus.traits;
    this.#context = new ExplanationContext(view, new CitedEntries(focus));
    this.#messages = new MessageTracker(this.#context);
    this.#stallActivity = focus.stall === undefined ? null : new StallActivity(view, focus.stall);
  }

  addEvent(timeNs: number, event: TraceEvent | InvalidLine): void {
    const node = this.#context.view.node(event.node);
    if (node === undefined || event.event === 'invalid') {
      return;
    }
    this.#nowNs = timeNs;
    this.#messages.advanceTo(timeNs);
    if (this.#stallActivity !== null && timeNs >= this.#stallActivity.stall.untilNs) {
      this.#endStall();
    }
    this.#stallActivity?.add(timeNs, event);

    if (event.event === 'start') {
      this.#context.startedNs.set(node.name, timeNs);
      // A node cannot start an election while it is down, so forget when it reached a majority of
      // prevotes.
      this.#electableSinceNs.delete(node.name);
    } else {
      this.#checkElectionStarts(node);
    }

    // An event is explained against the state before it. Only an append is explained afterwards,
    // when its entries are in the view.
    if (event.event === 'append') {
      for (const [offset, entry] of event.entries.entries()) {
        this.#context.cited.onAppend(timeNs, event.index + offset, entry);
      }
    } else {
      this.#explainEvent(node, event);
    }
    this.#context.view.apply(event);
    this.#checkElectionStarts(node);
    if (event.event === 'append') {
      this.#explainAppend(node, event.index, event.index + event.entries.length - 1);
    }
  }

  /**
   * Describes what is wrong with an operation that was acknowledged to a client, or returns an
   * empty string. A write's entries must be durable on a majority of nodes. A read must see
   * everything committed before it began.
   *
   * Also remembers the acknowledged entries, so that a later truncation can be reported as a loss.
   */
  describeConflict(pair: Pair): string {
    const { invocation, completion } = pair;
    const entries = this.#context.cited.writtenBy(pair);
    // A retry after a leader change can put one request in the log several times. Treat the copies
    // that a majority holds as the ones acknowledged to the client. If there is no such copy, use
    // them all.
    const replicated = entries.filter(({ index, term }) => this.#isOnMajority(index, term));
    const acknowledged = replicated.length > 0 ? replicated : entries;
    for (const { index, term } of acknowledged) {
      this.#acknowledged.set(`${index} ${term}`, pair);
    }

    const nodeName = completion?.node ?? invocation.node;
    const node = nodeName ? this.#context.view.node(nodeName) : undefined;
    // A local operation only shows what one node has so far, which may lag.
    if (node === undefined || this.#traits.isLocal(invocation)) {
      return '';
    }
    if (this.#traits.isRead(invocation)) {
      return this.#context.describeStaleRead(node, invocation.time ?? 0);
    }
    const [firstCopy] = entries;
    if (firstCopy === undefined || replicated.length > 0) {
      return '';
    }
    return this.#context.describeMissingQuorum(firstCopy.index, firstCopy.term);
  }

  describeStall(): StallCause | null {
    this.#endStall();
    return this.#stallCause;
  }

  /**
   * Determines the cause of the stall. This must happen at its end, before later events change the
   * view.
   */
  #endStall(): void {
    if (this.#stallActivity !== null) {
      this.#stallCause = findStallCause(this.#stallActivity);
      this.#stallActivity = null;
    }
  }

  #isOnMajority(index: number, term: number): boolean {
    return this.#context.describeMissingQuorum(index, term) === '';
  }

  /** Reports the messages that never arrived. */
  finish(nowNs: number): void {
    for (const row of this.#messages.lostMessages(nowNs)) {
      this.#emit(row);
    }
  }

  #explainEvent(node: NodeView, event: TraceEvent): void {
    switch (event.event) {
      case 'recovered':
        this.#explainRestart(node, event);
        break;
      case 'role':
        this.#explainRoleChange(node, event);
        break;
      case 'truncate':
        this.#explainTruncation(node, event.index);
        break;
      case 'durable':
        this.#explainDurable(node, event.index);
        break;
      case 'commit':
        this.#explainCommit(node, event.commitIndex);
        break;
      case 'snapshot':
        this.#explainSnapshot(node, event);
        break;
      case 'members':
        this.#explainConfigChange(node, event);
        break;
      case 'send':
      case 'receive':
      case 'drop':
        for (const row of this.#messages.record(this.#nowNs, node, event)) {
          this.#emit(row);
        }
        return;
      case 'append':
      case 'read':
      case 'start':
        return;
    }
  }

  #explainRestart({ name, durable }: NodeView, { boot, term, index, snapshot }: RecoveredTrace): void {
    if (this.#context.isFirstMention(`start of ${name}`) && boot === 1) {
      // The first start is not a restart.
      return;
    }
    const violation = durable > index ? this.#ifComplete(`, although entry ${durable} was durable`) : '';
    const from = snapshot > 0 ? `the snapshot up to entry ${snapshot} and ` : '';
    const text = `${name} restarts in term ${term}, from ${from}a log up to entry ${index}${violation}`;
    this.#emit({ timeNs: this.#nowNs, kind: 'start', nodes: [name], text, priority: 2, isViolation: violation !== '' });
  }

  #explainRoleChange(node: NodeView, { role, term, leader, time }: RoleTrace): void {
    const { name } = node;
    if (role === 'leader') {
      const votes = this.#describeVotes(node, term);
      const violation = votes.violation || this.#electionViolation(node, term);
      const text = `${name} becomes the leader of term ${term}${votes.text}${violation}`;
      this.#emitEvent(name, text, { priority: 1, isViolation: violation !== '', election: 'won' });
    } else if (role === 'candidate') {
      const text = `${name} starts an election in term ${term}`;
      this.#emitEvent(name, text, { priority: 2, groupKey: `election of ${name}`, election: 'started' });
    } else if (role === 'pre-candidate') {
      const text = `${name} times out and requests pre-votes`;
      this.#emitEvent(name, text, { priority: 3, groupKey: `prevotes of ${name}`, election: 'pre-vote' });
    } else if (node.role === 'leader' && term > node.term) {
      this.#emitEvent(name, `${name} steps down: it has seen term ${term}`, { priority: 2, isViolation: false });
    } else if (node.role === 'leader') {
      const violation = this.#ifComplete(this.#stepDownViolation(node, time));
      this.#emitEvent(name, `${name} steps down${violation}`, { priority: 2, isViolation: violation !== '' });
    } else if (leader !== null) {
      this.#emitEvent(name, `${name} follows ${leader} in term ${term}`, { priority: 4 });
    }
  }

  /**
   * Reports a node that has received prevotes from a majority but does not start an election.
   * Called before and after each of the node's events.
   */
  #checkElectionStarts(node: NodeView): void {
    const { name, role, isJoint, prevotesFor, term } = node;

    const isElectable =
      role === 'pre-candidate' &&
      !isJoint &&
      prevotesFor.size > 0 &&
      this.#context.view.isMajority([name, ...prevotesFor], node);
    if (!isElectable) {
      this.#electableSinceNs.delete(name);
      return;
    }

    const sinceNs = this.#electableSinceNs.getOrInsert(name, this.#nowNs);
    if (this.#nowNs - sinceNs > slowAfterNs && this.#context.isFirstMention(`${name} could lead term ${term + 1}`)) {
      const violation = this.#ifComplete(
        `, although ${formatList([...prevotesFor])} granted it a pre-vote, which makes a majority`,
      );
      const text = `${name} does not start an election in term ${term + 1}${violation}`;
      this.#emitEvent(name, text, { priority: 1, isViolation: violation !== '' });
    }
  }

  /**
   * Describes the votes that a node received in a term. `text` is the tally, such as
   * ` with 2 of 5 votes`. `violation` is `, although that is not a majority` if the votes fall
   * short, and empty otherwise. Both are empty in a joint configuration, where one tally cannot
   * express the two majorities needed.
   */
  #describeVotes(node: NodeView, term: number): { readonly text: string; readonly violation: string } {
    const voters = node.voters ?? this.#context.view.nodes.map(({ name }) => name);
    if (node.isJoint || !voters.includes(node.name)) {
      return { text: '', violation: '' };
    }
    const supporters = [node.name, ...(node.votesFor.get(term) ?? [])].filter((name) => voters.includes(name));
    const text = voters.length === 1 ? '' : ` with ${supporters.length} of ${voters.length} votes`;
    return {
      text: supporters.length > 1 ? text : this.#ifComplete(text),
      violation: this.#context.view.isMajority(supporters, node)
        ? ''
        : this.#ifComplete(', although that is not a majority'),
    };
  }

  /** Explains why a node should not have been elected, or returns an empty string. */
  #electionViolation(node: NodeView, term: number): string {
    const { view, cited } = this.#context;
    const other = view.nodes.find(
      (candidate) => candidate !== node && candidate.role === 'leader' && candidate.term === term,
    );
    if (other !== undefined) {
      return `, although ${other.name} is also leader of that term`;
    }

    for (const { index, term: entryTerm } of cited.all) {
      const committer = view.nodes.find(({ commit, log }) => commit >= index && log.get(index)?.term === entryTerm);
      const isMissing = node.commit < index && node.log.get(index)?.term !== entryTerm;
      if (committer !== undefined && entryTerm < term && isMissing) {
        return this.#ifComplete(`, although it is missing entry ${index}, which ${committer.name} has committed`);
      }
    }
    return '';
  }

  /**
   * Explains why a leader should not have stepped down, or returns an empty string. A leader that
   * hears from a majority must not step down unless it has been removed.
   */
  #stepDownViolation(node: NodeView, atNs: number): string {
    const responders = [...node.lastResponseNs]
      .filter(([, lastNs]) => atNs - lastNs < this.#electionTimeoutNs / 2)
      .map(([id]) => id);
    const hasQuorum = this.#context.view.isMajority([node.name, ...responders], node);
    const isVoter = node.voters?.includes(node.name) ?? true;
    // Do not flag a leader that steps down in a joint configuration. It needs separate majorities
    // of the old and the new voters, so the single majority counted here does not prove that it had
    // a quorum.
    if (!hasQuorum || !isVoter || node.isJoint) {
      return '';
    }
    const verb = responders.length > 1 ? 'have' : 'has';
    return `, although ${formatList(responders)} ${verb} just responded, which makes a majority`;
  }

  /**
   * Emits a row for each cited entry that a node appends. It is a violation if a leader's entry
   * holds only a part of a client's transaction (`describeSplit`).
   */
  #explainAppend(node: NodeView, from: number, to: number): void {
    const { cited } = this.#context;
    for (const citedEntry of cited.all.filter(({ index }) => index >= from && index <= to)) {
      const { index, term } = citedEntry;
      const entry = node.log.get(index);
      if (entry?.term !== term) {
        continue;
      }
      const isLeader = node.role === 'leader';
      const violation =
        isLeader && cited.primary.includes(citedEntry)
          ? this.#ifComplete(describeSplit(entry, citedEntry.operation))
          : '';
      const text = `${node.name} appends ${formatTracedEntry(index, entry)}${violation}`;
      this.#emitEvent(node.name, text, { priority: isLeader ? 1 : 4, isCited: true, isViolation: violation !== '' });
    }
  }

  #explainDurable({ name, role, durable, log }: NodeView, upTo: number): void {
    if (role !== 'leader') {
      return;
    }
    for (const { index, term } of this.#context.cited.primary) {
      if (index > durable && index <= upTo && log.get(index)?.term === term) {
        this.#emitEvent(name, `${name} syncs entry ${index} to disk`, { priority: 3, isCited: true });
      }
    }
  }

  #explainCommit(node: NodeView, upTo: number): void {
    const { cited, committedNs } = this.#context;
    const committed = cited.all.filter(({ index }) => index > node.commit && index <= upTo);
    for (const index of new Set(committed.map((entry) => entry.index))) {
      const entry = node.log.get(index);
      if (entry === undefined) {
        continue;
      }
      const isFirst = !committedNs.has(index);
      if (isFirst) {
        committedNs.set(index, this.#nowNs);
      }

      // Flag the commit as a violation if the entry is not durable on a majority. Do so only when
      // all timestamps come from a single clock (`isExact`). With clock skew, a correct commit may
      // appear to happen before the other nodes stored the entry.
      const missingQuorum = isFirst ? this.#context.describeMissingQuorum(index, entry.term) : '';
      const violation = this.#context.view.isExact ? missingQuorum : '';
      const text = `${node.name} commits ${formatTracedEntry(index, entry)}${violation}`;
      this.#emitEvent(node.name, text, { priority: isFirst ? 1 : 3, isViolation: violation !== '', isCited: true });
    }
  }

  #explainTruncation(node: NodeView, after: number): void {
    const { name, last, commit, log } = node;
    const cited = this.#context.cited.all.filter(({ index, term }) => index > after && log.get(index)?.term === term);
    const acknowledged = cited
      .map(({ index, term }) => this.#acknowledged.get(`${index} ${term}`))
      .find((pair) => pair !== undefined);
    let loss = '';
    if (commit > after) {
      loss = this.#ifComplete(`, although it had committed them up to ${commit}`);
    } else if (acknowledged !== undefined) {
      loss = `, including a write acknowledged to client ${acknowledged.invocation.process}`;
    }

    const leader = this.#context.view.leaderOf(node);
    const dropped = log.get(after + 1);
    const matchesLeader = dropped !== undefined && leader?.log.get(after + 1)?.term === dropped.term;
    const reason = matchesLeader
      ? this.#ifComplete(`, despite no conflict with leader ${leader?.name}${loss}`)
      : `, due to a conflict with the leader${loss}`;

    const text = `${name} truncates ${formatEntryRange(after + 1, last)}${reason}`;
    const isViolation = matchesLeader ? !this.#context.view.isPartial : loss !== '';
    this.#emitEvent(name, text, { priority: cited.length > 0 ? 1 : 3, isViolation, isCited: cited.length > 0 });
  }

  #explainSnapshot({ name }: NodeView, { index, installed }: SnapshotTrace): void {
    if (installed) {
      const text = `${name} installs a snapshot from the leader, replacing entries up to ${index}`;
      this.#emitEvent(name, text, { priority: 2, groupKey: `snapshot of ${name}` });
      return;
    }
    const covered = this.#context.cited.all.find((entry) => entry.index <= index);
    const isFirstMention =
      covered !== undefined && this.#context.isFirstMention(`snapshot of ${covered.index} by ${name}`);
    this.#emitEvent(name, `${name} takes a snapshot at entry ${index}`, {
      priority: isFirstMention ? 2 : 5,
      isCited: isFirstMention,
    });
  }

  /**
   * Describes a membership change. If more than one voter changes, Raft requires a joint
   * configuration, in which both the old and the new majority must agree.
   */
  #explainConfigChange({ name, role, voters, isJoint }: NodeView, { members }: MembersTrace): void {
    const next = votingMembers(members);
    const before = voters ?? this.#context.view.nodes.map((node) => node.name);
    const changed = [...before.filter((id) => !next.includes(id)), ...next.filter((id) => !before.includes(id))];
    const isSettled = members.every(({ role }) => role === 'voter' || role === 'learner');
    const skipsJointConsensus = role === 'leader' && isSettled && !isJoint && changed.length > 1;
    const violation = skipsJointConsensus ? `, without joint consensus with ${before.join(', ')}` : '';

    // Whether this node is the first to switch to these members. Followers that switch later get a
    // lower priority in the explanation, because they only repeat the same change.
    const isFirst = this.#context.isFirstMention(`members ${JSON.stringify(members)}`);
    const text = `${name} applies a new configuration: ${formatTracedMembers(members)}${violation}`;
    this.#emitEvent(name, text, { priority: role === 'leader' || isFirst ? 2 : 4, isViolation: skipsJointConsensus });
  }

  /** Drops a clause that relies on the absence of an event, if the traces may omit events. */
  #ifComplete(clause: string): string {
    return this.#context.view.isPartial ? '' : clause;
  }

  #emitEvent(node: string, text: string, details: Pick<DiagramRow, 'priority'> & Partial<DiagramRow>): void {
    this.#emit({ timeNs: this.#nowNs, kind: 'event', nodes: [node], text, ...details });
  }
}
