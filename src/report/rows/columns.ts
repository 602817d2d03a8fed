// A page embeds the rows of a panel column by column, with numbers as differences. That compresses
// several times better than a list of rows, and parses faster.

import type { PanelData, Row } from './row.ts';

export type PackedPanel = Omit<PanelData, 'rows'> & { readonly columns: Columns };

interface Columns {
  /** In microseconds since the previous row that has a time. */
  readonly times: readonly (number | null)[];
  /** In microseconds since the row's own time. */
  readonly ends: readonly (number | null)[];
  /** Each history index as its difference from the first of the previous operation. */
  readonly indices: readonly (readonly number[] | 0)[];
  readonly items: readonly (readonly string[] | 0)[];
  readonly notes: readonly (Row['note'] | 0)[];
  /** Zero stands for a cell that a row lacks. */
  readonly cells: Readonly<Record<string, readonly (Row['cells'][string] | 0)[]>>;
}

/** An operation has `indices`, from which its `items` and its cell `number` follow. */
export type SourceRow = Omit<Row, 'items'> & { readonly items?: Row['items']; readonly indices?: readonly number[] };

/** Rounds down, so that a link to the exact time still finds the row. */
const toUs = (seconds: number): number => Math.floor(seconds * 1e6 + 1e-4);

export function toColumns(rows: readonly SourceRow[]): Columns {
  const names = new Set<string>();
  const times: (number | null)[] = [];
  const indices: (number[] | 0)[] = [];
  let [lastUs, lastIndex] = [0, 0];
  for (const row of rows) {
    for (const name in row.cells) {
      names.add(name);
    }
    times.push(row.time === null ? null : toUs(row.time) - lastUs);
    lastUs += times.at(-1) ?? 0;
    indices.push(row.indices?.map((index) => index - lastIndex) ?? 0);
    lastIndex = row.indices?.[0] ?? lastIndex;
  }
  return {
    times,
    ends: rows.map(({ time, end }) => (time === null || end === undefined ? null : toUs(end) - toUs(time))),
    indices,
    items: rows.map(({ items }) => items ?? 0),
    notes: rows.map(({ note }) => note ?? 0),
    cells: Object.fromEntries([...names].map((name) => [name, rows.map(({ cells }) => cells[name] ?? 0)])),
  };
}

export function fromColumns(columns: Columns): Row[] {
  const cellColumns = Object.entries(columns.cells);
  let [timeUs, lastIndex] = [0, 0];
  return columns.times.map((sinceUs, position): Row => {
    timeUs += sinceUs ?? 0;
    const indices = (columns.indices[position] || []).map((difference) => lastIndex + difference);
    lastIndex = indices[0] ?? lastIndex;
    const cells: Record<string, Row['cells'][string]> = indices.length > 0 ? { number: `#${indices.join(', #')}` } : {};
    for (const [name, values] of cellColumns) {
      const value = values[position] ?? 0;
      if (value !== 0) {
        cells[name] = value;
      }
    }
    const lengthUs = columns.ends[position] ?? null;
    return {
      items: columns.items[position] || indices.map((index) => `op${index}`),
      time: sinceUs === null ? null : timeUs / 1e6,
      end: lengthUs === null ? undefined : (timeUs + lengthUs) / 1e6,
      cells,
      note: columns.notes[position] || undefined,
    };
  });
}
