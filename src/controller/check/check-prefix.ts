// Checks a *prefix*, the history of a run that is still going on, with the run's usual checkers.
// They already treat an open operation as indeterminate. In addition, only an anomaly that no later
// operation could excuse may count:
//
// - Missing data may only be late, until the final reads.
// - A client that holds a lock may turn out to have died (see `CheckerContext.isPrefix`).
// - A request that failed, but took effect, may be repeated.
// - An outage may turn out to be a stall of the host, or a client's failure to connect.
// - A user's checker may assume that the history is complete, so it is not called.

import { type Budget, withPollLimit } from '../../checker/budget.ts';
import { checkSafely } from '../../checker/compose.ts';
import { checkCorruptResults } from '../../checker/corrupt-results.ts';
import type { LiveAnomaly } from '../../checker/health/live-anomalies.ts';
import { MachineLoad } from '../../checker/health/machine.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import { beginEvent, isEvent } from '../../history/events.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import { getWorkload } from '../../workload/workloads.ts';
import { delayToleranceOf } from '../monitors/load-monitor.ts';
import type { RunSpec } from '../spec/run-spec.ts';
import { checkRunProgress } from './check-run.ts';
import { workloadCheckers } from './workload-checkers.ts';

/** Checks a run's history so far, as often as its share of the CPU time allows. */
export interface PrefixChecker {
  checkIfDue(): void;
  stop?(): void;
}

/** Returns the earliest certain anomaly, if any. The result does not depend on the machine. */
export function checkPrefix(spec: RunSpec, prefix: readonly Operation[]): LiveAnomaly | undefined {
  const anomalies = [
    ...(checkCorruptResults(prefix)?.anomalies ?? []),
    ...(spec.workload.module === null ? workloadAnomalies(spec, prefix) : []),
    ...certainOutages(spec, prefix),
  ];
  return anomalies
    .map(({ kind, sentence, operations }) => {
      const proofIndex = operations.reduce((max, index) => Math.max(max, index), -1);
      return { kind, sentence, operations, timeNs: prefix.at(proofIndex)?.time ?? 0 };
    })
    .sort((a, b) => a.timeNs - b.timeNs)[0];
}

function workloadAnomalies({ workload, system }: RunSpec, prefix: readonly Operation[]): Anomaly[] {
  const history = withEndOfLoad(prefix, prefix.at(-1)?.time ?? 0);
  const context = { budget: linearBudget(prefix.length), isPrefix: true };
  const checkers = workloadCheckers(getWorkload(workload.name), {}, system, context);
  return Object.values(checkers).flatMap((check) => checkSafely(() => check(history)).anomalies);
}

/** Adds the events that tell the checkers that the final reads are yet to come. */
function withEndOfLoad(prefix: readonly Operation[], time: number): Operation[] {
  const history = [...prefix];
  for (const name of ['recovery', 'convergence'] as const) {
    beginEvent((event) => history.push({ ...event, index: history.length, time }), name);
  }
  return history;
}

/** A search that needs more than linear work is left to the final check. */
function linearBudget(length: number): Budget {
  let stepsLeft = 10_000 + 20 * length;
  const budget = { deadlineReached: () => --stepsLeft < 0, memoryBytes: 16e6 + 500 * length };
  return withPollLimit(budget, 100 + length / 10);
}

/** Exits of containers are recorded within this time. */
const maxEventDelayNs = 3e9;

function certainOutages(spec: RunSpec, prefix: readonly Operation[]): readonly Anomaly[] {
  // A stall of the host also delays the measurement that will show it.
  const measurement = prefix.findLast((operation) => isEvent(operation, 'machine-load'));
  const certainUntilNs = Math.min(measurement?.time ?? Infinity, (prefix.at(-1)?.time ?? 0) - maxEventDelayNs);
  const { anomalies } = checkRunProgress(
    spec,
    withEndOfLoad(prefix, certainUntilNs),
    new MachineLoad(prefix, delayToleranceOf(spec)),
  );
  if (anomalies.length === 0) {
    return [];
  }
  const traits = traitsOf(prefix);
  const uncertain = clientPairs(prefix)
    .filter(
      ({ invocation, completion }) => (completion?.time ?? Infinity) > certainUntilNs || traits.mayBlock(invocation),
    )
    .map(({ invocation }) => invocation.index);
  const indexes = new Set(uncertain);
  return anomalies.filter(({ operations }) => !operations.some((index) => indexes.has(index)));
}
