// A page embeds the rows of a panel column by column, with numbers as differences. That compresses
// several times better than a list of rows, and parses faster.

import type { PanelData, Row } from './row.ts';

export type PackedPanel = Omit<PanelData, 'rows'> & { readonly columns: Columns };
export type UnpackedPanel = Omit<PanelData, 'rows'> & { readonly rows: readonly RowView[] };

type Cell = Row['cells'][string];

interface Columns {
  /** In microseconds since the previous row that has a time. */
  readonly times: readonly (number | null)[];
  /** In microseconds since the row's own time. */
  readonly ends: readonly (number | null)[];
  /** Each history index as its difference from the first of the previous operation. */
  readonly indices: readonly (readonly number[] | 0)[];
  readonly items: readonly (readonly string[] | 0)[];
  readonly notes: readonly (Row['note'] | 0)[];
  /** Zero stands for a cell that a row lacks, or that is empty. */
  readonly cells: Readonly<Record<string, readonly (Cell | 0)[]>>;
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
    cells: Object.fromEntries(
      [...names].map((name) => [name, rows.map(({ cells }) => (cells[name]?.length ? cells[name] : 0))]),
    ),
  };
}

export function fromColumns(columns: Columns): RowView[] {
  let [timeUs, lastIndex] = [0, 0];
  return columns.times.map((sinceUs, position) => {
    timeUs += sinceUs ?? 0;
    const row = new RowView(columns, position, timeUs, lastIndex);
    lastIndex += (columns.indices[position] || undefined)?.[0] ?? 0;
    return row;
  });
}

/**
 * A row that reads its values from the columns when asked. A page shows few of its rows, and would
 * take seconds to build them all.
 */
export class RowView implements Row {
  readonly #columns: Columns;
  readonly #position: number;
  readonly #timeUs: number;
  readonly #lastIndex: number;

  constructor(columns: Columns, position: number, timeUs: number, lastIndex: number) {
    this.#columns = columns;
    this.#position = position;
    this.#timeUs = timeUs;
    this.#lastIndex = lastIndex;
  }

  get time(): number | null {
    return this.#columns.times[this.#position] === null ? null : this.#timeUs / 1e6;
  }

  get end(): number | undefined {
    const lengthUs = this.#columns.ends[this.#position] ?? null;
    return lengthUs === null ? undefined : (this.#timeUs + lengthUs) / 1e6;
  }

  get note(): Row['note'] {
    return this.#columns.notes[this.#position] || undefined;
  }

  get items(): readonly string[] {
    return this.#columns.items[this.#position] || this.#indices().map((index) => `op${index}`);
  }

  get cells(): Row['cells'] {
    const cells: Record<string, Cell> = { number: this.cell('number') };
    for (const name in this.#columns.cells) {
      cells[name] = this.cell(name);
    }
    return cells;
  }

  /** Returns the empty string for a cell that the row lacks. */
  cell(name: string): Cell {
    const indices = name === 'number' ? this.#indices() : [];
    return indices.length > 0 ? `#${indices.join(', #')}` : this.#columns.cells[name]?.[this.#position] || '';
  }

  #indices(): number[] {
    return (this.#columns.indices[this.#position] || []).map((difference) => this.#lastIndex + difference);
  }
}
