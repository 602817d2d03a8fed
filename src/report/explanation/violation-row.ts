// Turns violations of Raft's invariants into rows of the sequence diagram. The earliest violation
// in a finding is taken as its cause, even if another anomaly names it, such as a lost write.

import { generalRules } from '../../checker/protocol.ts';
import type { Finding } from '../../checker/verdict.ts';
import { type EventValue, eventsOf } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { DiagramRow } from '../../system/explanation.ts';

export function violationRow({ rule, sentence, nodes }: EventValue<'broken-rule'>, timeNs: number): DiagramRow {
  const text = `Raft invariant violated: ${sentence}`;
  return { timeNs, kind: 'event', nodes: nodes.slice(0, 1), text, rule, priority: 1, isCited: true, isViolation: true };
}

/**
 * Returns the row for a finding's earliest violation, if any. Ignores the rule `stalled`, because a
 * lack of progress is only a symptom. stall-row.ts finds its cause. Also ignores the rules of a
 * system that is no Raft, since it is not known what follows from them.
 */
export function earliestViolationRow(
  history: readonly Operation[],
  { kind, related }: Pick<Finding, 'kind' | 'related'>,
): DiagramRow | undefined {
  const ignored = ['stalled', ...Object.values(generalRules)];
  const rules = [kind, ...Object.keys(related ?? {})].filter((rule) => !ignored.includes(rule));
  const events = eventsOf(history, 'broken-rule').filter(({ value }) => rules.includes(value.rule));
  // Violations that were found in the nodes' traces have a `timeNs`. Clock skew can put those times
  // in the wrong order, whereas the order in the history is corrected for it. So of these
  // violations, only the first in the history is a candidate.
  const firstInTraces = events.find(({ value }) => value.timeNs !== undefined);
  return events
    .filter((event) => event === firstInTraces || event.value.timeNs === undefined)
    .map(({ time = 0, value }) => violationRow(value, value.timeNs ?? time))
    .sort((a, b) => a.timeNs - b.timeNs)[0];
}
