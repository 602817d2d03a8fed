// Turns violations of Raft's invariants into steps of the sequence diagram. The earliest violation
// is taken as the cause of a failed run, even if its first finding is of another kind.

import type { RuleViolation } from '../../checker/protocol.ts';
import { eventsOf } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { ExplanationStep } from '../../system/explanation.ts';

export function violationStep({ sentence, nodes }: Omit<RuleViolation, 'rule'>, timeNs: number): ExplanationStep {
  const text = `Raft invariant violated: ${sentence}`;
  return { timeNs, kind: 'event', nodes: nodes.slice(0, 1), text, priority: 1, isCited: true, isViolation: true };
}

/**
 * Returns the step for a run's earliest violation, if any. Ignores the rule `stalled`, because a
 * lack of progress is only a symptom. stall-step.ts finds its cause.
 */
export function earliestViolationStep(history: readonly Operation[]): ExplanationStep | undefined {
  const events = eventsOf(history, 'broken-rule').filter(({ value }) => value.rule !== 'stalled');
  // Of the violations found in traces, which have a `timeNs`, use only the first recorded. Their
  // order in the history allows for clock skew, whereas their timestamps do not.
  const firstInTraces = events.find(({ value }) => value.timeNs !== undefined);
  return events
    .filter((event) => event === firstInTraces || event.value.timeNs === undefined)
    .map(({ time = 0, value }) => violationStep(value, value.timeNs ?? time))
    .sort((a, b) => a.timeNs - b.timeNs)[0];
}
