// The report draws an anomaly of a log workload (broadcasts, Kafka-style logs or watches) as a
// table, with a row for each response and a column for each log position. This file chooses the
// cells to mark as wrong. It does not check the history again, but relies on the anomaly's kind,
// its details and the responses that it cites.

import { isDeepStrictEqual } from 'node:util';
import { ownValue, recordOf } from '../../base/value-checks.ts';
import { isIntegerFrom } from '../../checker/log/calls.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import type { Fact } from './log-calls.ts';
import type { Row } from './log-rows.ts';

/** A cell to highlight, with a few words on what is wrong with it. */
export interface Mark {
  readonly row: Row;
  readonly position: number;
  readonly label: string;
}

/**
 * Returns the cells to mark as wrong. `cited` has the rows of the responses that prove the anomaly,
 * in the order of the history. `position` is where the anomaly is in the log.
 */
export function markCells(anomaly: Anomaly, position: number, cited: readonly Row[]): Mark[] {
  // `last` ends a range that starts at `position`. `end` is the end of the log according to a stale
  // read, and `compacted` is the compaction revision with which a watch was cancelled.
  const { last, end, compacted, positions, message } = anomaly.details ?? {};
  const reads = cited.filter(({ reader }) => reader !== undefined);
  const latest = cited.slice(-1);
  const atPosition = (rows: readonly Row[]) => rows.filter((row) => factsAt(row, position).length > 0);

  switch (anomaly.kind) {
    case 'lost':
      return markLoss(reads, position, message);
    case 'gap':
    case 'poll-skip':
      // With `reached` in the details, the gap is in the log itself, which has more positions than
      // the sent messages can fill. Otherwise a reader has skipped entries.
      return 'reached' in recordOf(anomaly.details)
        ? mark(latest, [position], 'no sent message can be here')
        : mark(reads.filter((row) => skips(row, position)).slice(0, 1), [position, last], 'skipped');
    case 'not-converged':
      return mark(latest, [position, last], 'missing');
    case 'went-back':
    case 'nonmonotonic-poll':
      return last === undefined
        ? mark(atPosition(reads).slice(-1), [position], 'went back')
        : mark(latest, [position, last], 'delivered earlier, now missing');
    case 'stale-read':
      return mark(latest, [end], 'stale');
    case 'false-compaction':
      return mark(latest, [compacted], 'wrongly cancelled');
    case 'duplicated':
      return mark(reads, Array.isArray(positions) ? positions.slice(0, 2) : [position], 'twice').filter(
        (cell) => factsAt(cell.row, cell.position).length > 0,
      );
    case 'split-brain':
    case 'inconsistent-offsets':
      return mark(atPosition(cited), [position], 'differs');
    case 'wrong-ack':
      return mark(atPosition(cited.filter((row) => !reads.includes(row))), [position], 'wrong');
    case 'realtime':
    case 'nonmonotonic-send':
      return mark(atPosition(cited).slice(-1), [position], 'sent too late');
    case 'fractured-revision':
      return mark(atPosition(reads), [position], 'incomplete');
    case 'failed-but-delivered':
    case 'G1a':
      return mark(atPosition(reads), [position], 'had failed');
    case 'int-nonmonotonic-send':
      return mark(atPosition(cited), [position], 'out of order');
    case 'torn-transaction':
      return mark(latest, [position], 'missing up to here');
    default:
      return mark(
        atPosition(reads).filter((row) => hasEntry(row, position, message)),
        [position],
        anomaly.kind,
      );
  }
}

/**
 * Marks the reads that lack a lost entry. The anomaly may also cite an earlier read that still had
 * the entry, and that read gets no mark.
 */
function markLoss(reads: readonly Row[], position: number, message: unknown): Mark[] {
  return reads.flatMap((row) => {
    if (deliveriesAt(row, position).length > 0) {
      return hasEntry(row, position, message) ? [] : [{ row, position, label: 'replaced' }];
    }
    return [{ row, position, label: skips(row, position) ? 'skipped' : 'missing' }];
  });
}

function mark(rows: readonly Row[], positions: readonly unknown[], label: string): Mark[] {
  const valid = positions.filter((position) => isIntegerFrom(0, position));
  return rows.flatMap((row) => valid.map((position) => ({ row, position, label })));
}

function factsAt({ facts }: Row, position: number): Fact[] {
  return facts.filter((fact) => fact.position === position);
}

function deliveriesAt(row: Row, position: number): Fact[] {
  return factsAt(row, position).filter(({ kind }) => kind === 'delivery');
}

function skips(row: Row, position: number): boolean {
  return deliveriesAt(row, position).length === 0 && row.facts.some((fact) => fact.position >= position);
}

/**
 * Whether a row delivered `entry` at a position. For a watch, `entry` maps keys to their new
 * values, and each delivery has the value of one key, `changed`.
 */
function hasEntry(row: Row, position: number, entry: unknown): boolean {
  return deliveriesAt(row, position).some(({ changed, value }) =>
    isDeepStrictEqual(value, changed === undefined ? entry : ownValue(recordOf(entry), changed)),
  );
}
