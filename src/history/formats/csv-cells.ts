// Gives the cells of a table their types, which CSV does not record. A cell is read as the null,
// boolean, number or JSON collection that it spells, and otherwise as text. It is *ambiguous* if
// reading it as text instead would change which values of the table are equal.

import type { HistoryBuilder, ReadOptions } from '../history-builder.ts';
import { parseJson } from './json.ts';
import { quoteValue } from './values.ts';

/** A row's line in the file, and its cells by column name. */
export interface Row {
  readonly line: number;
  readonly cells: Readonly<Record<string, string>>;
}

/** Adds the rows to `history`. Throws a `bad-history` UsageError for an ambiguous cell. */
export function addRows(history: HistoryBuilder, rows: readonly Row[], options: ReadOptions): void {
  const renamed = (name = ''): string => options.renaming?.get(name) ?? name;
  const names = Object.keys(rows[0]?.cells ?? {});
  const [fColumn = '', valueColumn = '', resultColumn = ''] = ['f', 'value', 'result'].map((field) =>
    names.find((name) => renamed(name) === field),
  );
  const stored = rows.filter(({ cells }) => storingName.test(renamed(cells[fColumn])));
  const storedCells = new Set(stored.map(({ cells }) => cells[valueColumn]));
  const keyColumns = names.filter((name) => renamed(name) === 'key');
  const keyDoubts = findAmbiguities(rows, keyColumns, new Set());
  const valueDoubts = findAmbiguities(rows, [valueColumn, resultColumn], storedCells);

  for (const { line, cells } of rows) {
    const fields: Record<string, unknown> = { ...cells };
    for (const name in cells) {
      const cell = cells[name]!;
      const field = renamed(name);
      const doubt =
        field === 'key' ? keyDoubts.get(cell) : (field === 'value' || field === 'result') && valueDoubts.get(cell);
      if (doubt && options.ambiguousCells === undefined) {
        throw history.parseError(`the ${name} ${quoteValue(cell)} ${doubt}`, { line }, ambiguityRemedy);
      }
      fields[name] = doubt && options.ambiguousCells === 'text' ? cell : readCell(cell, field, Boolean(doubt));
    }

    // An empty result may also be an omitted one, which defaults to the value.
    const value = fields[valueColumn] ?? null;
    if (cells[resultColumn] === '' && value !== null) {
      const isCall = names.some((name) => renamed(name) === 'start' && fields[name] !== null);
      const isKeyedRead = Array.isArray(value) && value[1] === null;
      if (!isCall) {
        fields[resultColumn] = undefined;
      } else if (/^(?:get|read|dequeue)$/.test(renamed(cells[fColumn])) && !isKeyedRead) {
        const problem = `the result is empty, so the read may have returned nothing or its value, ${quoteValue(value)}`;
        throw history.parseError(problem, { line }, 'Put what a read returned into result, and leave its value empty.');
      }
    }
    history.add(fields, { line });
  }
}

const ambiguityRemedy =
  'Pass --ambiguous-cells text to compare such cells as they are written, or --ambiguous-cells parsed to read them as numbers, booleans and nulls.';

/** The operations whose value a later read can return. */
const storingName = /^(?:put|set|write|add|append|enqueue|broadcast)$/;
const nullWord = /^(?:null|nil|none|undefined|#?n\/?a|<na>|na[nt]|\(null\))$/i;
const numberCell = /^[+-]?\d+(?:\.\d*)?(?:e[+-]?\d+)?$/i;

/** Says, for each ambiguous cell of columns whose values are compared, what else it could mean. */
function findAmbiguities(rows: readonly Row[], columns: readonly string[], stored: Known) {
  const doubts = new Map<string, string>();
  const cellsByColumn = columns.map((name) => new Set(rows.map(({ cells }) => cells[name] ?? '')));
  /** The strings and numbers inside JSON cells, whose types are certain. */
  const inJson = new Set<unknown>();
  const spellings = new Map<unknown, Set<string>>();
  const scalars: (readonly [cell: string, value: unknown])[] = [];
  for (const cells of cellsByColumn) {
    // A column of floats, as pandas writes for integers with gaps, has `1.0` for every 1.
    const hasIntegers = cells.values().some((cell) => /^-?\d+$/.test(cell));
    for (const cell of cells) {
      const value = parseCell(cell);
      if (typeof value === 'object' && value !== null) {
        collectLeaves(value, inJson);
      } else if (typeof value !== 'string' && cell !== '' && cell !== '\\N') {
        scalars.push([cell, value]);
        spellings.getOrInsertComputed(value, () => new Set()).add(hasIntegers ? cell : cell.replace(/\.0$/, ''));
      }
    }
  }

  for (const [cell, value] of scalars) {
    const doubt = describeDoubt(cell, value, spellings.get(value)!, inJson, stored);
    if (doubt !== null) {
      doubts.set(cell, doubt);
    }
  }
  return doubts;
}

function describeDoubt(cell: string, value: unknown, [first, second]: Known, inJson: Known, stored: Known) {
  if (inJson.has(cell) || (value === null && stored.has(cell))) {
    return `may be text that a call stored, or ${value}`;
  }
  if (value !== null && cell !== String(value) && second !== undefined) {
    return `may or may not equal ${quoteValue(cell === first ? second : first)}`;
  }
  if (value !== null && cell.replace(/\.0$/, '') !== String(value) && inJson.has(value)) {
    return `may or may not equal ${value}`;
  }
  const isRounded = typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return isRounded ? 'may be text, or a number that has been rounded' : null;
}

type Known = ReadonlySet<unknown>;

function collectLeaves(value: unknown, leaves: Set<unknown>): void {
  if (typeof value !== 'object' || value === null) {
    leaves.add(value);
    return;
  }
  for (const part of Object.values(value)) {
    collectLeaves(part, leaves);
  }
}

function readCell(cell: string, field: string, isParsed: boolean): unknown {
  // As text, a time keeps all its digits.
  if (field === 'start' || field === 'end' || field === 'time') {
    return cell === '' || cell === '\\N' || nullWord.test(cell) ? null : cell;
  }
  const value = parseCell(cell);
  const isNullName = value === null && (field === 'key' || field === 'f') && nullWord.test(cell);
  const isPadded = /^0\d/.test(cell) || (field === 'version' && cell.includes('.'));
  return !isParsed && (isNullName || isPadded) ? cell : value;
}

/** The value that a cell spells, or else the cell. */
function parseCell(cell: string): unknown {
  if (numberCell.test(cell)) {
    const whole = cell.length < 16 ? undefined : /^[+-]?\d+(?=\.0*$|$)/.exec(cell)?.[0];
    return whole === undefined || Number.isSafeInteger(Number(whole)) ? Number(cell) : BigInt(whole);
  }
  if (cell === '' || cell === '\\N' || nullWord.test(cell)) {
    return null;
  }
  if (/^(?:true|false)$/i.test(cell)) {
    return cell.toLowerCase() === 'true';
  }
  try {
    return /^[[{]/.test(cell) ? parseJson(cell) : cell;
  } catch {
    return cell;
  }
}
