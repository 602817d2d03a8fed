import type { UsageError } from '../../base/errors.ts';
import { HistoryBuilder, type ParsedHistory, type ReadOptions } from '../history-builder.ts';
import { NestingDepthError, parseJson } from './json.ts';

/**
 * Parses one JSON object per line, as in `history.jsonl`. Blank lines are skipped. An incomplete
 * last line is dropped with a warning. The parsed objects go to `history`, which validates them and
 * turns them into operations.
 */
export class JsonlParser {
  readonly #file: string;
  readonly history: HistoryBuilder;
  #line = 0;
  /**
   * The parse error for a line that may be truncated. It is thrown if another line follows, because
   * only the last line may be truncated.
   */
  #truncationError: UsageError | null = null;

  constructor(file: string, options: ReadOptions = {}) {
    this.#file = file;
    this.history = new HistoryBuilder(file, { ...options, remedy });
  }

  /** Parses the next line, which must not include its line break. */
  line(text: string): void {
    this.#line++;
    if (text.trim() === '') {
      return;
    }
    if (this.#truncationError !== null) {
      throw this.#truncationError;
    }
    const parsed = this.#parse(text);
    if (parsed !== undefined) {
      this.history.add(parsed, { line: this.#line });
    }
  }

  /**
   * Finishes parsing and returns any operations that the caller has not yet taken from `history`.
   * Call this after the last line.
   */
  end(): ParsedHistory {
    const { operations, warnings } = this.history.end(null);
    if (this.#truncationError === null) {
      return { operations, warnings };
    }
    const warning = `${this.#file}, line ${this.#line}: ignored the truncated last line`;
    return { operations, warnings: [...warnings, warning] };
  }

  /** Parses a line. Returns undefined if it could be a truncated last line. */
  #parse(text: string): unknown {
    try {
      return parseJson(text);
    } catch (thrown) {
      const line = this.#line;
      if (thrown instanceof NestingDepthError) {
        throw this.history.parseError(thrown.message, { line, column: thrown.column });
      }

      const { message } = thrown as SyntaxError;
      const position = / at position (\d+)/.exec(message)?.[1];
      const location = position === undefined ? { line } : { line, column: Number(position) + 1 };
      if (/^\s*\{\s*'/.test(text)) {
        throw this.history.parseError('expected JSON, found a Python dict', location, pythonRemedy);
      }

      const error = this.history.parseError(`not JSON: ${message}`, location);
      // After a crash, the last line may be truncated or filled with NUL bytes. Anything else is an
      // error.
      if (!/^\s*(?:\{\s*(?:"|$)|\0)/.test(text)) {
        throw error;
      }
      this.#truncationError = error;
      return undefined;
    }
  }
}

const pythonRemedy = 'Serialize each operation with json.dumps(operation).';

const remedy =
  'Each line is one JSON object, such as {"process":"client-1","f":"put","key":"x","value":3,"start":1.25,"end":1.5}. ' +
  'See docs/reference/history-format.md; --format selects another format.';
