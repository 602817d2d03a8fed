import type { RuleViolation } from '../../../src/checker/protocol.ts';
import { TraceMonitor } from '../../../src/raft-rules/monitors/trace-monitor.ts';
import type { InvalidLine } from '../../../src/raft-rules/parse-trace.ts';
import type { TraceEvent } from '../../../src/raft-rules/trace.ts';
import type { TraceContext } from '../../../src/system/observer.ts';

export const threeNodes: TraceContext = {
  nodes: ['n1', 'n2', 'n3'],
  mayChangeMembers: false,
  mayWipeNodes: false,
  damagedNodes: new Set(),
};

/** Throws if a line is unusable, so that no test passes because nothing was checked. */
export function violationsIn(
  events: readonly (TraceEvent | InvalidLine)[],
  context: Partial<TraceContext> = {},
): RuleViolation[] {
  const reported: RuleViolation[] = [];
  const monitor = new TraceMonitor(({ timeNs: _, ...violation }) => reported.push(violation), {
    ...threeNodes,
    ...context,
  });
  for (const event of events) {
    monitor.addEvent(event, event.time);
  }
  monitor.finish();
  if (monitor.problems.size > 0) {
    throw new Error([...monitor.problems].join('\n'));
  }
  return reported;
}
