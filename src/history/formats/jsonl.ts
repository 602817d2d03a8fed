import { HistoryBuilder, type ReadOptions } from '../history-builder.ts';
import type { FileLocation } from '../located-error.ts';
import { parseJson } from './json.ts';
import { LineParser } from './line-parser.ts';

/**
 * Parses one JSON object per line, as in `history.jsonl`. Blank lines are skipped. The parsed
 * objects go to `history`, which validates them and turns them into operations.
 */
export class JsonlParser extends LineParser {
  constructor(file: string, options: ReadOptions = {}) {
    super(new HistoryBuilder(file, { ...options, remedy }));
  }

  protected parse(text: string, location: FileLocation): void {
    let record: unknown;
    try {
      record = parseJson(text);
    } catch (thrown) {
      const { message } = thrown as SyntaxError;
      const offset = offsetOf(message, text);
      const where = offset === null ? location : { ...location, column: offset + 1 };
      throw /^\s*\{\s*'/.test(text)
        ? this.history.parseError('expected JSON, found a Python dict', where, pythonRemedy)
        : this.history.parseError(`not JSON: ${message}`, where);
    }
    this.history.add(record, location);
  }

  /** It is if its only fault is that it ends. A power loss may leave NUL bytes after that. */
  protected mayBeUnfinished(text: string): boolean {
    const written = text.replace(/(?<!\0)\0+$/, '');
    try {
      JSON.parse(written);
      return written !== text;
    } catch (thrown) {
      return /^\s*(?:\{|$)/.test(written) && offsetOf((thrown as SyntaxError).message, written) === written.length;
    }
  }
}

/** Where `JSON.parse` failed in `text`, or null if its message does not say. */
function offsetOf(message: string, text: string): number | null {
  const position = message.startsWith('Unexpected end') ? text.length : / at position (\d+)/.exec(message)?.[1];
  return position === undefined ? null : Number(position);
}

const pythonRemedy = 'Serialize each operation with json.dumps(operation).';

const remedy =
  'Each line is one JSON object, such as {"process":"client-1","f":"put","key":"x","value":3,"start":1.25,"end":1.5}. ' +
  'See docs/reference/history-format.md; --format selects another format.';
