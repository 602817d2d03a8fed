// Sums up the outcomes of operator actions, such as snapshots and membership changes.
// A failed action is no anomaly, but it tests nothing. A fault can be injected *inside* an action,
// when the node reaches a breakpoint.

import { formatCount, formatList, plural } from '../../base/format.ts';
import type { FaultDeclaration } from '../../history/fault-events.ts';
import type { FaultRecord, HardCaseRecord } from '../verdict.ts';

/**
 * Whether a record is an action without a fault inside it. Such actions are stored as
 * `FaultRecord`s too, but do not count as faults.
 */
export function isPlainAction({ action }: Pick<FaultDeclaration, 'action'>): boolean {
  return action !== undefined && action.fault === undefined;
}

/** Counts faults and actions separately, as in `11 faults and 90 operator actions`. */
export function countFaultsAndActions(
  records: readonly FaultRecord[],
  hardCases: readonly Pick<HardCaseRecord, 'faults'>[] = [],
): string {
  const actions = records.filter(isPlainAction).length;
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
  return [...Map.groupBy(all, ({ name }) => name)].map(([name, runs]) => {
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
  return [...Map.groupBy(all, ({ name }) => name)].flatMap(([name, runs]) => {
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
