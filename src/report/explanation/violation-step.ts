// The earliest violation of a Raft invariant is the cause of a run, whatever its headline is.

import type { RuleViolation } from '../../checker/protocol.ts';
import { eventsOf } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { ExplanationStep } from '../../system/explanation.ts';

export function violationStep({ sentence, nodes }: Omit<RuleViolation, 'rule'>, timeNs: number): ExplanationStep {
  const text = `Raft invariant violated: ${sentence}`;
  return { timeNs, kind: 'event', nodes: nodes.slice(0, 1), text, priority: 1, isCited: true, isViolation: true };
}

/** Leaves out `stalled`, which is a symptom. stall-step.ts finds its cause. */
export function earliestViolationStep(history: readonly Operation[]): ExplanationStep | undefined {
  const events = eventsOf(history, 'broken-rule').filter(({ value }) => value.rule !== 'stalled');
  // The violations in traces are recorded after the run, in an order that allows for clock skew.
  const firstInTraces = events.find(({ value }) => value.timeNs !== undefined);
  return events
    .filter((event) => event === firstInTraces || event.value.timeNs === undefined)
    .map(({ time = 0, value }) => violationStep(value, value.timeNs ?? time))
    .sort((a, b) => a.timeNs - b.timeNs)[0];
}
