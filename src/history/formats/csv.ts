import { CsvError, parse } from 'csv-parse/sync';
import { HistoryBuilder, type ParsedHistory, type ReadOptions } from '../history-builder.ts';
import { compareTimes } from '../times.ts';
import { addRows, type Row } from './csv-cells.ts';
import { findHeader } from './format.ts';

/**
 * Parses a table whose header row contains the field names. The separator may be a comma, a
 * semicolon or a tab.
 */
export class CsvParser {
  readonly history: HistoryBuilder;
  readonly #chunks: Buffer[] = [];
  readonly #options: ReadOptions;
  readonly #rows: Row[] = [];
  #header: readonly string[] | null = null;
  /** The number of cells in each row. It exceeds the header's if all rows end with a separator. */
  #width: number | null = null;

  constructor(file: string, options: ReadOptions = {}) {
    this.history = new HistoryBuilder(file, { ...options, remedy });
    this.#options = options;
  }

  /** Buffers a chunk until `end`, because csv-parse's synchronous API needs the whole input. */
  push(text: string): void {
    this.#chunks.push(Buffer.from(text));
  }

  /** Parses the table and returns its operations. Call this after the last chunk. */
  end(): ParsedHistory {
    const head = String(this.#chunks[0] ?? '');
    const header = findHeader(head) ?? { line: 1, delimiter: /[,;\t]/.exec(head)?.[0] ?? ',' };
    const { delimiter } = header;
    const title = head.split(/(?<=\n|\r(?!\n))/, header.line - 1).join('');
    const table = Buffer.concat(this.#chunks).subarray(Buffer.byteLength(title));
    /** The offset of the text after the last line break. */
    const tail = Math.max(table.lastIndexOf('\n'), table.lastIndexOf('\r')) + 1;
    // Where the next row begins.
    let line = header.line;
    let offset = 0;
    try {
      parse(table, {
        delimiter,
        record_delimiter: ['\r\n', '\n', '\r'],
        trim: true,
        // Tables with tabs often have JSON in cells that are not quoted.
        relax_quotes: true,
        // `#addRow` counts the cells, because empty rows may have any number.
        relax_column_count: true,
        on_record: (cells: string[], { bytes }) => {
          const hasBreak = cells.some((cell) => cell.includes('\n') || cell.includes('\r'));
          const [, ...laterLines] = hasBreak ? cells.join(delimiter).split(/\r\n?|\n/) : [];
          // Two stray quotes turn the rows between them into one cell.
          if (laterLines.some((text) => text.split(delimiter).length >= (this.#header ?? cells).length)) {
            throw this.history.parseError('a quote in this row is closed only in a later row', { line });
          }
          if (bytes > tail && this.#mayBeUnfinished(cells, table.at(-1) === quote)) {
            this.history.cutAt = { line };
          } else if (cells.some((cell) => cell !== '')) {
            this.#addRow(cells, line);
          }
          line += 1 + laterLines.length;
          offset = bytes;
          return null;
        },
      });
    } catch (thrown) {
      if (!(thrown instanceof CsvError)) {
        throw thrown;
      }
      if (thrown.code !== 'CSV_QUOTE_NOT_CLOSED' || offset < tail) {
        throw this.history.parseError(`${thrown.message.split(':')[0]}: a quote in this row is misplaced`, { line });
      }
      this.history.cutAt = { line };
    }
    addRows(this.history, this.#rows, this.#options);
    return this.history.end();
  }

  /**
   * Whether a last row without a line break could be the beginning of a longer one. Spreadsheets
   * write such rows, so one with all its cells is taken as whole if it ends with a quote, a type or
   * a time whose further digits could not change the order. A shortened type is refused.
   */
  #mayBeUnfinished(cells: readonly string[], endsWithQuote: boolean): boolean {
    if (this.#header === null || cells.every((cell) => cell === '')) {
      return false;
    }
    const name = this.#header[cells.length - 1] ?? '';
    const isCertain = cells.at(-1) !== '' && this.#isCertain(name, cells.at(-1)!);
    const isWhole = cells.length >= this.#header.length && (endsWithQuote || isCertain || name === '');
    return !isWhole || this.history.cutAt !== null;
  }

  /** More digits make a time later, which changes nothing if it already follows the other calls. */
  #isCertain(name: string, cell: string): boolean {
    const fieldOf = (column: string): string => this.#options.renaming?.get(column) ?? column;
    const field = fieldOf(name);
    if (!/^(?:time|start|end)$/.test(field)) {
      return field === 'type';
    }
    const opposite = this.#header!.find((column) => fieldOf(column) === { start: 'end', end: 'start' }[field]) ?? name;
    // Calls that only touch are concurrent, so a start must be strictly later.
    const mayPass = (other: unknown): boolean =>
      field === 'start' ? compareTimes(cell, other) <= 0 : compareTimes(cell, other) < 0;
    return /\d(?:Z|[+-]\d\d:\d\d)$/i.test(cell) || !this.#rows.some(({ cells }) => mayPass(cells[opposite]));
  }

  #addRow(cells: readonly string[], line: number): void {
    const header = this.#header;
    if (header === null) {
      const repeated = cells.find((name, index) => name !== '' && cells.indexOf(name) < index);
      if (repeated !== undefined) {
        throw this.history.parseError(`the header row has two columns named ${repeated}`, { line });
      }
      this.#header = cells;
      return;
    }

    this.#width ??= Math.max(cells.length, header.findLastIndex((name) => name !== '') + 1);
    if (cells.length !== this.#width || cells.slice(header.length).some((cell) => cell !== '')) {
      const expected = cells.length === this.#width ? header.length : this.#width;
      throw this.history.parseError(`expected ${expected} columns, found ${cells.length}`, { line });
    }
    // Name any unnamed column that is filled, such as the index that pandas writes, so that the
    // user can refer to it in `--rename`, the flag that renames or drops fields.
    const fields = cells
      .map((cell, index) => [header[index] || (cell && `column${index + 1}`), cell] as const)
      .filter(([name]) => name !== '');
    this.#rows.push({ line, cells: Object.fromEntries(fields) });
  }
}

const quote = 0x22;

const remedy =
  'A CSV header row names the fields, such as process,f,key,value,result,start,end, and each row after it is a call; ' +
  'a title above it may have at most two cells. Fix it, or select another format with --format.';
