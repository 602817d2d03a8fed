// Fits a verdict into 12 lines if it is valid, and otherwise into 20.
//
// A layout has *essential* rows, of which there are never more than the limit, and lists of
// *details*. Details are added in order of importance while they fit. If the essential rows alone
// wrap into too many lines, the longest lose their middles.
//
// A narrow terminal shows what one of the default width does, in more lines. A command or a path is
// never broken or cut, and counts as one line. A finding's steps and its power cuts are never cut
// either, because any of them may be the cause, and each list counts as one line.

import { binarySearch } from '../base/binary-search.ts';
import { shortenError } from '../base/error-text.ts';
import type { Validity } from '../checker/verdict.ts';
import { defaultWidth, type Row, type Terminal, terminalWidth, wrapBeside } from './terminal.ts';

/** The most important first. */
const details = [
  'page',
  'servers',
  'other failures',
  'gaps',
  'caveats',
  'warnings',
  'tested',
  'guarantees',
  'faults',
  'findings',
  'signatures',
  'operations',
  'scenario',
  'checks of a failure',
  'recovery',
  'advice',
  'errors',
  'activity',
  'background',
] as const;

type Detail = (typeof details)[number];

/** Returns the first `essential` items, and as many more as there is room for. */
export type Take = <Item>(detail: Detail, items: readonly Item[], essential?: number) => Item[];

type Layout = (take: Take) => readonly Row[];

export function printFitted(terminal: Terminal, valid: Validity, layout: Layout): void {
  const maxLines = valid === true ? 12 : 20;
  terminal.printRows(clip(addDetails(layout, maxLines), maxLines));
}

const width = (): number => Math.max(defaultWidth, terminalWidth());

const heightOf = ({ label, text, isVerbatim, isUncut }: Row): number =>
  isVerbatim || isUncut ? 1 : wrapBeside(label, text, width()).length;

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

function addDetails(layout: Layout, maxLines: number): readonly Row[] {
  const counts = new Map<Detail, number>();
  const available = new Map<Detail, number>();
  const take: Take = (detail, items, essential = 0) => {
    available.set(detail, Math.max(available.get(detail) ?? 0, items.length - essential));
    return items.slice(0, essential + (counts.get(detail) ?? 0));
  };

  layout(take);
  for (const detail of details) {
    // Count down, because a whole list needs no note about its rest, and so may be the shorter.
    let count = Math.min(available.get(detail) ?? 0, maxLines);
    counts.set(detail, count);
    while (count > 0 && sum(layout(take).map(heightOf)) > maxLines) {
      counts.set(detail, --count);
    }
  }
  return layout(take);
}

function clip(rows: readonly Row[], maxLines: number): Row[] {
  const heights = rows.map(heightOf);
  while (sum(heights) > Math.max(maxLines, rows.length)) {
    heights[heights.lastIndexOf(Math.max(...heights))]!--;
  }
  return rows.map((row, index) => {
    if (heights[index] === heightOf(row)) {
      return row;
    }
    const shorten = (length: number): Row => ({ ...row, text: shortenError(row.text, length) });
    const tooLong = binarySearch(0, row.text.length, (length) => heightOf(shorten(length)) > heights[index]!);
    return shorten(tooLong - 1);
  });
}
