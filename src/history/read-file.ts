// Reads a history file: bytes (source.ts) are decoded, passed to the parser of the file's format
// (formats/), and made into operations (history-builder.ts).

import { UsageError } from '../base/errors.ts';
import { CsvParser } from './formats/csv.ts';
import { decodeChunks } from './formats/decoding.ts';
import { EdnHistoryParser, JsonHistoryParser } from './formats/edn-history.ts';
import { detectFormat, type HistoryFormat, isEdn } from './formats/format.ts';
import { JepsenLinesParser } from './formats/jepsen-lines.ts';
import { JsonlParser } from './formats/jsonl.ts';
import { type Cut, OutOfOrderError, type ParsedHistory, type ReadOptions } from './history-builder.ts';
import { type Operation, RejectedOperationError } from './operation.ts';
import { FileSource } from './source.ts';

/** A history that is read lazily from its file. The operations can be iterated only once. */
export interface HistoryStream {
  readonly format: HistoryFormat;
  readonly operations: Iterable<Operation>;
  /** Returns the one-based line number of an already consumed operation, given its index. */
  readonly lineOf: (index: number) => number;
  /** Returns the file's `cut`, once all operations have been consumed. */
  readonly cut: () => Cut | undefined;
}

/** A history and its file format. Whoever gives a verdict on it must allow for its `cut`. */
export interface HistoryFile extends ParsedHistory {
  readonly format: HistoryFormat;
}

/** Reads a complete history, following the same rules as `streamHistory`. */
export function readHistory(path: string, format: HistoryFormat | 'auto' = 'auto', options?: ReadOptions): HistoryFile {
  using source = new FileSource(path);
  const pass = new FilePass(source, format, options);
  return { format: pass.format, ...pass.readAll() };
}

/**
 * Opens a history and streams it to `consume`, keeping only part of the file in memory at a time.
 *
 * `consume` may be called twice. If the file turns out not to be in time order, the first call's
 * result is discarded. The whole file is then reread and sorted for the second call.
 *
 * Once the file has been read, `warn` is called with each warning about its contents. Throws a
 * UsageError, possibly while `consume` is iterating: `no-history` if the file cannot be read, or
 * `bad-history` if it is not a valid history. If `consume` throws a RejectedOperationError, the
 * line number is added to the error.
 */
export function streamHistory<T>(
  path: string,
  format: HistoryFormat | 'auto',
  warn: (warning: string) => void,
  consume: (history: HistoryStream) => T,
  options?: ReadOptions,
): T {
  using source = new FileSource(path);
  const first = new FilePass(source, format, options);
  try {
    const result = consume(first.stream(warn));
    if (!first.isOutOfOrder) {
      return result;
    }
  } catch (thrown) {
    if (!first.isOutOfOrder) {
      throw first.withLocation(thrown);
    }
  }

  // The first pass saw the operations in the wrong order, so its result or error means nothing.
  const second = new FilePass(source, first.format, options);
  const { operations, warnings, cut } = second.readAll();
  for (const warning of warnings) {
    warn(warning);
  }
  try {
    return consume({ format: second.format, operations, lineOf: second.lineOf, cut: () => cut });
  } catch (thrown) {
    throw second.withLocation(thrown);
  }
}

type Parser = JsonlParser | CsvParser | JepsenLinesParser | EdnHistoryParser;

/** One pass of reading and parsing a history file, from start to end. */
class FilePass {
  readonly format: HistoryFormat;
  /**
   * Whether the file turned out not to be in time order after some operations had already been
   * returned.
   */
  isOutOfOrder = false;
  #cut: Cut | undefined;
  readonly #path: string;
  readonly #parser: Parser;
  /** Parses the history file lazily: each iteration reads one chunk and passes it to the parser. */
  readonly #parseSteps: Iterable<void>;

  constructor(source: FileSource, format: HistoryFormat | 'auto', options: ReadOptions = {}) {
    const head = new TextDecoder().decode(source.chunks().next().value);
    this.#path = source.name;
    this.format = format === 'auto' ? detectFormat(head, source.name) : format;
    this.#parser = createParser(this.format, source.name, head, { ...options, acceptsCut: true });
    this.#parseSteps = feed(this.#parser, source);
  }

  readonly lineOf = (index: number): number => this.#parser.history.lines.get(index);

  stream(warn: (warning: string) => void): HistoryStream {
    return { format: this.format, operations: this.#operations(warn), lineOf: this.lineOf, cut: () => this.#cut };
  }

  readAll(): ParsedHistory {
    for (const _ of this.#parseSteps) {
      // Each iteration parses one chunk. The parser collects the operations, and `end` returns
      // them.
    }
    return this.#parser.end();
  }

  /** Adds the file path and the operation's line number to a checker's error. */
  withLocation(thrown: unknown): unknown {
    if (!(thrown instanceof RejectedOperationError)) {
      return thrown;
    }
    const { code, message, remedy, index } = thrown;
    return new UsageError(code, `${this.#path}, line ${this.lineOf(index)}: ${message}`, { remedy });
  }

  *#operations(warn: (warning: string) => void): Generator<Operation> {
    try {
      for (const _ of this.#parseSteps) {
        yield* this.#parser.history.drain();
      }
      // The last line, if it has no line break, is parsed only now, and may be out of order too.
      const { operations, warnings, cut } = this.#parser.end();
      this.#cut = cut;
      for (const warning of warnings) {
        warn(warning);
      }
      yield* operations;
    } catch (thrown) {
      this.isOutOfOrder = thrown instanceof OutOfOrderError;
      throw thrown;
    }
  }
}

function createParser(format: HistoryFormat, path: string, head: string, options: ReadOptions): Parser {
  // Jepsen's tools write EDN or text under the same names.
  const jepsen = isEdn(head) ? EdnHistoryParser : JepsenLinesParser;
  const parsers = { jsonl: JsonlParser, json: JsonHistoryParser, csv: CsvParser, edn: EdnHistoryParser };
  return new { ...parsers, txt: jepsen, porcupine: jepsen }[format](path, options);
}

/** Passes the file to a parser, and pauses after each chunk. */
function* feed(parser: Parser, source: FileSource): Generator<void> {
  const atEnd = (line: number, isInCharacter: boolean): void => {
    parser.history.cutAt = isInCharacter || source.isCut ? { line } : null;
  };
  for (const text of decodeChunks(source.name, source.chunks(), atEnd)) {
    yield parser.push(text);
  }
}
