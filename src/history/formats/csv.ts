import { HistoryBuilder, type ParsedHistory, type ReadOptions } from '../history-builder.ts';
import { parseJson } from './json.ts';

/**
 * Parses a table whose header row contains the field names. The separator may be a comma, a
 * semicolon or a tab.
 */
export class CsvParser {
  readonly history: HistoryBuilder;
  #header: readonly string[] | null = null;
  #separator = ',';
  #line = 0;
  /** The current row. A quoted cell may contain line breaks. */
  #row = '';

  constructor(file: string, options: ReadOptions = {}) {
    this.history = new HistoryBuilder(file, { ...options, remedy });
  }

  /** Parses the next line, which must not include its line break. */
  line(text: string): void {
    this.#line++;
    this.#row += text.replace(/\r$/, '');
    if (this.#row.trim() === '') {
      return;
    }
    if ((this.#row.match(/"/g)?.length ?? 0) % 2 === 1) {
      this.#row += '\n';
      return;
    }
    const location = { line: this.#line };
    if (this.#header === null) {
      this.#separator = /^[^,;\t]*([,;\t])/.exec(this.#row)?.[1] ?? ',';
    }
    const cells = splitRow(this.#row, this.#separator);
    this.#row = '';
    if (this.#header === null) {
      this.#header = cells.map((name) => name.replace(/^\ufeff/, '').trim());
      return;
    }
    if (cells.length !== this.#header.length) {
      throw this.history.parseError(`expected ${this.#header.length} cells, found ${cells.length}`, location);
    }
    this.history.add(
      Object.fromEntries(this.#header.map((name, index) => [name, parseCell(cells[index] ?? '')])),
      location,
    );
  }

  /**
   * Finishes parsing and returns any operations not yet drained from `history`. Call this after the
   * last line.
   */
  end(): ParsedHistory {
    if (this.#row !== '') {
      throw this.history.parseError('unterminated quoted cell at end of file', { line: this.#line });
    }
    return this.history.end(null);
  }
}

function splitRow(row: string, separator: string): string[] {
  const cells = row.matchAll(new RegExp(`(?:"((?:[^"]|"")*)"|([^${separator}]*))(?:${separator}|$)`, 'gy'));
  const texts = Array.from(cells, ([, quoted, plain = '']) => quoted?.replaceAll('""', '"') ?? plain);
  // The pattern also matches an empty string after the last cell. That match is a cell only if the
  // row ends with a separator.
  return row.endsWith(separator) ? texts : texts.slice(0, -1);
}

/**
 * Converts a cell to a value. An empty cell becomes null. JSON arrays and objects are parsed.
 * Numbers are parsed only in their canonical form: `7` and `1.5` become numbers, but `007` and
 * `1.50` remain strings.
 */
function parseCell(cell: string): unknown {
  const text = cell.trim();
  if (/^(?:|null|nil|none|\\N)$/i.test(text)) {
    return null;
  }
  if (/^(?:true|false)$/i.test(text)) {
    return text.toLowerCase() === 'true';
  }
  if (!/^(?:-?(?:0|[1-9]\d*)(?:\.\d*[1-9])?|[[{].*)$/s.test(text)) {
    return cell;
  }
  try {
    return parseJson(text);
  } catch {
    return cell;
  }
}

const remedy =
  'The first row names the fields, such as process,f,key,value,result,start,end, and each row after it is a call; ' +
  'fix it, or select another format with --format.';
