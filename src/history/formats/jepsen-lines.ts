import { HistoryBuilder, type ParsedHistory, type ReadOptions } from '../history-builder.ts';
import { parseEdn } from './edn.ts';
import { EdnError, type EdnValue } from './edn-values.ts';

/** Captures the logger's prefix and the message. */
const logLine = /^(.*?\bjepsen\.util(?: -|:) )(.*)$/;
/** Captures the process, type, f, value and, after a tab, the error. */
const operationLine = /^(\S+)\s+:(\S+)\s+:(\S+)\s+([^\t]*[^\t\s])(?:\s*\t\s*(.*?))?\s*$/;

/**
 * Parses Jepsen's `history.txt`. Each line contains a tab-separated process, type, f, value and
 * optional error. Also parses Jepsen's log, where the same lines have a prefix such as
 * `INFO [jepsen worker 0] jepsen.util: `. Other lines are skipped with a warning. In Porcupine's
 * test logs, a completion may have an error such as `:timed-out` in place of a value.
 */
export class JepsenLinesParser {
  readonly #file: string;
  readonly history: HistoryBuilder;
  #count = 0;
  #line = 0;
  #skippedLines = 0;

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

    const logMessage = logLine.exec(text)?.[2];
    const content = logMessage ?? text;
    const parts = operationLine.exec(content);
    if (parts === null) {
      const looksLikeOperation = logMessage !== undefined || /^(?:\d+|:nemesis)\t/.test(content);
      if (looksLikeOperation) {
        throw this.history.parseError('expected process, :type, :f and value, with tabs between them', {
          line: this.#line,
        });
      }
      this.#skippedLines++;
      return;
    }

    const [, process = '', type = '', f = '', value = '', error] = parts;
    this.#count++;
    this.history.add(
      { process: this.#parseValue(process), type, f, ...this.#parseOutcome(process, type, value, error) },
      { line: this.#line },
    );
  }

  /**
   * Finishes parsing and returns any operations not yet drained from `history`. Call this after the
   * last line.
   */
  end(): ParsedHistory {
    if (this.#count === 0) {
      throw this.history.parseError('the file contains no operations', { line: this.#line });
    }
    const { operations, warnings } = this.history.end(null);
    if (this.#skippedLines === 0) {
      return { operations, warnings };
    }
    const warning = `${this.#file}: skipped ${this.#skippedLines} lines that are not operations`;
    return { operations, warnings: [...warnings, warning] };
  }

  #parseOutcome(process: string, type: string, value: string, error: string | undefined): Record<string, unknown> {
    // A nemesis operation's value is free text, so do not parse it.
    if (process === ':nemesis') {
      return { value };
    }
    const isError = error === undefined && (type === 'fail' || type === 'info') && value.startsWith(':');
    if (isError) {
      return { error: value.slice(1) };
    }
    return { value: this.#parseValue(value), error: error && parseOperationError(error) };
  }

  #parseValue(text: string): EdnValue {
    try {
      return parseEdn(text);
    } catch (thrown) {
      if (!(thrown instanceof EdnError)) {
        throw thrown;
      }
      const message = `expected a value, found ${text.slice(0, 60)}: ${thrown.message}`;
      throw this.history.parseError(message, { line: this.#line });
    }
  }
}

/**
 * Parses a completion's error. Jepsen prints error strings without quotes, so anything that is not
 * valid EDN is returned unchanged.
 */
function parseOperationError(text: string): EdnValue {
  try {
    return parseEdn(text);
  } catch {
    return text;
  }
}

const remedy =
  'Each line must be like "0\t:invoke\t:read\tnil", perhaps after "INFO  jepsen.util - "; fix it, or select another format with --format.';
