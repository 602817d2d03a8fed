import { getOrCreate } from '../../base/multimap.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import type { CheckedTraces } from '../../history/event-values.ts';
import { beginEvent, endEvent, recordEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import type { SystemObserver } from '../../system/observer.ts';
import { traceObserverOf } from '../spec/definitions.ts';
import { MergedTraces, type TracedRun, type TraceSource } from '../store/merged-traces.ts';

/**
 * A trace whose times are all further than this from the start of the run is on another clock, or
 * in another unit.
 */
const maxDistanceNs = 3600e9;

/**
 * Checks the traces that the nodes wrote during a run, and records any rule violations in the
 * history, so that the run can be checked from the history alone.
 */
export async function recordRuleViolations(
  record: RecordOperation,
  source: TraceSource,
  test: TracedRun,
  userObserver: SystemObserver | undefined,
): Promise<void> {
  const observer = traceObserverOf(test.options, userObserver);
  if (observer?.check === undefined) {
    return;
  }
  const traces = new MergedTraces(source, test, observer);
  const { nodes } = traces;
  if (nodes.length === 0 && userObserver?.traceFile === undefined) {
    return;
  }
  beginEvent(record, 'node-traces');
  const found = new Map<string, RuleViolation>();
  const distancesNs = new Map<string, number>();
  let lines = 0;
  let timeNs = 0;
  const onViolation = (each: RuleViolation) => getOrCreate(found, each.rule, () => ({ ...each, timeNs }));
  const monitor = observer.check(onViolation, test.options.nodes);
  for (let next = await traces.next(); next !== null; next = await traces.next()) {
    lines++;
    timeNs = next.timeNs;
    if (next.event === null) {
      monitor.markGap(next.node, next.isGap);
    } else {
      monitor.addEvent(next.event);
    }
    if (next.event !== null) {
      distancesNs.set(next.node, Math.min(Math.abs(timeNs), distancesNs.get(next.node) ?? Number.POSITIVE_INFINITY));
    }
  }
  const missing = monitor.missingEvents?.();
  const problems = test.options.nodes.flatMap((node) => {
    const problem = monitor.problems?.get(node) ?? describeUnusable(distancesNs.get(node), node in test.traceOffsetsNs);
    return problem === null ? [] : [`/data/trace.jsonl of ${node} ${problem}`];
  });
  const coverage = missing && { missingEvents: Object.fromEntries(missing), problems };
  const value: CheckedTraces = { nodes, lines, incomplete: [...monitor.incompleteNodes].sort(), ...coverage };
  const violations = [...found.values()].filter(({ rule }) => missing === undefined || missing.get(rule)?.length === 0);
  endEvent(record, 'node-traces', value);
  // Two leaders in one term result from a second vote, even if the nodes' clocks put the vote
  // later.
  const [first] = violations;
  const isCause = ({ rule, term }: RuleViolation): boolean =>
    first?.rule === 'election-safety' && rule === 'one-vote' && term === first.term;
  violations.sort((a, b) => Number(isCause(b)) - Number(isCause(a)));
  for (const violation of violations) {
    recordEvent(record, 'broken-rule', violation, { rule: violation.rule });
  }
}

function describeUnusable(distanceNs: number | undefined, hasOffset: boolean): string | null {
  if (!hasOffset) {
    return 'is on a monotonic clock, but `status` reports no `nowNs`';
  }
  if (distanceNs === undefined) {
    return 'is missing, or has no line of JSON';
  }
  return distanceNs > maxDistanceNs
    ? 'has times outside the run: they must be nanoseconds on the clock that `raftTraces` names'
    : null;
}
