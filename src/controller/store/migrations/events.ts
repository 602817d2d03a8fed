// The migrations of a history's events, whose version is `historyFormat` in `test.json`. Results
// cite operations by index, so a migration adds, removes and moves none.
//
// Version 0 is that of bb935655. Its shapes differ from all later ones, so they are also recognized
// in a history without a `test.json`.

import { type Fields, isRecord, recordOf } from '../../../base/value-checks.ts';
import type { Operation } from '../../../history/operation.ts';

type HistoryMigration = (history: Iterable<Operation>) => Iterable<Operation>;

const historyMigrations: readonly HistoryMigration[] = [fromVersion0, fromOneGroup, fromBeforeSweeps, fromUntimedLogs];

/** The version of the events that a run records. */
export const historyFormat = historyMigrations.length;

/** Brings a history up to date as it is consumed. `format` is 0 if it is not known. */
export function migrateHistory(history: Iterable<Operation>, format: number): Iterable<Operation> {
  return historyMigrations.slice(format).reduce((older, next) => next(older), history);
}

/**
 * An episode's steps and a power cut's losses were recorded at their end, and now are at their
 * beginning. So from the first such beginning on, the history is held back.
 */
function* fromVersion0(history: Iterable<Operation>): Generator<Operation> {
  const held: Operation[] = [];
  /**
   * The positions in `held` of the beginnings that lack something, by episode number or fault name.
   */
  const beginnings = new Map<string, number>();
  const complete = (span: string, fields: Fields): void => {
    const position = beginnings.get(span);
    if (position !== undefined) {
      held[position] = { ...held[position]!, value: { ...recordOf(held[position]!.value), ...fields } };
    }
  };

  let caseCount = 0;
  for (let operation of history) {
    if (operation.process === 'nemesis') {
      const { type, f } = operation;
      const { episode, lostWrites, ...value } = recordOf(operation.value);
      const span = `${value['number'] ?? value['fault']}`;
      if (f === 'episode' && type === 'info' && isRecord(episode)) {
        complete(span, { episode: withFocusObject(episode) });
        operation = { ...operation, value: { ...value, failoversMs: [] } };
      } else if (lostWrites !== undefined) {
        complete(span, withDiscarded({ lostWrites }));
        operation = { ...operation, value };
      } else if (isIncompleteBeginning(operation)) {
        beginnings.set(span, held.length);
      } else {
        caseCount += Number(f === 'hard-case' && type === 'invoke');
        operation = migrateEvent(operation, caseCount);
      }
    }
    if (beginnings.size > 0) {
      held.push(operation);
    } else {
      yield operation;
    }
  }
  yield* held;
}

/** Version 2 adds groups. An event that names none is about the group of all serving nodes. */
function fromOneGroup(history: Iterable<Operation>): Iterable<Operation> {
  return history;
}

/** Version 3 adds the steps and results of sweeps to episodes. */
function fromBeforeSweeps(history: Iterable<Operation>): Iterable<Operation> {
  return history;
}

/** Version 4 adds their times to the lines of logs that fail a run. */
function fromUntimedLogs(history: Iterable<Operation>): Iterable<Operation> {
  return history;
}

function isIncompleteBeginning({ type, f, value }: Operation): boolean {
  const { episode, discarded } = recordOf(value);
  return (f === 'episode' && type === 'invoke' && !episode) || (f === 'start-power' && type === 'info' && !discarded);
}

function migrateEvent(operation: Operation, caseNumber: number): Operation {
  const { type, f, value } = operation;
  if (f === 'final-power-cut' && Array.isArray(value)) {
    return { ...operation, value: Object.fromEntries(value.map((node) => [node, []])) };
  }
  if (!isRecord(value)) {
    return operation;
  }
  if (f === 'hard-case') {
    // Only the name was recorded. The other fields would serve a replay, which uses the faults
    // instead.
    const step = { kind: 'hard-case', name: value['name'], nemesis: 'partition', guess: 0, seed: 0 };
    const begun = { episode: { electionMs: 1, steps: [step] } };
    const played = { taken: [], failoversMs: [], hardCase: value };
    return { ...operation, f: 'episode', value: { number: caseNumber, ...(type === 'invoke' ? begun : played) } };
  }
  return f === 'settle' && value['evidence'] === 'attempts'
    ? { ...operation, value: { ...value, evidence: 'timeout' } }
    : operation;
}

/** Converts an episode, which was always a random one. */
export function withFocusObject({ focus, choice, ...episode }: Fields): Fields {
  return { focus: { role: focus, choice }, settlesSilently: true, ...episode };
}

/**
 * Converts a power cut, which counted each node's lost writes so far, and did not name the files.
 */
export function withDiscarded({ lostWrites, ...fault }: Fields): Fields {
  if (!isRecord(lostWrites)) {
    return fault;
  }
  const changesOf = (count: unknown) => (count === 0 ? [] : [{ operation: 'write', path: 'its files so far', count }]);
  const discarded = Object.entries(lostWrites).map(([node, count]) => [node, changesOf(count)]);
  return { ...fault, discarded: Object.fromEntries(discarded) };
}
