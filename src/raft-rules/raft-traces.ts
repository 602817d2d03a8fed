// Reads, checks and explains the traces of any Raft implementation. An implementation may trace
// only some kinds of events, so explanations draw no conclusions from what is missing.

import type { TraceObserver } from '../system/observer.ts';
import type { SystemOptions } from '../system/tuning.ts';
import { ClusterView } from './explanation/cluster-view.ts';
import { RaftExplainer } from './explanation/raft-explainer.ts';
import { TraceMonitor } from './monitors/trace-monitor.ts';
import { type InvalidLine, parseTraceLine } from './parse-trace.ts';
import type { TraceEvent } from './trace.ts';
import { TraceCollector } from './trace-summary.ts';

/**
 * Matches the clauses to remove from an explanation if the trace may be partial, because they rely
 * on the absence of an event:
 * - "with 1 of 5 votes", since the other votes may not have been traced;
 * - everything from "although", "because" or "despite" on, unless the clause cites a second leader
 *   or a second vote, which the trace does show.
 */
const unprovenClause = / with 1 of \d+ votes|, (although|because|despite) (?!.*(is also leader|already voted)).*/g;

/**
 * Explains an anomaly, which `focus` describes, from traces that may be partial. It uses the
 * explainer for complete traces, and removes the unproven clauses from each sentence (`row`) that
 * the explainer emits. It never assumes that the nodes' timestamps come from one clock (`isExact`).
 */
const explain: TraceObserver['explain'] = (focus, nodes, _isExact, emit) => {
  const view = new ClusterView(nodes, { isExact: false });
  const unknownElectionTimeoutMs = 0;
  const explainer = new RaftExplainer(view, unknownElectionTimeoutMs, focus, (row) => {
    const text = row.text.replace(unprovenClause, '');
    // An "although" clause says which rule was broken. So a shortened sentence shows a violation
    // only if it still has such a clause.
    emit(text === row.text ? row : { ...row, text, isViolation: text.includes(', although') });
  });

  // Report lost messages only if the system traces `receive` lines. Otherwise every message would
  // seem to be lost.
  let tracesReceipts = false;
  return {
    addEvent: (timeNs, event: TraceEvent | InvalidLine) => {
      tracesReceipts ||= event.event === 'receive';
      explainer.addEvent(timeNs, event);
    },
    describeConflict: () => '',
    finish: (nowNs) => (tracesReceipts ? explainer.finish(nowNs) : undefined),
  };
};

/** Reads traces in the format of docs/reference/raft-traces.md. */
export const raftTraceObserver: TraceObserver = {
  parse: parseTraceLine,
  check: (onViolation, context) => new TraceMonitor(onViolation, context),
  summarize: (node) => new TraceCollector(node),
  explain,
};

/**
 * Reads the traces of our library. They have every event, so an explanation may also conclude that
 * an event did not happen because it is missing. `minElectionTimeoutMs` returns 0 if the timeout
 * is unknown.
 */
export function completeTraceObserver(
  minElectionTimeoutMs: (options: SystemOptions) => number = () => 0,
): TraceObserver {
  return {
    ...raftTraceObserver,
    explain: (focus, nodes, isExact, emit, options) =>
      new RaftExplainer(new ClusterView(nodes, { isExact }), minElectionTimeoutMs(options), focus, emit),
  };
}
