// An hour of traces has millions of routine rows, such as heartbeats. An explanation shows them
// only if it has very few rows, so the old ones need only be counted.

import type { DiagramRow } from '../../system/explanation.ts';
import { maxImportantPriority } from './diagram-data.ts';

/** A row that may stand for `count` routine rows of its kind. */
type CountedRow = DiagramRow & { readonly count?: number };

export function countRows(rows: readonly CountedRow[]): number {
  return rows.reduce((sum, { count = 1 }) => sum + count, 0);
}

/** Keeps one routine row of each kind between two elections, where an explanation may start. */
export function condenseRoutineRows(rows: readonly DiagramRow[]): CountedRow[] {
  const kept: CountedRow[] = [];
  const firstByKind = new Map<string, DiagramRow & { count: number }>();
  for (const row of rows) {
    const first = firstByKind.get(row.kind);
    if (row.election === 'started' || row.election === 'won') {
      firstByKind.clear();
      kept.push(row);
    } else if (row.priority <= maxImportantPriority || row.isCited || row.isViolation) {
      kept.push(row);
    } else if (first === undefined) {
      const counted = { ...row, count: 1 };
      firstByKind.set(row.kind, counted);
      kept.push(counted);
    } else {
      first.count++;
    }
  }
  return kept;
}
