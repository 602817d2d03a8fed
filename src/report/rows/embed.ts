// Fits a long list, of operations or log lines, into a page. If not all rows fit, they are ranked
// by their distance from something of interest, and the best are kept. That leaves a window around
// each anomaly and fault. A note marks every gap, so that it is not mistaken for silence.

import { binarySearch } from '../../base/binary-search.ts';
import { plural, truncateText } from '../../base/format.ts';
import { IntervalIndex } from '../../base/interval-index.ts';
import type { Results } from '../../checker/verdict.ts';
import { pack } from '../pack.ts';
import { faultId, listedFaults } from '../timeline/timeline.ts';
import { type PackedPanel, type SourceRow, toColumns } from './columns.ts';
import type { PanelData, Row } from './row.ts';

/**
 * All rows of a panel (a list in the report, such as the history) in time order. They are only
 * formatted if they are embedded, since there may be millions.
 */
export interface RowSource {
  /** What a row is called in the notes, such as `operation`. */
  readonly noun: string;
  /** In seconds. Null for a row without a time. */
  readonly times: readonly (number | null)[];
  readonly rowAt: (position: number) => SourceRow;
  /**
   * The positions of the rows that prove an anomaly. They are always embedded, and get the widest
   * windows.
   */
  readonly cited: readonly number[];
  /**
   * The positions of other rows that relate to a reported problem. They get narrower windows, like
   * faults and both ends of the run.
   */
  readonly notable: readonly number[];
  /** The positions of the rows that are embedded even beyond `maxRows`, but get no window. */
  readonly required?: readonly number[];
  readonly results: Results;
  readonly maxRows: number;
  /** A further limit on the size in the page. */
  readonly maxBytes?: number;
}

/**
 * Rows with a lower rank are kept first. A row's rank is the smaller of its distance from a cited
 * row, and `base + perRow * distance` from a notable row. So a row that is 5 rows from a notable
 * row ranks the same as one that is 40 rows from a cited row.
 */
const notableRank = { base: 20, perRow: 4 };

/** Returns a `PackedPanel` as gzipped JSON in base64, and the number of rows in it. */
export function embedRows(source: RowSource): { readonly packed: string; readonly count: number } {
  const { noun, times, cited, required = [], maxRows, maxBytes = Number.POSITIVE_INFINITY } = source;
  const notes = faultRows(source.results);
  const essential = new Set([...cited, ...required]);
  let ranked: readonly number[] | undefined;

  // The compressed size cannot be predicted, so drop rows in proportion to the excess until it
  // fits.
  let count = Math.min(times.length, Math.max(essential.size, maxRows));
  for (;;) {
    if (count < times.length) {
      ranked ??= [...essential, ...byImportance(source, notes).filter((position) => !essential.has(position))];
    }
    const kept = ranked && new Set(ranked.slice(0, count));
    const rows = withNotes(source, (position) => kept?.has(position) ?? true, notes);
    const packed = pack<PackedPanel>({ noun, columns: toColumns(rows), faults: faultsDuring(rows, source.results) });
    if (packed.length <= maxBytes || count === essential.size) {
      return { packed, count };
    }
    // Aim a little low, to need fewer attempts.
    count = Math.max(essential.size, Math.floor((count * 0.95 * maxBytes) / packed.length));
  }
}

/**
 * Returns the position of the first row at or after `time`, or of the last row if there is none.
 */
export function positionAt(times: RowSource['times'], time: number): number {
  return binarySearch(0, Math.max(0, times.length - 1), (position) => (times[position] ?? time) >= time);
}

/**
 * Returns a function that measures how far a value is from the nearest target: infinitely far if
 * there is none.
 */
export function distanceFrom(targets: readonly number[]): (value: number) => number {
  const sorted = targets.toSorted((a, b) => a - b);
  return (value) => {
    const next = positionAt(sorted, value);
    const before = sorted[Math.max(0, next - 1)] ?? Number.POSITIVE_INFINITY;
    const after = sorted[next] ?? before;
    return Math.min(Math.abs(value - before), Math.abs(value - after));
  };
}

function faultsDuring(rows: readonly SourceRow[], { faults }: Results): PanelData['faults'] {
  const timed = rows.filter(({ time, note }) => time !== null && note !== 'gap');
  const byTime = new IntervalIndex(timed, ({ time, end }) => [time!, end ?? time!]);
  return faults
    .map(({ startTime, endTime }, index) => {
      return { id: faultId(index), from: startTime / 1e9, to: endTime === undefined ? null : endTime / 1e9 };
    })
    .filter(({ from, to }) => byTime.has(from, to ?? Infinity));
}

/** The note for the start or the end of a fault. */
type FaultRow = Row & { readonly time: number };

function faultRows(results: Results): FaultRow[] {
  const rows = listedFaults(results).flatMap((index) => {
    const { nemesis, description, startTime, endTime } = results.faults[index]!;
    const id = faultId(index);
    const row = (ns: number, event: string) => {
      const text = truncateText(`${id} ${event}: ${nemesis} ${description}`, 200);
      return { items: [id], time: ns / 1e9, cells: { text }, note: 'fault' as const };
    };
    return endTime === undefined ? [row(startTime, 'begins')] : [row(startTime, 'begins'), row(endTime, 'ends')];
  });
  return rows.sort((a, b) => a.time - b.time);
}

/** Sorts all positions by their distance, in rows, from the nearest cited or notable one. */
function byImportance({ times, cited, notable }: RowSource, notes: readonly FaultRow[]): number[] {
  const others = [0, times.length - 1, ...notable, ...notes.map(({ time }) => positionAt(times, time))];
  const fromCited = distanceFrom(cited);
  const fromOthers = distanceFrom(others);
  const ranks = Float64Array.from(times.keys(), (at) =>
    Math.min(fromCited(at), notableRank.base + notableRank.perRow * fromOthers(at)),
  );
  return [...times.keys()].sort((a, b) => ranks[a]! - ranks[b]!);
}

/**
 * Returns the kept rows, with the faults in between, and one row for each stretch that is left out.
 */
function withNotes(
  { noun, times, rowAt }: RowSource,
  isKept: (position: number) => boolean,
  notes: readonly FaultRow[],
): SourceRow[] {
  const rows: SourceRow[] = [];
  let nextNote = 0;
  for (let position = 0; position < times.length; position++) {
    // Add the notes that precede this row. All of them precede a row without a time.
    const time = times[position] ?? null;
    while (nextNote < notes.length && (time === null || notes[nextNote]!.time <= time)) {
      rows.push(notes[nextNote]!);
      nextNote++;
    }
    if (isKept(position)) {
      rows.push(rowAt(position));
      continue;
    }

    // Skip to the end of the gap.
    const first = position;
    while (position + 1 < times.length && !isKept(position + 1)) {
      position++;
    }
    const end = times[position] ?? undefined;
    const until = end === undefined ? '' : `, up to ${end.toFixed(3)} s`;
    const text = `Not in this page: ${plural(position - first + 1, noun)}${until}`;
    rows.push({ items: [`${noun}-gap${first}`], time, end, cells: { text }, note: 'gap' });
  }
  return [...rows, ...notes.slice(nextNote)];
}
