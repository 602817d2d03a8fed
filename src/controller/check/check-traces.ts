import { getOrCreate } from '../../base/multimap.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import type { CheckedTraces } from '../../history/event-values.ts';
import { recordEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import { mayChangeMembers, mayWipeNodes } from '../../nemesis/spec.ts';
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
  damagedNodes: ReadonlySet<string> = new Set(),
): Promise<void> {
  const firstByRule = new Map<string, RuleViolation>();
  const checked = await checkTraces(source, { test, damagedNodes }, userObserver, (violation) =>
    getOrCreate(firstByRule, violation.rule, () => violation),
  );
  if (checked !== null) {
    recordEvent(record, 'node-traces', checked);
  }
  for (const violation of firstByRule.values()) {
    recordEvent(record, 'broken-rule', violation, { rule: violation.rule });
  }
}

/**
 * Checks the events of all nodes in time order. Resolves to what could be checked, or to null if
 * the system has no traces to check. `run.damagedNodes` may change meanwhile.
 */
export async function checkTraces(
  source: TraceSource,
  run: { readonly test: TracedRun; readonly damagedNodes: ReadonlySet<string> },
  userObserver: SystemObserver | undefined,
  onViolation: (violation: RuleViolation) => void,
): Promise<CheckedTraces | null> {
  const { test } = run;
  const observer = traceObserverOf(test.options, userObserver);
  if (observer?.check === undefined) {
    return null;
  }
  const traces = new MergedTraces(source, test, observer);
  const { nodes } = traces;
  if (nodes.length === 0 && userObserver?.traceFile === undefined) {
    return null;
  }

  /** For each node, how close any of its events is to the start of the run. */
  const distancesNs = new Map<string, number>();
  let lines = 0;
  let timeNs = 0;
  const monitor = observer.check((violation) => onViolation({ timeNs, ...violation }), {
    ...clusterFactsOf(test.options),
    get damagedNodes() {
      return run.damagedNodes;
    },
  });
  for (let next = await traces.next(); next !== null; next = await traces.next()) {
    lines++;
    timeNs = next.timeNs;
    if (next.event === null) {
      monitor.markGap(next.node, next.isGap);
    } else {
      monitor.addEvent(next.event, timeNs);
      const closestNs = distancesNs.get(next.node) ?? Number.POSITIVE_INFINITY;
      distancesNs.set(next.node, Math.min(Math.abs(timeNs), closestNs));
    }
  }
  monitor.finish?.();

  // Say how much could be checked, so that the verdict claims no more than that. `missing`
  // lists, for each rule, the kinds of events that it needs but that no trace contained.
  const missing = monitor.missingEvents?.();
  // If the system declares a trace file, every node must have a usable one.
  const expectedNodes = userObserver?.traceFile === undefined ? [...distancesNs.keys()] : test.options.nodes;
  const problems = expectedNodes.flatMap((node) => {
    const problem = monitor.problems?.get(node) ?? describeUnusable(distancesNs.get(node), node in test.traceOffsetsNs);
    return problem === null ? [] : [`/data/trace.jsonl of ${node} ${problem}`];
  });
  const coverage = missing && { missingEvents: Object.fromEntries(missing), problems };
  return { nodes, lines, incomplete: [...monitor.incompleteNodes].sort(), ...coverage };
}

/** The nodes of a run, and what its nemeses may do to them. */
function clusterFactsOf({ nodes, nemeses }: TracedRun['options']) {
  return {
    nodes,
    mayChangeMembers: nemeses.some(mayChangeMembers),
    // A membership fault erases a node's data only if the system defines `removeMember`. A system
    // with traces is not allowed to define it.
    mayWipeNodes: nemeses.some((spec) => mayWipeNodes(spec, { hasRemoveMember: false })),
  };
}

/**
 * Says why a node's trace cannot be checked, or returns null if it can. `distanceNs` is the time
 * between the start of the run and the node's nearest event. `hasOffset` says whether the offset
 * between the node's clock and the history's clock is known.
 */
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
