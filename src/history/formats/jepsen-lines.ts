import { HistoryBuilder, type ParsedHistory, type ReadOptions } from '../history-builder.ts';
import { type FileLocation, LocatedError } from '../located-error.ts';
import { parseEdn } from './edn.ts';
import type { EdnValue } from './edn-values.ts';
import { LineParser } from './line-parser.ts';

/** Ends the logger's prefix of an operation. */
const logPrefix = /\bjepsen\.util(?: -|:) /;
/** Captures the process, type, f, value and, after a tab, the error. */
const operationLine = /^(\d+|\S+(?=\s+:(?:invoke|ok|fail|info)\s))\s+:(\S+)\s+:(\S+)\s+([^\t]+)(?:\t(.*))?$/s;
/** A process, a type and an f anywhere in a text. */
const embeddedOperation = /(?:\d|:nemesis)\s+:(?:invoke|ok|fail|info)\s+:/;
/** A type and an f, as in `:ok :read`, except in a printed map. */
const typeAndName = /(?<!:type :)\b(?:invoke|ok|fail|info)\s+:\w|:(?:invoke|ok|fail|info):/;
/** What else may be left of a damaged operation: a process and a tab or type, or a whole record. */
const operationStart = /^(?:(?:\d+|:nemesis)(?:\t|\s*:?(?:invoke|ok|fail|info)\b|\s+:)|\{.*\b(?:type|f)"?[ :])/;

/**
 * Parses Jepsen's `history.txt`. Each line contains a tab-separated process, type, f, value and
 * optional error. Also parses Jepsen's log, where the same lines have a prefix such as
 * `INFO [jepsen worker 0] jepsen.util: `. Other lines are skipped with a warning, unless they look
 * like operations. In Porcupine's test logs, a completion may have an error such as `:timed-out` in
 * place of a value.
 */
export class JepsenLinesParser extends LineParser {
  readonly #file: string;
  #hasOperations = false;
  #skippedLines = 0;

  constructor(file: string, options: ReadOptions = {}) {
    super(new HistoryBuilder(file, { ...options, remedy }));
    this.#file = file;
  }

  override end(): ParsedHistory {
    const history = super.end();
    if (!this.#hasOperations) {
      throw this.history.parseError('the file contains no operations', { line: 1 });
    }
    const warning = `${this.#file}: skipped ${this.#skippedLines} lines that are not operations`;
    return this.#skippedLines === 0 ? history : { ...history, warnings: [...history.warnings, warning] };
  }

  protected parse(text: string, location: FileLocation): void {
    const prefix = logPrefix.exec(text);
    const content = text.slice(prefix === null ? 0 : prefix.index + prefix[0].length).trim();
    const parts = operationLine.exec(content);
    if (parts === null) {
      if (prefix !== null || typeAndName.test(content) || operationStart.test(content)) {
        throw this.history.parseError('expected process, :type, :f and value, with tabs between them', location);
      }
      this.#skippedLines++;
      return;
    }

    const [process, type, f, value, error] = parts.slice(1).map((part) => part?.trim()) as Columns;
    const isError = error === undefined && (type === 'fail' || type === 'info') && value.startsWith(':');
    // A nemesis operation's value is free text, as errors are. Such text could hide an operation,
    // whose process may have become the end of the value.
    const isText = isError || process === ':nemesis';
    if (embeddedOperation.test(`${text.slice(0, prefix?.index ?? 0)} ${isText ? value : value.slice(-1)} ${error}`)) {
      throw this.history.parseError('two operations on one line', location);
    }
    const asText = process === ':nemesis' ? { value } : { error: value.slice(1) };
    const outcome = isText
      ? asText
      : { value: this.#parseValue(value, location), error: error && parseOperationError(error) };
    this.#hasOperations = true;
    this.history.add({ process: this.#parseValue(process, location), type, f, ...outcome }, location);
  }

  /** `1` could be the beginning of `12`. Only a whole `nil`, string or collection is certain. */
  protected mayBeUnfinished(text: string): boolean {
    const last = /\s:\S+\s+:\S+\s+(nil|[[({"#][^\t]*)$/.exec(text)?.[1];
    return last === undefined || parseOperationError(last) === last;
  }

  #parseValue(text: string, location: FileLocation): EdnValue {
    try {
      return parseEdn(text);
    } catch (thrown) {
      if (!(thrown instanceof LocatedError)) {
        throw thrown;
      }
      throw this.history.parseError(`expected a value, found ${text.slice(0, 60)}: ${thrown.message}`, location);
    }
  }
}

type Columns = [process: string, type: string, f: string, value: string, error?: string];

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
