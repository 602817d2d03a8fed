// Reads the outcomes of operator actions, such as snapshots and membership changes, from a history.
// A failed action is no anomaly, but it tests nothing. A fault can be injected *inside* an action,
// when the node reaches a breakpoint.

import { formatCount, plural } from '../../base/format.ts';
import { recordOf } from '../../base/value-checks.ts';
import type { Operation } from '../../history/operation.ts';
import { type FaultRecord, formatList, type HardCaseRecord } from '../verdict.ts';

/**
 * Reads the action from the nemesis operation that starts a fault. Undefined if it ran no action.
 */
export function readAction(invocation: Operation, completion: Operation | null): FaultRecord['action'] {
  const { name, node, fault, point } = recordOf(recordOf(invocation.value)['action']);
  if (typeof name !== 'string') {
    return undefined;
  }
  const { error, reached } = recordOf(recordOf(completion?.value)['observed']);
  return {
    name,
    node: String(node),
    error: typeof error === 'string' || error === null ? error : undefined,
    fault: typeof fault === 'string' ? fault : undefined,
    reached: reached === true,
    point: typeof point === 'string' ? point : undefined,
  };
}

/**
 * Whether a record is an action without a fault inside it. Such actions are stored as
 * `FaultRecord`s too, but do not count as faults.
 */
export function isPlainAction({ action }: FaultRecord): boolean {
  return action !== undefined && action.fault === undefined;
}

/** Counts faults and actions separately, as in `11 faults and 90 operator actions`. */
export function countFaultsAndActions(
  records: readonly FaultRecord[],
  hardCases: readonly Pick<HardCaseRecord, 'faults'>[] = [],
): string {
  const actions = records.filter(isPlainAction).length;
  // The run's summary line counts each hard case once, whereas this total counts every fault in it.
  // Saying how many faults belong to hard cases explains the difference.
  const indices = new Set(hardCases.flatMap((hardCase) => hardCase.faults));
  const within = records.filter((record, index) => indices.has(index) && !isPlainAction(record)).length;
  const faults =
    plural(records.length - actions, 'fault') + (within === 0 ? '' : ` (${formatCount(within)} within hard cases)`);
  return actions === 0 ? faults : `${faults} and ${plural(actions, 'operator action')}`;
}

/**
 * Returns a sentence for each action name, which says how often and where the action ran. Runs with
 * a fault inside them are not counted.
 */
export function describePlainActions(records: readonly FaultRecord[]): string[] {
  const all = records.filter(isPlainAction).flatMap(({ action }) => action ?? []);
  return [...new Set(all.map(({ name }) => name))].map((name) => {
    const runs = all.filter((run) => run.name === name);
    const nodes = formatList([...new Set(runs.map(({ node }) => node))].sort());
    const failures = runs.filter(({ error }) => typeof error === 'string').length;
    const note = failures === 0 ? '' : `, and failed ${plural(failures, 'time')}`;
    return `the operator action "${name}" ran ${plural(runs.length, 'time')} on ${nodes}${note}`;
  });
}

/**
 * Warns of actions that never succeeded, or never reached the breakpoint for a planned fault. An
 * action's `error` is null if it succeeded, and undefined if it was interrupted.
 */
export function actionWarnings(faults: readonly FaultRecord[]): readonly string[] {
  const all = faults.flatMap(({ action }) => action ?? []);
  return [...new Set(all.map(({ name }) => name))].flatMap((name) => {
    const runs = all.filter((run) => run.name === name);
    const lastError = runs.findLast(({ error }) => typeof error === 'string')?.error;
    if (lastError !== undefined && runs.every(({ error }) => error !== null)) {
      return [`the action ${name} never succeeded: ${lastError}`];
    }
    const isAlwaysMissed = runs.some(({ fault }) => fault !== undefined) && !runs.some(({ reached }) => reached);
    return isAlwaysMissed
      ? [`the action ${name} never reached a breakpoint, so no fault was injected while it ran`]
      : [];
  });
}
