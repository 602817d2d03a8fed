import type { HistoryBuilder, ParsedHistory } from '../history-builder.ts';
import type { FileLocation } from '../located-error.ts';

/**
 * The maximum length of a line, in characters. Without it, a file in the wrong format that has no
 * line breaks would be buffered whole as one line.
 */
const maxLineLength = 1 << 28;

/** The base of the formats with one record per line. It takes either `push` or `line`. */
export abstract class LineParser {
  readonly history: HistoryBuilder;
  #line = 0;
  /** The text after the last line break. */
  #rest = '';
  #isAfterReturn = false;

  constructor(history: HistoryBuilder) {
    this.history = history;
  }

  /** Parses the next chunk of text. Chunk boundaries may fall anywhere, even inside a CRLF. */
  push(chunk: string): void {
    const text = this.#isAfterReturn ? chunk.replace(/^\n/, '') : chunk;
    this.#isAfterReturn = chunk.endsWith('\r');
    const lines = text.split(text.includes('\r') ? /\r\n?|\n/ : '\n');
    lines[0] = this.#rest + lines[0];
    this.#rest = lines.pop()!;
    for (const line of lines) {
      this.line(line);
    }
    if (this.#rest.length > maxLineLength) {
      throw this.history.parseError(`more than ${maxLineLength} characters`, { line: this.#line + 1 });
    }
  }

  /** Parses the next line, which must be whole and must not include its line break. */
  line(text: string): void {
    this.#line++;
    if (text.trim() !== '') {
      this.parse(text, { line: this.#line });
    }
  }

  /** Returns the operations not yet drained from `history`. Call this after the last line. */
  end(): ParsedHistory {
    if (this.#rest.trim() !== '' && this.mayBeUnfinished(this.#rest)) {
      this.history.cutAt = { line: this.#line + 1 };
    } else {
      this.line(this.#rest);
    }
    return this.history.end();
  }

  protected abstract parse(text: string, location: FileLocation): void;

  /** Whether a last line without a line break could be the beginning of a longer record. */
  protected abstract mayBeUnfinished(text: string): boolean;
}
