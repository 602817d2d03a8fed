// Collapses the repeated steps of a sequence diagram. The page's script imports this file too.
//
// Here a *step* is one row of the diagram, such as a message or a crash. Steps that are expected to
// repeat, such as election attempts, carry a `groupKey`.
//
// Steps are *similar* if they have the same `groupKey`, or else the same text. Similar steps form a
// *series*, of which only the first and the last are shown. Series may interleave, so 74 requests
// that alternate with 74 rejections become four rows. A step that does not repeat ends every
// series, so that the diagram still shows what happened just before it and just after it.

import { formatCount } from '../../base/format.ts';
import { addToList } from '../../base/multimap.ts';
import type { ExplanationStep } from '../../system/explanation.ts';

/** Collapsing a shorter series would save at most one row. */
const minSeriesLength = 4;
/** A step without a `groupKey` repeats if its text recurs within this many steps. */
const maxPeriod = 8;

/**
 * Returns the steps to show, in their order. `cause`, the step that caused the anomaly, is always
 * among them, unchanged.
 */
export function collapseRepeats(steps: readonly ExplanationStep[], cause: ExplanationStep | null): ExplanationStep[] {
  const shown: (ExplanationStep | null)[] = [...steps];
  for (const series of findSeries(steps, cause).filter(({ length }) => length >= minSeriesLength)) {
    for (const index of series.slice(1, -1)) {
      shown[index] = null;
    }
    const lastIndex = series.at(-1)!;
    const last = steps[lastIndex]!;
    shown[lastIndex] = { ...last, text: `${last.text} (the last of ${formatCount(series.length)} similar steps)` };
  }
  return shown.filter((step) => step !== null);
}

/** Returns each series as a list of indices into `steps`. */
function findSeries(steps: readonly ExplanationStep[], cause: ExplanationStep | null): number[][] {
  const ended: number[][] = [];
  const open = new Map<string, number[]>();
  for (const [index, step] of steps.entries()) {
    if (step !== cause && !isEssential(step) && (step.groupKey !== undefined || recurs(steps, index))) {
      addToList(open, step.groupKey ?? step.text, index);
    } else {
      ended.push(...open.values());
      open.clear();
    }
  }
  return [...ended, ...open.values()];
}

/**
 * Whether a step must never be collapsed: it has the highest priority (1), or is a crash or a
 * start. The diagram needs every crash and start to draw the periods in which a node is down.
 */
function isEssential({ priority, kind }: ExplanationStep): boolean {
  return priority === 1 || kind === 'crash' || kind === 'start';
}

function recurs(steps: readonly ExplanationStep[], index: number): boolean {
  const nearby = steps.slice(Math.max(0, index - maxPeriod), index + maxPeriod + 1);
  return nearby.filter(({ text }) => text === steps[index]!.text).length > 1;
}
