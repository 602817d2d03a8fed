import { UsageError } from '../../base/errors.ts';

/**
 * Decodes a UTF-8 file into chunks of text, which may end mid-line. Invalid bytes are an error, because replacing them with U+FFFD could make two
 * different messages compare equal. An incomplete character at the very end of the file is ignored.
 */
export function* textsOf(path: string, source: Iterable<Uint8Array>): Generator<string> {
  const decoder = new TextDecoder('utf-8', { fatal: true });
  let line = 1;
  const decoded = (bytes: Uint8Array, stream: boolean): string => {
    try {
      return decoder.decode(bytes, { stream });
    } catch {
      const [valid = ''] = new TextDecoder().decode(bytes).split('\ufffd', 1);
      throw new UsageError('bad-history', `${path}, line ${line + linesIn(valid)}: not UTF-8`, {
        remedy: 'Convert the file to UTF-8; a compressed file must be unpacked first.',
      });
    }
  };
  let rest: Uint8Array = new Uint8Array();
  for (const chunk of source) {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    // Decode up to the last ASCII byte (below 0x80). This never splits a character and is twice as fast as streaming mode.
    const end = bytes.findLastIndex((byte) => byte < 0x80) + 1;
    rest = bytes.subarray(end);
    const text = decoded(bytes.subarray(0, end), false);
    line += linesIn(text);
    yield text;
  }
  yield decoded(rest, true);
}

function linesIn(text: string): number {
  let count = 0;
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) count++;
  return count;
}

/**
 * The maximum length of a line, in characters. Without it, a file in the wrong format that has no line breaks would be buffered whole as one line.
 */
const longestLine = 1 << 28;

/** Yields a file's lines in batches. */
export function* decodedLines(path: string, source: Iterable<Uint8Array>): Generator<readonly string[]> {
  let count = 0;
  /** The incomplete last line read so far. */
  let rest = '';
  for (const text of textsOf(path, source)) {
    const lines = text.split('\n');
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? '';
    count += lines.length;
    if (rest.length > longestLine) {
      throw new UsageError('bad-history', `${path}, line ${count + 1}: more than ${longestLine} characters`, {
        remedy: 'Each operation has a line of its own; name the format of the file with --format if it is another.',
      });
    }
    yield lines;
  }
  if (rest !== '') yield [rest];
}
