import type { RuleViolation } from '../../../src/checker/protocol.ts';
import { TraceMonitor } from '../../../src/raft-rules/monitors/trace-monitor.ts';
import type { TraceEvent } from '../../../src/raft-rules/trace.ts';

export function violationsIn(events: readonly TraceEvent[]): RuleViolation[] {
  const reported: RuleViolation[] = [];
  const monitor = new TraceMonitor((violations) => reported.push(violations));
  for (const event of events) {
    monitor.addEvent(event);
  }
  return reported;
}
