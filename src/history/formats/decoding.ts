import { UsageError } from '../../base/errors.ts';

/**
 * Decodes a UTF-8 file into chunks of text, without a byte order mark. Invalid bytes are an error,
 * because replacing them with U+FFFD could make two different messages compare equal. Calls `atEnd`
 * with the number of the last line, and whether the file ends inside a character.
 */
export function* decodeChunks(
  path: string,
  chunks: Iterable<Uint8Array>,
  atEnd: (line: number, isInCharacter: boolean) => void,
): Generator<string> {
  const decoder = new TextDecoder('utf-8', { fatal: true });
  let line = 1;
  for (const bytes of chunks) {
    let text: string;
    try {
      text = decoder.decode(bytes, { stream: true });
    } catch {
      // A lenient decoder marks the invalid byte, which gives its line. A mark at the start may be
      // the rest of a character from the previous chunk.
      const before = /^\ufffd*([^\ufffd]*)\ufffd/.exec(new TextDecoder().decode(bytes))?.[1] ?? '';
      throw new UsageError('bad-history', `${path}, line ${line + countNewlines(before)}: not UTF-8`, {
        remedy: 'Convert the file to UTF-8; decompress it first, unless it is compressed with gzip.',
      });
    }
    line += countNewlines(text);
    yield text;
  }
  try {
    decoder.decode();
    atEnd(line, false);
  } catch {
    atEnd(line, true);
  }
}

function countNewlines(text: string): number {
  let count = 0;
  for (let index = text.indexOf('\n'); index >= 0; index = text.indexOf('\n', index + 1)) {
    count++;
  }
  return count;
}
