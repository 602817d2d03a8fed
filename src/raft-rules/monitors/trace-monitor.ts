// Checks the traces of any Raft implementation (docs/reference/raft-traces.md). A node's *trace* is
// a file with one line for each of its protocol events. A *boot* is one life of its process.
//
// The rules assume only this about the order of lines:
//
// - Clocks differ, and a killed node may lose its last lines. So a line is checked against earlier
//   lines of the same trace. Across nodes, only facts that stay true forever are compared, such as
//   who leads a term.
// - A `receive` line comes before the message's effects, but perhaps long before. A `send` line
//   comes after its causes, but perhaps long after. So a rule must accept any state that the node
//   was in during that delay.
//
// This file passes each line to the rules about elections, terms, logs, commits, members and reads.
//
// A system need not trace every kind of event. `findings` collects the violations, and
// `findings.note` records which kinds of events were seen, to tell which rules could be checked.

import type { ProtocolRule, RuleViolation } from '../../checker/protocol.ts';
import type { TraceChecker, TraceContext } from '../../system/observer.ts';
import { ProtocolHistory } from '../facts.ts';
import type { InvalidLine } from '../parse-trace.ts';
import type { AppendTrace, MessageTrace, RecoveredTrace, RoleTrace, TracedEntry, TraceEvent } from '../trace.ts';
import { CommitRules } from './commit-rules.ts';
import { Ballots, ElectionRules } from './election-rules.ts';
import { LogRules } from './log-rules.ts';
import { MemberRules } from './member-rules.ts';
import { ReadRules } from './read-rules.ts';
import { TermRules } from './term-rules.ts';
import { TraceFindings } from './trace-findings.ts';
import { type TracedCluster, TracedNode } from './traced-node.ts';

/**
 * Violations are reported at this interval of the traces' time, and one interval late, so that a
 * cause with a later timestamp can still come first.
 */
const reportIntervalNs = 1e9;

/** Detects violations of Raft's rules in the traces of all nodes. */
export class TraceMonitor implements TraceChecker {
  /** The nodes whose traces have gaps. */
  readonly incompleteNodes = new Set<string>();
  /** For each node with an unusable trace line, what is wrong with the first such line. */
  readonly problems = new Map<string, string>();
  readonly #onViolation: (violation: RuleViolation) => void;
  readonly #context: TraceContext;
  readonly #findings = new TraceFindings();
  readonly #ballots = new Ballots();
  readonly #members = new MemberRules();
  readonly #cluster: TracedCluster;
  readonly #monitors = new Map<string, NodeMonitor>();
  readonly #reportedRules = new Set<ProtocolRule>();
  #reportedNs = 0;

  /** Calls `onViolation` at most once per rule, when no later line can excuse the violation. */
  constructor(onViolation: (violation: RuleViolation) => void, context: TraceContext) {
    this.#onViolation = onViolation;
    this.#context = context;
    this.#cluster = {
      findings: this.#findings,
      history: new ProtocolHistory<TracedEntry>(entryKind, (violation) => this.#findings.report(violation)),
      defaultMembers: context.nodes.map((id) => ({ id, role: 'voter' })),
      leaderLogs: new Map(),
      highestCommits: [],
    };
    // If the members never change, the rules know them without any `members` line.
    if (!context.mayChangeMembers) {
      this.#findings.note('members');
    }
  }

  addEvent(event: TraceEvent | InvalidLine, timeNs: number): void {
    const { nodes } = this.#context;
    if (event.event === 'invalid') {
      this.#rejectLine(event.node, `has a line with missing or wrong fields: ${event.line}`);
      return;
    }
    const stranger = namesIn(event).find((name) => !nodes.includes(name));
    if (stranger !== undefined) {
      this.#rejectLine(event.node, `calls a node "${stranger}", but must use the run's names: ${nodes.join(', ')}`);
      return;
    }

    if (Math.abs(timeNs - this.#reportedNs) >= reportIntervalNs) {
      this.#reportCertain();
      this.#reportedNs = timeNs;
    }
    this.#findings.timeNs = timeNs;
    if (event.event !== 'read') {
      // Note that the system traces this kind of event. Reads are noted by `ReadRules` instead,
      // once it has been able to check one.
      this.#findings.note(event.event);
    }
    const monitor = this.#monitorOf(event.node);
    if (event.event === 'recovered' && this.#mayHaveLostData(event)) {
      monitor.forgetPromises();
    }
    if (monitor.knowsStateAt(event)) {
      this.#members.beforeLine(monitor.node, event);
    }
    if (!monitor.add(event)) {
      this.markGap(event.node, true);
    }
    if (event.event === 'snapshot') {
      // The record of all nodes' entries (`ProtocolHistory`) may forget the entries that no node
      // has in its log any more.
      const minIndex = Math.min(...Array.from(this.#monitors.values(), ({ node }) => node.log.start));
      this.#cluster.history.compact(minIndex);
      this.#members.compact(minIndex);
    }
  }

  /**
   * Suspends the checks of a node until its next restart. `isOmitted` means that lines are missing,
   * so that the trace counts as incomplete. It is false for a line that merely cannot be parsed,
   * because a killed node often leaves a partial line.
   */
  markGap(name: string, isOmitted: boolean): void {
    this.#monitorOf(name).isSuspended = true;
    if (isOmitted) {
      this.incompleteNodes.add(name);
    }
  }

  finish(): void {
    this.#ballots.check(this.#findings, () => true);
    this.#report(this.#findings.violations());
  }

  #reportCertain(): void {
    this.#ballots.check(this.#findings, (candidate, term) => {
      const node = this.#monitors.get(candidate)?.node;
      return node !== undefined && (node.term > term || (node.term === term && node.role === 'leader'));
    });
    const violations = this.#findings.violations();
    const firstUncertain = violations.findIndex((violation) => this.#findings.mayBeExcused(violation));
    const certain = firstUncertain < 0 ? violations : violations.slice(0, firstUncertain);
    if (certain.some(({ timeNs = 0 }) => timeNs < this.#reportedNs)) {
      this.#report(certain);
    }
  }

  #report(violations: readonly RuleViolation[]): void {
    for (const violation of withCauseFirst(violations).filter(({ rule }) => !this.#reportedRules.has(rule))) {
      this.#reportedRules.add(violation.rule);
      this.#onViolation(violation);
    }
  }

  /** Returns, for each rule, the kinds of events that it needs but that no trace has. */
  missingEvents(): ReadonlyMap<ProtocolRule, readonly string[]> {
    return this.#findings.missingEvents(this.#context.nodes.length === 1);
  }

  #monitorOf(name: string): NodeMonitor {
    return this.#monitors.getOrInsertComputed(
      name,
      () => new NodeMonitor(new TracedNode(name, this.#cluster), this.#ballots),
    );
  }

  /**
   * Whether a fault may have wiped or damaged the node's data, so that the node is not to blame for
   * what it lacks after this restart.
   */
  #mayHaveLostData({ node, term, index }: RecoveredTrace): boolean {
    const { mayWipeNodes, damagedNodes } = this.#context;
    return damagedNodes.has(node) || (mayWipeNodes && term === 0 && index === 0);
  }

  /** Treats an unusable line as a gap, and remembers the first such problem of each node. */
  #rejectLine(node: string, problem: string): void {
    this.problems.getOrInsertComputed(node, () => problem);
    this.markGap(node, true);
  }
}

/**
 * Reconstructs one node's state from its trace, and passes each line to the rules. A node writes a
 * `recovered` line in each boot, with the state that it has loaded from disk.
 */
class NodeMonitor {
  readonly node: TracedNode;
  /** Whether the node's state is unknown until its next `recovered` line. */
  isSuspended = false;
  /**
   * The boot number of the last `recovered` line. Null before the first, while the log is unknown.
   */
  #boot: number | null = null;
  readonly #ballots: Ballots;
  #elections: ElectionRules;
  #log: LogRules;
  #commits: CommitRules;
  readonly #terms: TermRules;
  readonly #reads: ReadRules;
  /** The messages that have arrived in a new boot before its `recovered` line. */
  readonly #earlyMessages: MessageTrace[] = [];

  constructor(node: TracedNode, ballots: Ballots) {
    this.node = node;
    this.#ballots = ballots;
    this.#elections = new ElectionRules(node, ballots);
    this.#log = new LogRules(node);
    this.#commits = new CommitRules(node);
    this.#terms = new TermRules(node);
    this.#reads = new ReadRules(node);
  }

  /** Forgets the node's votes and acknowledged entries, so that losing them is no violation. */
  forgetPromises(): void {
    this.node.cluster.history.forgetVotes(this.node.name);
    this.#elections = new ElectionRules(this.node, this.#ballots);
    this.#log = new LogRules(this.node);
  }

  /** The state is also unknown if a new boot has begun, but has no `recovered` line yet. */
  knowsStateAt({ boot }: TraceEvent): boolean {
    return !this.isSuspended && (this.#boot ?? boot) === boot;
  }

  /** Returns false if the line cannot be checked fully, because earlier ones are missing. */
  add(event: TraceEvent): boolean {
    if (event.event === 'start') {
      this.#reads.hasLeases = event.hasLeases ?? true;
      return true;
    }
    if (event.event === 'recovered') {
      this.#onRecovered(event);
      return true;
    }
    if (!this.knowsStateAt(event)) {
      return this.#addWithoutState(event);
    }
    this.#applyRulesWithoutLog(event);
    return this.#boot === null || this.#applyLogRules(event);
  }

  /**
   * Handles a line while the node's state is unknown. Elections and votes are still recorded,
   * because they can be checked without that state.
   */
  #addWithoutState(event: TraceEvent): boolean {
    if (event.event === 'receive' && event.boot !== this.#boot) {
      this.#earlyMessages.push(event);
      return true;
    }
    if (event.event === 'role' && event.role === 'leader') {
      this.#elections.onLeading(event.term);
    } else if (event.event === 'send' && event.kind === 'vote' && event.granted === true) {
      this.node.cluster.history.recordVote(this.node.name, event.to, event.term);
    }
    return false;
  }

  /** Applies the rules about terms, elections, members and reads, which need no log. */
  #applyRulesWithoutLog(event: TraceEvent): void {
    const { node } = this;
    if (event.event === 'role') {
      this.#onRole(event);
    } else if (event.event === 'receive') {
      this.#onReceive(event);
    } else if (event.event === 'send') {
      node.cluster.findings.noteMessage(event);
      this.#terms.onSend(event);
      this.#elections.onSend(event);
      this.#reads.onSend(event);
    } else if (event.event === 'members') {
      this.#commits.onMembers(event.members);
      node.members = event.members;
      node.newMembers = event.members;
    } else if (event.event === 'read' && event.index === null) {
      this.#reads.onStart(`${event.id}`);
    } else if (event.event === 'read' && event.index !== null) {
      this.#reads.onServe(`${event.id}`, node.term, event.index, event.lease === true);
    }
  }

  /** Applies the rules about logs and commits. Returns false if earlier appends are missing. */
  #applyLogRules(event: TraceEvent): boolean {
    if (event.event === 'append') {
      return this.#onAppend(event);
    }
    if (event.event === 'send') {
      this.#log.onSend(event);
    } else if (event.event === 'truncate') {
      this.#log.onTruncate(event.index);
    } else if (event.event === 'durable') {
      this.#log.onDurable(event.index);
    } else if (event.event === 'commit') {
      this.#commits.onCommit(event, this.#log.durableIndex);
      // Record whether a leader needed its own copy of the entry to reach a majority.
      if (this.#commits.countsOwnCopy(event.commitIndex)) {
        this.#log.onOwnCopyCounted(event.commitIndex);
      }
    } else if (event.event === 'snapshot') {
      if (!event.installed) {
        this.#commits.onOwnSnapshot(event.index);
      }
      this.#log.onSnapshot(event);
    }
    return true;
  }

  #onRecovered(event: RecoveredTrace): void {
    const { node } = this;
    this.#elections.onRestart(event);
    this.#log.onRestart(event);
    this.#terms.reset();
    this.#commits = new CommitRules(node);
    this.#boot = event.boot;
    this.isSuspended = false;

    node.role = 'follower';
    node.term = event.term;
    node.leader = node.highestTerm === event.term ? node.leader : null;
    node.highestTerm = event.term;
    node.commitIndex = node.log.start;
    node.recoveredStart = node.log.start;
    const members = event.configurations.at(-1)?.members;
    if (members !== undefined) {
      node.cluster.findings.note('members');
      node.members = members;
    }
    node.newMembers = node.members;
    for (const message of this.#earlyMessages.splice(0)) {
      if (message.boot === event.boot) {
        this.#onReceive(message);
      }
    }
  }

  #onRole(event: RoleTrace): void {
    const { node } = this;
    this.#terms.onRole(event);
    node.role = event.role;
    node.term = event.term;
    if (event.term > node.highestTerm) {
      node.highestTerm = event.term;
      node.leader = null;
    }
    if (event.role === 'leader') {
      this.#elections.onLeading(event.term);
    }
  }

  #onReceive(message: MessageTrace): void {
    const { node } = this;
    const { kind, from, term } = message;
    node.cluster.findings.noteMessage(message);
    this.#terms.onReceive(message);
    this.#elections.onReceive(message);
    this.#commits.onReceive(message);
    this.#reads.onReceive(message);
    if (kind !== 'append-entries' && kind !== 'install-snapshot') {
      return;
    }
    this.#log.onOffer(message);
    if (term >= node.highestTerm) {
      node.highestTerm = term;
      node.leader = from;
    }
  }

  #onAppend({ index, entries }: AppendTrace): boolean {
    if (entries.length > 0 && !this.#log.continueAt(index)) {
      return false;
    }
    for (const [offset, entry] of entries.entries()) {
      this.#log.onEntry(entry);
      if (entry.members !== undefined) {
        this.node.cluster.findings.note('configuration entry');
        this.#commits.onConfigurationEntry(index + offset, entry.term);
        this.node.newMembers = entry.members;
      }
    }
    this.#elections.checkElection();
    return true;
  }
}

/** Returns the names of nodes in an event that rules depend on. */
function namesIn(event: TraceEvent): readonly string[] {
  if (event.event === 'members') {
    return event.members.map(({ id }) => id);
  }
  if (event.event === 'recovered') {
    return [event.votedFor ?? event.node];
  }
  return event.event === 'send' || event.event === 'receive' ? [event.from, event.to] : [];
}

/**
 * If the first violation is a wrongly elected leader, moves the voting violations of that term
 * before it. They are its cause, even if clock skew gives them later timestamps.
 */
function withCauseFirst(violations: readonly RuleViolation[]): RuleViolation[] {
  const [first] = violations;
  const isWrongLeader = first?.rule === 'election-safety' || first?.rule === 'leader-completeness';
  const isCause = ({ rule, term }: RuleViolation): boolean =>
    isWrongLeader && term === first.term && ['one-vote', 'vote-majority', 'election-restriction'].includes(rule);
  return violations.toSorted((a, b) => Number(isCause(b)) - Number(isCause(a)));
}

/** Tells `ProtocolHistory` how to compare traced entries, and how to read their members. */
const entryKind = {
  /**
   * Whether two entries are equal, as far as their content is known. A trace omits the content of
   * entries recovered from disk.
   */
  isSame: (a: TracedEntry, b: TracedEntry) =>
    a.term === b.term && (a.summary === '' || b.summary === '' || a.summary === b.summary),
  membersOf: ({ members }: TracedEntry) => members ?? null,
};
