import { UsageError } from '../base/errors.ts';
import { CsvParser } from './formats/csv.ts';
import { decodedLines, textsOf } from './formats/decoding.ts';
import { EdnHistoryParser, JsonHistoryParser } from './formats/edn-history.ts';
import type { Renaming } from './formats/foreign-names.ts';
import { formatOf, type HistoryFormat, isEdn } from './formats/format.ts';
import { JepsenLinesParser } from './formats/jepsen-lines.ts';
import { JsonlParser } from './formats/jsonl.ts';
import { type HistoryBuilder, OutOfOrder, type ReadHistory } from './history-builder.ts';
import { type Operation, RefusedOperation } from './operation.ts';
import { Source } from './source.ts';

/** A history that is read lazily from its file. The operations can be iterated only once. */
export interface HistoryStream {
  readonly format: HistoryFormat;
  readonly operations: Iterable<Operation>;
  /** Returns the one-based line number of an already consumed operation, given its index. */
  readonly lineOf: (index: number) => number;
}

/** Options that tell the reader how to interpret a history file, covering what the file itself does not say. */
export interface FileMeaning {
  readonly renaming?: Renaming;
  /** Whether the beginning of the history may be missing. */
  readonly isPartial?: boolean;
  /** The maximum clock skew between the machines that wrote the file. */
  readonly clockErrorNs?: number;
}

/** A complete history and its file format. */
export interface ReadFile extends ReadHistory {
  readonly format: HistoryFormat;
}

/** Reads a complete history, following the same rules as `takeHistory`. */
export function readHistory(path: string, format: HistoryFormat | 'auto' = 'auto', meaning?: FileMeaning): ReadFile {
  const source = new Source(path);
  try {
    const reading = new Reading(source, format, meaning);
    return { format: reading.format, ...reading.whole() };
  } finally {
    source.close();
  }
}

/**
 * Opens a history and streams it to `take`, keeping only part of the file in memory at a time.
 *
 * `take` may be called twice. If the file turns out not to be in time order, the first call's result is discarded. The whole file is then reread and
 * sorted for the second call.
 *
 * Once the file has been read, `warn` is called with each warning about its contents. Throws a UsageError, possibly while `take` is iterating:
 * `no-history` if the file cannot be read, or `bad-history` if it is not a valid history. If `take` throws a RefusedOperation, the line number is
 * added to the error.
 */
export function takeHistory<T>(
  path: string,
  format: HistoryFormat | 'auto',
  warn: (warning: string) => void,
  take: (history: HistoryStream) => T,
  meaning?: FileMeaning,
): T {
  const source = new Source(path);
  try {
    const first = new Reading(source, format, meaning);
    try {
      const result = take(first.stream(warn));
      if (!first.isOutOfOrder) return result;
    } catch (thrown) {
      if (!first.isOutOfOrder) throw first.located(thrown);
    }
    const second = new Reading(source, first.format, meaning);
    const { operations, warnings } = second.whole();
    for (const warning of warnings) warn(warning);
    try {
      return take({ format: second.format, operations, lineOf: second.lineOf });
    } catch (thrown) {
      throw second.located(thrown);
    }
  } finally {
    source.close();
  }
}

interface Parser {
  readonly history: HistoryBuilder;
  end(): ReadHistory;
}

const enoughToSniffBytes = 1 << 16;

/** One pass through a file. */
class Reading {
  readonly format: HistoryFormat;
  /** Whether the file turned out not to be in time order after some operations had already been returned. */
  isOutOfOrder = false;
  readonly #path: string;
  readonly #parser: Parser;
  /** Each iteration reads one chunk of the file and passes it to the parser. */
  readonly #pieces: Iterable<void>;

  constructor(source: Source, format: HistoryFormat | 'auto', meaning: FileMeaning = {}) {
    const { renaming, isPartial = false, clockErrorNs = 0 } = meaning;
    const { path } = source;
    const chunks = source.chunks();
    const first = chunks.next().value ?? new Uint8Array();
    const beginning = new TextDecoder().decode(first.subarray(0, enoughToSniffBytes));
    this.#path = path;
    this.format = format === 'auto' ? formatOf(beginning, path) : format;
    const bytes = joined(first, chunks);
    switch (this.format) {
      case 'jsonl':
        [this.#parser, this.#pieces] = byLines(path, bytes, new JsonlParser(path));
        break;
      case 'json':
        [this.#parser, this.#pieces] = byText(path, bytes, new JsonHistoryParser(path));
        break;
      case 'edn':
        [this.#parser, this.#pieces] = byText(path, bytes, new EdnHistoryParser(path));
        break;
      case 'csv':
        [this.#parser, this.#pieces] = byLines(path, bytes, new CsvParser(path));
        break;
      case 'txt':
      case 'porcupine':
        [this.#parser, this.#pieces] = isEdn(beginning)
          ? byText(path, bytes, new EdnHistoryParser(path))
          : byLines(path, bytes, new JepsenLinesParser(path));
    }
    if (renaming !== undefined) this.#parser.history.names.renaming = renaming;
    this.#parser.history.isPartial = isPartial;
    this.#parser.history.clockErrorNs = clockErrorNs;
  }

  readonly lineOf = (index: number): number => this.#parser.history.lines.of(index);

  stream(warn: (warning: string) => void): HistoryStream {
    return { format: this.format, operations: this.#operations(warn), lineOf: this.lineOf };
  }

  whole(): ReadHistory {
    for (const _ of this.#pieces);
    return this.#parser.end();
  }

  /** Adds the file path and the operation's line number to a checker's error. */
  located(thrown: unknown): unknown {
    if (!(thrown instanceof RefusedOperation)) return thrown;
    const { code, message, remedy, index } = thrown;
    return new UsageError(code, `${this.#path}, line ${this.lineOf(index)}: ${message}`, {
      ...(remedy === undefined ? {} : { remedy }),
    });
  }

  *#operations(warn: (warning: string) => void): Generator<Operation> {
    try {
      for (const _ of this.#pieces) yield* this.#parser.history.drain();
    } catch (thrown) {
      this.isOutOfOrder = thrown instanceof OutOfOrder;
      throw thrown;
    }
    const { operations, warnings } = this.#parser.end();
    for (const warning of warnings) warn(warning);
    yield* operations;
  }
}

function* joined(first: Uint8Array, rest: Iterable<Uint8Array>): Generator<Uint8Array> {
  yield first;
  yield* rest;
}

function byLines(path: string, bytes: Iterable<Uint8Array>, parser: Parser & { line(text: string): void }) {
  function* pieces(): Generator<void> {
    for (const lines of decodedLines(path, bytes)) {
      for (const line of lines) parser.line(line);
      yield;
    }
  }
  return [parser, pieces()] as const;
}

function byText(path: string, bytes: Iterable<Uint8Array>, parser: Parser & { push(text: string): void }) {
  function* pieces(): Generator<void> {
    for (const text of textsOf(path, bytes)) yield parser.push(text);
  }
  return [parser, pieces()] as const;
}
