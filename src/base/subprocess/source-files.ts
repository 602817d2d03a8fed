// The built harness runs from chunks (scripts/bundle.ts), whose positions mean nothing to a reader.
// Node's own support for source maps would read all of them at each start. Here, a map is read when
// a stack first needs it.

import { readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { join, resolve, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { builtFolder } from '../real/package-folder.ts';

const folder = join(builtFolder, 'bundle', sep);
const prefixes = [pathToFileURL(folder).href, folder].map(RegExp.escape).join('|');
const chunkPosition = new RegExp(`(?:${prefixes})([\\w-]+\\.js):(\\d+):(\\d+)`, 'g');
const maps = new Map<string, SourceMap>();

/** Replaces the positions in chunks with those in src/, in a stack trace or any other text. */
export function withSourceFiles(text: string): string {
  return text.replace(chunkPosition, (position, chunk: string, line: string, column: string) => {
    const origin = mapOf(chunk)?.findOrigin(Number(line), Number(column));
    return origin !== undefined && 'fileName' in origin
      ? `${resolve(folder, origin.fileName)}:${origin.lineNumber}:${origin.columnNumber}`
      : position;
  });
}

function mapOf(chunk: string): SourceMap | null {
  try {
    return maps.getOrInsertComputed(
      chunk,
      () => new SourceMap(JSON.parse(readFileSync(`${folder}${chunk}.map`, 'utf8'))),
    );
  } catch {
    // A program can print any path, and a chunk that only passes on exports has no map.
    return null;
  }
}
