import type { HardCaseValue } from '../../history/event-values.ts';
import { eventsOf } from '../../history/events.ts';
import { faultEventOf } from '../../history/fault-events.ts';
import type { Operation } from '../../history/operation.ts';
import type { FaultRecord, HardCaseRecord } from '../verdict.ts';

/**
 * Returns the hard cases (aimed sequences of faults) that a history records. Each refers to its
 * faults by their indices in `faults`, which must come from the same history.
 */
export function extractHardCases(history: readonly Operation[], faults: readonly FaultRecord[]): HardCaseRecord[] {
  // A hard case lists its faults by name, but a `FaultRecord` lists history indices. So
  // find each record's name through its first operation.
  const names = new Map(history.map((operation) => [operation.index, faultEventOf(operation)?.fault]));
  const indices = new Map(faults.map(({ operations }, index) => [names.get(operations[0]!), index]));
  const indicesOf = (value: HardCaseValue) => value.faults.flatMap((name) => indices.get(name) ?? []);
  return eventsOf(history, 'episode').flatMap(({ value: { hardCase } }) =>
    hardCase === undefined ? [] : { ...hardCase, faults: indicesOf(hardCase) },
  );
}
