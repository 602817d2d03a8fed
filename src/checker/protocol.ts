// Defines Raft's invariants, and the `protocol` checker. The invariants, also called *rules*,
// are evaluated in src/raft-rules, and each violation is recorded in the history. The checker only
// reports those records. Two rules, `checkElectionSafety` and `checkDurableVote`, are implemented
// here, because they also apply to the role and term that any system reports through its `status`
// function.

import { formatList, plural } from '../base/format.ts';
import type { CheckedTraces, NodeRole } from '../history/event-values.ts';
import { eventsOf, lastEvent } from '../history/events.ts';
import type { History } from '../history/history.ts';
import { anomalyKind, ruleRows } from './anomaly-kinds.ts';
import type { Anomaly, CheckerResult } from './verdict.ts';

/**
 * A Raft invariant that spans several nodes, or one node across a restart:
 * - `election-safety`: each term has at most one leader.
 * - `one-vote`: a node votes for at most one candidate per term.
 * - `election-restriction`: a node never votes for a candidate whose log is less up-to-date than
 *   its own.
 * - `vote-majority`: a majority of nodes have persisted their votes for a leader.
 * - `leader-append-only`: a leader never removes entries from its own log.
 * - `leader-completeness`: a leader has every entry that was committed in earlier terms.
 * - `log-matching`: logs that share an entry are identical up to that entry, and a follower only
 *   removes entries that conflict with its leader's.
 * - `commit-majority`: every committed entry is stored on a majority.
 * - `commit-term`: a leader counts replicas only for entries from its own term.
 * - `state-machine-safety`: all nodes commit the same entry at each index, and never lose it.
 * - `follower-progress`: a follower has stored every entry that its leader believes it has.
 * - `durable-vote` and `durable-log`: a node's persisted state survives a restart.
 * - `snapshot`: a snapshot records the term and the members as of its last entry, and all its
 *   pieces come from one node.
 * - `current-term`: a node adopts a later term when it sees one, and a message from an earlier term
 *   changes nothing.
 * - `election-timer`: a leader's message restarts the timer, a refused vote does not, and a voter
 *   stands for election when it fires.
 * - `one-change`: a leader appends a configuration only after the previous one is committed. It
 *   changes the voters in a single step only once an entry of its term is committed. Each node uses
 *   the latest configuration in its log.
 * - `spurious-rejection`: a node never rejects a vote request or entries without cause.
 *
 * Or an invariant about what the nodes' callers observe:
 * - `fresh-read`: a read observes everything that was committed on any node when the read began.
 * - `current-leader`: a leader serves a read only if it was still leader when the read began, and
 *   two leaders never hold leases at the same time.
 * - `same-delivery`: all nodes deliver the same number of messages up to any given entry.
 * - `delivered-once`: a message sent in a session is delivered only once, and in order.
 * - `premature-ack`: an acknowledged message is delivered, and a message whose broadcast definitely
 *   failed is not.
 * - `application`: a node only discards messages that its application has saved, and stops if
 *   saving fails. Its calls of the application overlap only as documented, and end before `stop`
 *   resolves. A store that reports a position has the state at that position.
 * - `stuck-request`: no caller waits for a response that will never arrive.
 * - `late-request`: a node never sends a request that has already failed or timed out.
 * - `membership-change`: an acknowledged change has taken effect, does not accidentally undo
 *   another change, and leaves a majority of voters that respond. A new voter is able to serve
 *   requests, and the nodes use the same members at the same entry.
 * - `same-members`: nodes that have caught up report the same members within a timeout.
 * - `spurious-election`: no leader is deposed, and no follower times out, while a majority is
 *   healthy and connected.
 * - `spurious-error`: a call fails or ends with an unknown outcome only if a fault or the request
 *   itself explains it.
 * - `stalled`: a node does not leave work undone that it could do now, and healthy nodes make
 *   progress promptly.
 *
 * Or one that operators rely on:
 * - `bounded-resources`: a node takes snapshots when they are due, deletes the log entries that no
 *   node needs, and accepts no new entries while too many wait to be written or applied. It queues
 *   nothing for a dead peer.
 * - `catch-up`: a follower that keeps responding needs at most one snapshot from a leader.
 * - `true-status`: a node's `status` and `metrics` match its actual state, including the followers'
 *   lag.
 * - `handover`: a leader that shuts down or whose disk hangs transfers its leadership to a node
 *   that is able to serve requests. A stop first waits for the leader's job, and a failed job runs
 *   again.
 */
export type ProtocolRule = keyof typeof ruleRows;

/**
 * The rules that hold for the `status` of any system, and their names in one that is not known to
 * be a Raft. There, a violation is not taken for the cause of other anomalies.
 */
export const generalRules: Partial<Record<ProtocolRule, string>> = {
  'election-safety': 'two-leaders',
  'same-members': 'members-differ',
};

/** Returns the name of a rule, followed by what it demands. */
export function describeRule(rule: string): string {
  return isProtocolRule(rule) ? `${rule} (${ruleRows[rule].demand})` : rule;
}

/** Whether an anomaly of this kind is a violation of a Raft invariant. */
export function isProtocolRule(kind: string): kind is ProtocolRule {
  return Object.hasOwn(ruleRows, kind);
}

/**
 * Sorts anomalies so that the most informative one comes first:
 * 1. Violations of Raft's internal invariants, such as `election-safety`, because they cause the
 *    other anomalies.
 * 2. Anomalies found in the clients' history, such as `lost`.
 * 3. Violations of invariants about the Raft library's API, such as `fresh-read`, which are harder
 *    to follow than the clients' history.
 */
export function sortRootCausesFirst(anomalies: readonly Anomaly[]): readonly Anomaly[] {
  const rank = ({ kind }: Anomaly): number => {
    if (anomalyKind(kind).isInternal) {
      return 0;
    }
    return isProtocolRule(kind) ? 2 : 1;
  };
  return anomalies.toSorted((a, b) => rank(a) - rank(b));
}

/**
 * The value of the `broken-rule` nemesis operation, which records the first step in which a node
 * violated an invariant.
 */
export interface RuleViolation {
  readonly rule: ProtocolRule;
  /** The nodes involved, beginning with the one that took the step. */
  readonly nodes: readonly string[];
  readonly sentence: string;
  /** The index and term of the relevant log entry, if any. */
  readonly entry?: number | undefined;
  readonly term?: number | undefined;
  /**
   * The time of the step, in nanoseconds since the start of the run. Only set if the violation was
   * found after the run.
   */
  readonly timeNs?: number | undefined;
}

/** Reports the invariant violations recorded in a history. */
export function checkProtocol(history: History): CheckerResult {
  const anomalies = eventsOf(history, 'broken-rule').map(({ index, value }) => {
    const { rule, group, nodes, sentence } = value;
    return {
      kind: rule,
      sentence: `${sentence}.`,
      operations: [index],
      nodes,
      ...(group !== undefined && { details: { group } }),
    };
  });
  const kinds = [...new Set(anomalies.map(({ kind }) => kind))];
  if (anomalies.length > 0) {
    const general = kinds.filter((kind) => Object.values(generalRules).includes(kind));
    const rules = kinds.filter((kind) => !general.includes(kind)).map(describeRule);
    const reasons = [
      ...(rules.length === 0 ? [] : [`Raft invariants violated: ${rules.join(', ')}`]),
      ...general.map((kind) => anomalyKind(kind).title(1, kind).toLowerCase()),
    ];
    return { valid: false, reason: reasons.join('; '), anomalies };
  }

  const traces = checkedTraces(history);
  const problem = traces && whyUncheckable(traces);
  if (problem !== undefined) {
    return { valid: 'unknown', reason: problem, anomalies };
  }

  const reasons = [describeStatusRules(history), traces && describeTraces(traces)].filter(Boolean);
  const reason = reasons.join('; ') || 'no node violated a Raft safety invariant';
  return { valid: true, reason, anomalies, hasCaveat: Boolean(traces?.incomplete.length) || undefined };
}

/**
 * Says why the traces could not be checked, or returns undefined if they could. `missingEvents`
 * lists for each rule the events that it needs and the traces lack.
 */
function whyUncheckable({ problems = [], missingEvents }: CheckedTraces): string | undefined {
  if (problems.length > 0) {
    return problems[0];
  }
  const hasNoRule = missingEvents !== undefined && Object.values(missingEvents).every((events) => events.length > 0);
  return hasNoRule ? 'no Raft invariant could be checked, because each needs events that the traces lack' : undefined;
}

function describeTraces({ nodes, incomplete, missingEvents }: CheckedTraces): string {
  const checked = Object.entries(missingEvents ?? {}).flatMap(([rule, events]) => (events.length === 0 ? [rule] : []));
  const rules = missingEvents === undefined ? 'a Raft safety invariant' : checked.join(', ');
  const sentence = `the traces of ${plural(nodes.length, 'node')} show no violation of ${rules}`;
  if (incomplete.length === 0) {
    return sentence;
  }
  const withGaps = incomplete.length === nodes.length ? 'all of them' : `those of ${formatList(incomplete)}`;
  return `${sentence}, but ${withGaps} have gaps`;
}

/**
 * Says which invariants held in the nodes' responses to status requests. Returns null if none were
 * checked.
 */
export function describeStatusRules(history: History): string | null {
  const checked = reportedRoles(history).filter(({ term, commitIndex }) => term !== null && commitIndex !== undefined);
  if (checked.length === 0) {
    return null;
  }
  const ofRafts = checked.filter(({ isRaft }) => isRaft !== false);
  if (ofRafts.length === 0) {
    return 'according to `status`, no term had two leaders';
  }
  const hasCommits = ofRafts.some(({ commitIndex }) => commitIndex !== null);
  const scope = ofRafts.length < checked.length ? 'in the groups that run Raft ' : '';
  const monotonicity = hasCommits
    ? "no node's term or commit index decreased"
    : "no node's term decreased (`status` reports no `commitIndex` to check)";
  return `according to \`status\`, no term had two leaders, and ${scope}${monotonicity}`;
}

/** Names the Raft invariants that were not checked, because the nodes reported too little. */
export function uncheckedRules(history: History): string[] {
  const traces = checkedTraces(history);
  const roles = reportedRoles(history).filter(({ isRaft }) => isRaft !== false);
  if (traces === undefined && roles.length > 0 && roles.every(({ term }) => term === null)) {
    return ["Raft's invariants were not checked, because `status` reports no `term`"];
  }

  const unchecked = Object.entries(traces?.missingEvents ?? {}).filter(([, events]) => events.length > 0);
  const rules = unchecked.map(([rule]) => rule);
  const events = new Set(unchecked.flatMap(([, missing]) => missing));
  return rules.length === 0
    ? []
    : [`not checked in the traces: ${rules.join(', ')}; they have no ${[...events].join(', ')}`];
}

function reportedRoles(history: History): NodeRole[] {
  return eventsOf(history, 'node-role').map(({ value }) => value);
}

/**
 * Returns the record of which nodes' traces were checked for Raft invariant violations, or
 * undefined if none were.
 */
export function checkedTraces(history: History): CheckedTraces | undefined {
  return lastEvent(history, 'node-traces')?.value;
}

/**
 * Checks that each term has at most one leader, and that this leader is elected only once.
 * `earlier` is the node already elected in this term, if any.
 */
export function checkElectionSafety(node: string, term: number, earlier: string | undefined): RuleViolation | null {
  if (earlier === undefined) {
    return null;
  }
  const sentence =
    earlier === node
      ? `${node} is elected leader twice in term ${term}`
      : `${node} and ${earlier} are both leader of term ${term}`;
  return { rule: 'election-safety', nodes: [node, earlier], sentence, term };
}

/** Checks that a restarted node recovers its persisted term and vote, or a later term. */
export function checkDurableVote(
  node: string,
  stored: { readonly term: number; readonly votedFor: string | null },
  recovered: { readonly term: number; readonly votedFor: string | null },
): RuleViolation | null {
  const { term, votedFor } = stored;
  const isRetained =
    recovered.term > term || (recovered.term === term && (votedFor === null || recovered.votedFor === votedFor));
  if (isRetained) {
    return null;
  }

  const action = votedFor === null ? `acted in term ${term}` : `cast its vote for ${votedFor} in term ${term}`;
  const started = votedFor === null ? `in term ${recovered.term}` : 'without it';
  return {
    rule: 'durable-vote',
    nodes: [node],
    sentence: `${node} had ${action}, but restarted ${started}`,
    term,
  };
}
