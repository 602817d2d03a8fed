import { CsvError, parse } from 'csv-parse/sync';
import { HistoryBuilder, type ParsedHistory, type ReadOptions } from '../history-builder.ts';
import { parseJson } from './json.ts';

/**
 * Parses a table whose header row contains the field names. The separator may be a comma, a
 * semicolon or a tab.
 */
export class CsvParser {
  readonly history: HistoryBuilder;
  readonly #chunks: Buffer[] = [];

  constructor(file: string, options: ReadOptions = {}) {
    this.history = new HistoryBuilder(file, { ...options, remedy });
  }

  /** Buffers a chunk until `end`, because csv-parse's synchronous API needs the whole input. */
  push(text: string): void {
    this.#chunks.push(Buffer.from(text));
  }

  /** Parses the table and returns its operations. Call this after the last chunk. */
  end(): ParsedHistory {
    try {
      parse<Record<string, string>>(Buffer.concat(this.#chunks), {
        // The first separator in the file is the header's.
        delimiter: /[,;\t]/.exec(String(this.#chunks[0]))?.[0] ?? ',',
        record_delimiter: ['\r\n', '\n'],
        // Name any unnamed column, such as the index that pandas writes, so that the user can refer
        // to it in `--rename`, the flag that renames or drops fields.
        columns: (header: string[]) => header.map((name, index) => name.trim() || `column${index + 1}`),
        skip_empty_lines: true,
        // Tables with tabs often have JSON in cells that are not quoted.
        relax_quotes: true,
        // Tolerate lines that have only spaces. `on_record` rejects any other line with too few
        // cells.
        relax_column_count_less: true,
        skip_records_with_empty_values: true,
        on_record: (row, { lines, error }) => {
          if (error !== undefined && error['lines'] === lines) {
            throw error;
          }
          const fields = Object.entries(row).map(([name, cell]) => [name, parseCell(cell)]);
          this.history.add(Object.fromEntries(fields), { line: lines });
          return null;
        },
      });
    } catch (thrown) {
      if (thrown instanceof CsvError) {
        throw this.history.parseError(thrown.message, { line: Number(thrown['lines']) });
      }
      throw thrown;
    }
    return this.history.end(null);
  }
}

const nullCell = /^(?:|null|nil|none|\\N)$/i;
const canonicalNumber = /^-?(?:0|[1-9]\d*)(?:\.\d*[1-9])?$/;
const jsonCollectionStart = /^[[{]/;

/**
 * Converts a cell to a value. An empty cell becomes null. JSON arrays and objects are parsed.
 * Numbers are parsed only in their canonical form: `7` and `1.5` become numbers, but `007` and
 * `1.50` remain strings.
 */
function parseCell(cell: string): unknown {
  const text = cell.trim();
  if (nullCell.test(text)) {
    return null;
  }
  if (/^(?:true|false)$/i.test(text)) {
    return text.toLowerCase() === 'true';
  }
  if (!canonicalNumber.test(text) && !jsonCollectionStart.test(text)) {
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
