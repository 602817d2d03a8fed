// Checks and explains the traces of other Raft implementations. Unlike the built-in node, they may
// trace only some kinds of events, so the absence of an event proves nothing. This file adapts the
// monitor and the explainer to that: it reports which rules lack the events that they need, and
// draws no conclusions from what is missing.

import { getOrCreate } from '../base/multimap.ts';
import { checkElectionSafety, type ProtocolRule, type RuleViolation } from '../checker/protocol.ts';
import type { TraceChecker, TraceObserver } from '../system/observer.ts';
import { ClusterView } from './explanation/cluster-view.ts';
import { RaftExplainer } from './explanation/raft-explainer.ts';
import { checkSingleVote } from './invariants.ts';
import { TraceMonitor } from './monitors/trace-monitor.ts';
import { type InvalidLine, parseForeignLine } from './parse-trace.ts';
import type { TraceEvent } from './trace.ts';
import { TraceCollector } from './trace-summary.ts';

/** The events and kinds of messages without which a rule cannot be decided. */
const requiredEvents: readonly (readonly [ProtocolRule, readonly string[]])[] = [
  ['election-safety', ['role']],
  ['one-vote', ['vote']],
  ['durable-vote', ['recovered', 'vote']],
  ['log-matching', ['recovered', 'role', 'append']],
  ['state-machine-safety', ['recovered', 'role', 'append', 'commit']],
  ['leader-completeness', ['recovered', 'role', 'append', 'commit']],
  ['durable-log', ['recovered', 'role', 'append', 'commit', 'durable']],
  ['commit-majority', ['recovered', 'role', 'append', 'commit', 'durable', 'members', 'receive', 'append-accepted']],
  ['snapshot', ['recovered', 'role', 'append', 'commit', 'snapshot']],
  ['follower-progress', ['recovered', 'role', 'append', 'snapshot', 'append-accepted']],
];

/** The names of nodes in an event that rules depend on. */
function namesIn(event: TraceEvent): readonly string[] {
  if (event.event === 'members') {
    return event.members.map(({ id }) => id);
  }
  if (event.event === 'recovered') {
    return [event.votedFor ?? event.node];
  }
  return event.event === 'send' || event.event === 'receive' ? [event.from, event.to] : [];
}

/** Applies the rules of `TraceMonitor` to traces that may lack whole kinds of events. */
class PartialTraceMonitor implements TraceChecker {
  readonly #monitor: TraceMonitor;
  readonly #onViolation: (violation: RuleViolation) => void;
  readonly #nodes: readonly string[];
  /** The kinds of events and messages that any node has traced. */
  readonly #seen = new Set<string>();
  /** The first leader that was seen in each term. */
  readonly #leaders = new Map<number, string>();
  /** The first candidate that got a node's vote, keyed by term and voter. */
  readonly #votes = new Map<string, string>();
  /** For each node that has traced its recovery, the last entry that it has appended since. */
  readonly #logEnds = new Map<string, { readonly index: number; readonly term: number }>();
  readonly problems = new Map<string, string>();
  readonly incompleteNodes: Set<string>;

  constructor(onViolation: (violation: RuleViolation) => void, nodes: readonly string[]) {
    this.#onViolation = onViolation;
    this.#nodes = nodes;
    this.#monitor = new TraceMonitor(onViolation);
    this.incompleteNodes = this.#monitor.incompleteNodes;
  }

  addEvent(event: TraceEvent | InvalidLine): void {
    if (event.event === 'invalid') {
      this.#rejectLine(event.node, `has a line with missing or wrong fields: ${event.line}`);
      return;
    }
    const unknownName = namesIn(event).find((name) => !this.#nodes.includes(name));
    if (unknownName !== undefined) {
      this.#rejectLine(
        event.node,
        `calls a node "${unknownName}", but must use the run's names: ${this.#nodes.join(', ')}`,
      );
      return;
    }

    this.#recordKind(event);
    const violation = this.#checkElection(event);
    if (violation !== null) {
      this.#onViolation(violation);
    }
    this.#checkLog(event);
  }

  /** Treats an unusable line as a gap, and remembers the first such problem of each node. */
  #rejectLine(node: string, problem: string): void {
    if (!this.problems.has(node)) {
      this.problems.set(node, problem);
    }
    this.markGap(node, true);
  }

  #recordKind(event: TraceEvent): void {
    this.#seen.add(event.event);
    if (event.event !== 'send') {
      return;
    }
    // A vote without `granted`, or an acknowledgment without `index`, can be drawn but decides
    // nothing.
    const content = event.kind === 'vote' ? event.granted : event.index;
    if (content !== undefined && content !== null) {
      this.#seen.add(event.kind);
    }
  }

  /** Applies the rules about logs, once the node has traced what it recovered from its disk. */
  #checkLog(event: TraceEvent): void {
    const { node } = event;
    if (event.event === 'recovered') {
      this.#logEnds.set(node, { index: 0, term: 0 });
    }
    const end = this.#logEnds.get(node);
    if (end === undefined) {
      return;
    }
    if (event.event === 'append') {
      const lastIndex = event.index + event.entries.length - 1;
      const lastTerm = event.entries.at(-1)?.term ?? 0;
      this.#logEnds.set(node, { index: lastIndex, term: lastTerm });
    }

    // A node may learn a commit index before it has replaced its stale entries. It has none left
    // once its log ends in the current term.
    if (event.event === 'commit' && (end.term !== event.term || end.index < event.commitIndex)) {
      return;
    }
    // Another library's snapshots need not have the members of a configuration entry.
    this.#monitor.addEvent(event.event === 'snapshot' ? { ...event, members: [] } : event);
  }

  markGap(node: string, isOmitted: boolean): void {
    this.#monitor.markGap(node, isOmitted);
  }

  missingEvents(): ReadonlyMap<ProtocolRule, readonly string[]> {
    return new Map(requiredEvents.map(([rule, events]) => [rule, events.filter((event) => !this.#seen.has(event))]));
  }

  /** Unlike the rules about logs, those about votes and leaders need no `recovered` line. */
  #checkElection(event: TraceEvent): RuleViolation | null {
    const { node } = event;
    if (event.event === 'send' && event.kind === 'vote' && event.granted === true) {
      const firstCandidate = getOrCreate(this.#votes, `${event.term} ${node}`, () => event.to);
      return checkSingleVote(node, event.term, event.to, firstCandidate);
    }
    if (event.event !== 'role' || event.role !== 'leader') {
      return null;
    }
    const leader = getOrCreate(this.#leaders, event.term, () => node);
    return leader === node ? null : checkElectionSafety(node, event.term, leader);
  }
}

/**
 * The clauses of an explanation that conclude something from the absence of an event, which proves
 * nothing in a partial trace. They are a tally of only the node's own vote, and everything from
 * "although", "because" or "despite" on, unless it cites a second leader or vote that was traced.
 */
const unprovenClause = / with 1 of \d+ votes|, (although|because|despite) (?!.*(is also leader|already voted)).*/g;

const explain: TraceObserver['explain'] = (focus, nodes, _isExact, emit) => {
  const view = new ClusterView(nodes, { isExact: false });
  const unknownElectionTimeoutMs = 0;
  const explainer = new RaftExplainer(view, unknownElectionTimeoutMs, focus, (step) => {
    const text = step.text.replace(unprovenClause, '');
    emit(text === step.text ? step : { ...step, text, isViolation: text.includes(', although') });
  });

  // Without `receive` lines, every message would seem to be lost.
  let tracesReceipts = false;
  return {
    addEvent: (timeNs, event: TraceEvent | InvalidLine) => {
      tracesReceipts ||= event.event === 'receive';
      if (event.event !== 'invalid') {
        explainer.addEvent(timeNs, event);
      }
    },
    describeConflict: () => '',
    finish: (nowNs) => (tracesReceipts ? explainer.finish(nowNs) : undefined),
  };
};

/**
 * Reads the traces of other Raft implementations, in the format of docs/reference/raft-traces.md.
 */
export const foreignTraceObserver: TraceObserver = {
  parse: parseForeignLine,
  check: (onViolation, nodes) => new PartialTraceMonitor(onViolation, nodes),
  summarize: (node) => new TraceCollector(node, parseForeignLine),
  explain,
};
