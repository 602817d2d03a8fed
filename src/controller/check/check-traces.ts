import { traceFile } from '../../base/harness-files.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { recordEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import { isModule, traitsOf } from '../../nemesis/spec.ts';
import type { SystemObserver } from '../../system/observer.ts';
import { traceObserverOf } from '../spec/definitions.ts';
import { MergedTraces, type TracedRun, type TraceSource } from '../store/merged-traces.ts';

/**
 * A trace whose times are all further than this from the start of the run is on another clock, or
 * in another unit.
 */
const maxDistanceNs = 3600e9;

export interface RecordedRun {
  readonly record: RecordOperation;
  readonly test: TracedRun;
  /** They may change during the check. */
  damagedNodes(): ReadonlySet<string>;
}

/** Returns a function that records the first violation of each rule. */
export function violationRecorder(run: RecordedRun): (violation: RuleViolation) => void {
  const rules = new Set<string>();
  return (violation) => {
    if (!rules.has(violation.rule)) {
      rules.add(violation.rule);
      recordEvent(run.record, 'broken-rule', violation, { rule: violation.rule });
    }
  };
}

/**
 * Checks the events of all nodes in time order, if the system has traces. Records the violations,
 * and how much could be checked, so that the run can be checked from its history alone.
 */
export async function checkTraces(
  source: TraceSource,
  run: RecordedRun,
  userObserver: SystemObserver | undefined,
  onViolation = violationRecorder(run),
): Promise<void> {
  const { test } = run;
  const observer = traceObserverOf(test.options, userObserver);
  if (observer?.check === undefined) {
    return;
  }
  const traces = new MergedTraces(source, test, observer);
  const { nodes } = traces;
  if (nodes.length === 0 && userObserver?.traceFile === undefined) {
    return;
  }

  /** For each node, how close any of its events is to the start of the run. */
  const distancesNs = new Map<string, number>();
  let lines = 0;
  let timeNs = 0;
  const monitor = observer.check((violation) => onViolation({ timeNs, ...violation }), {
    ...clusterFactsOf(test.options),
    get damagedNodes() {
      return run.damagedNodes();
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
    return problem === null ? [] : [`${traceFile} of ${node} ${problem}`];
  });
  const coverage = missing && { missingEvents: Object.fromEntries(missing), problems };
  recordEvent(run.record, 'node-traces', {
    nodes,
    lines,
    incomplete: [...monitor.incompleteNodes].sort(),
    ...coverage,
  });
}

/**
 * Returns a function that checks what simulated programs have added to their traces. It uses no
 * timer, so it changes no valid history. Its promise settles after the call with `isLast`.
 */
export function simulatedTraceCheck({ inspector, system }: Cluster, run: RecordedRun) {
  let isOver = false;
  let resume = (): void => {};
  const nextCall = () =>
    new Promise<void>((resolve) => {
      resume = resolve;
    });
  async function* follow(node: string): AsyncGenerator<readonly string[]> {
    for (let start = 0; ;) {
      const text = inspector!.trace(node, start);
      const length = isOver ? text.length : text.lastIndexOf('\n') + 1;
      start += length;
      if (length > 0) {
        yield text.slice(0, length).match(/.+/g) ?? [];
      } else if (isOver) {
        return;
      } else {
        await nextCall();
      }
    }
  }

  const source = (node: string) => (run.test.options.nodes.includes(node) ? follow(node) : null);
  // The chain begins here, so that it does not inherit the context of a simulated caller.
  const result = nextCall().then(() => checkTraces(source, run, system.observer));
  return ({ isLast }: { readonly isLast: boolean }): Promise<void> => {
    isOver = isLast;
    resume();
    return result;
  };
}

/** The nodes of a run, and what its nemeses may do to them. */
function clusterFactsOf({ nodes, nemeses }: TracedRun['options']) {
  // A user-defined nemesis may do anything. A change of members erases a node's data only if the
  // system defines `removeMember`, which a system with traces must not.
  const mayWipeNodes = nemeses.some(({ name }) => isModule(name));
  const mayChangeMembers = mayWipeNodes || nemeses.some((spec) => traitsOf(spec).changesMembers);
  return { nodes, mayChangeMembers, mayWipeNodes };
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
