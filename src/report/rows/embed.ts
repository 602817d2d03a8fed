// Fits a long list, of operations or log lines, into a page of bounded size. The rows are ranked by
// their distance from something of interest, and the best that fit are kept. That leaves a window
// around each anomaly and fault. A note marks every gap, so that it is not mistaken for silence.

import { gzipSync } from 'node:zlib';
import { binarySearch } from '../../base/binary-search.ts';
import { plural, truncateText } from '../../base/format.ts';
import { IntervalIndex } from '../../base/interval-index.ts';
import type { Results } from '../../checker/verdict.ts';
import { faultId, listedFaults } from '../timeline/timeline.ts';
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
  readonly rowAt: (position: number) => Row;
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
  readonly results: Results;
  readonly maxBytes: number;
}

/**
 * These two constants limit the number of rows and their uncompressed size. The compressed size
 * alone would not bound the browser's work, because repetitive rows shrink to almost nothing.
 */
const minBytesPerRow = 30;
const maxCompression = 10;

/**
 * Rows with a lower rank are kept first. A row's rank is the smaller of its distance from a cited
 * row, and `base + perRow * distance` from a notable row. So a row that is 5 rows from a notable
 * row ranks the same as one that is 40 rows from a cited row.
 */
const notableRank = { base: 20, perRow: 4 };

/**
 * Returns a panel's data as gzipped JSON in base64. If not all rows fit, those furthest from an
 * anomaly or a fault are left out.
 */
export function embedRows(source: RowSource): { readonly packed: string; readonly count: number } {
  const { noun, times, maxBytes } = source;
  const notes = faultRows(source.results);
  const order = byImportance(source, notes);

  // The compressed size cannot be predicted, so drop rows in proportion to the excess until it
  // fits.
  const minCount = new Set(source.cited).size;
  let count = Math.min(times.length, Math.max(minCount, Math.floor(maxBytes / minBytesPerRow)));
  for (;;) {
    const rows = withNotes(source, new Set(order.slice(0, count)), notes);
    const json = JSON.stringify({ noun, rows, faults: faultsDuring(rows, source.results) } satisfies PanelData);
    const packed = gzipSync(json).toString('base64');
    const excess = Math.max(packed.length, json.length / maxCompression) / maxBytes;
    if (excess <= 1 || count === minCount) {
      return { packed, count };
    }
    // Aim a little low, to need fewer attempts.
    count = Math.max(minCount, Math.floor((count * 0.95) / excess));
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

function faultsDuring(rows: readonly Row[], { faults }: Results): PanelData['faults'] {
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
function withNotes({ noun, times, rowAt }: RowSource, kept: ReadonlySet<number>, notes: readonly FaultRow[]): Row[] {
  const rows: Row[] = [];
  let nextNote = 0;
  for (let position = 0; position < times.length; position++) {
    // Add the notes that precede this row. All of them precede a row without a time.
    const time = times[position] ?? null;
    while (nextNote < notes.length && (time === null || notes[nextNote]!.time <= time)) {
      rows.push(notes[nextNote]!);
      nextNote++;
    }
    if (kept.has(position)) {
      rows.push(rowAt(position));
      continue;
    }

    // Skip to the end of the gap.
    const first = position;
    while (position + 1 < times.length && !kept.has(position + 1)) {
      position++;
    }
    const end = times[position] ?? undefined;
    const until = end === undefined ? '' : `, up to ${end.toFixed(3)} s`;
    const text = `Not in this page: ${plural(position - first + 1, noun)}${until}`;
    rows.push({ items: [`${noun}-gap${first}`], time, end, cells: { text }, note: 'gap' });
  }
  return [...rows, ...notes.slice(nextNote)];
}
