// Collapses the repeated rows of a sequence diagram. The page's script imports this file too.
//
// Rows that are expected to repeat, such as election attempts, carry a `groupKey`.
//
// Rows are *similar* if they have the same `groupKey`, or else the same text. Similar rows form a
// *series*, of which only the first and the last are shown. Series may interleave, so 74 requests
// that alternate with 74 rejections become four rows. A row that does not repeat ends every
// series, so that the diagram still shows what happened just before it and just after it.

import { formatCount } from '../../base/format.ts';
import type { DiagramRow } from '../../system/explanation.ts';

/** Collapsing a shorter series would save at most one row. */
const minSeriesLength = 4;
/** A row without a `groupKey` repeats if its text recurs within this many rows. */
const maxPeriod = 8;

/**
 * Returns the rows to show, in their order. `cause`, the row that caused the anomaly, is always
 * among them, unchanged.
 */
export function collapseRepeats(rows: readonly DiagramRow[], cause: DiagramRow | null): DiagramRow[] {
  const shown: (DiagramRow | null)[] = [...rows];
  for (const series of findSeries(rows, cause).filter(({ length }) => length >= minSeriesLength)) {
    for (const index of series.slice(1, -1)) {
      shown[index] = null;
    }
    const lastIndex = series.at(-1)!;
    const last = rows[lastIndex]!;
    shown[lastIndex] = { ...last, text: `${last.text} (the last of ${formatCount(series.length)} similar steps)` };
  }
  return shown.filter((row) => row !== null);
}

/** Returns each series as a list of indices into `rows`. */
function findSeries(rows: readonly DiagramRow[], cause: DiagramRow | null): number[][] {
  const ended: number[][] = [];
  const open = new Map<string, number[]>();
  for (const [index, row] of rows.entries()) {
    if (row !== cause && !isEssential(row) && (row.groupKey !== undefined || recurs(rows, index))) {
      // Pages bundle this file, and older browsers lack `getOrInsert`.
      const key = row.groupKey ?? row.text;
      const series = open.get(key) ?? [];
      series.push(index);
      open.set(key, series);
    } else {
      ended.push(...open.values());
      open.clear();
    }
  }
  return [...ended, ...open.values()];
}

/**
 * Whether a row must never be collapsed: it has the highest priority (1), or is a crash or a
 * start. The diagram needs every crash and start to draw the periods in which a node is down.
 */
function isEssential({ priority, kind }: DiagramRow): boolean {
  return priority === 1 || kind === 'crash' || kind === 'start';
}

function recurs(rows: readonly DiagramRow[], index: number): boolean {
  const nearby = rows.slice(Math.max(0, index - maxPeriod), index + maxPeriod + 1);
  return nearby.filter(({ text }) => text === rows[index]!.text).length > 1;
}
