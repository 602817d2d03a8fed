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

/** Explains an anomaly from traces that may be partial, and may come from different clocks. */
const explain: TraceObserver['explain'] = (focus, nodes, _isExact, emit) => {
  const view = new ClusterView(nodes, { isExact: false, isPartial: true });
  const unknownElectionTimeoutMs = 0;
  const explainer = new RaftExplainer(view, unknownElectionTimeoutMs, focus, emit);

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
