// Translates stack frames to the lines that the user wrote, in two steps:
//
//   the code that runs  --toFile-->  the file that was loaded  --toSource-->  its source
//
// The simulator rewrites the files that it loads (transpile.ts), and the first step maps positions
// back from the rewritten code. The second step follows the file's source map, which comes from the
// user's build or from typescript-compiler.ts.

import { readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';
import { dirname, isAbsolute, relative, resolve } from 'node:path';
import { isUserCode, toPath } from '../../base/subprocess/call-stack.ts';
import { isInPackage } from '../../system/program.ts';
import { runAsHarness } from './current.ts';
import type { CodePositions } from './transpile.ts';
import { isTypeScript } from './typescript-compiler.ts';

/** A position in a file. Lines and columns count from 1, as in a stack trace. */
interface Position {
  readonly file: string;
  readonly line: number;
  readonly column: number;
}

/**
 * Translates a position in generated code. Returns null if there is no source map, or if it has no
 * entry for the line.
 */
type Translate = (position: Position) => Position | null;

/** The two translations for each loaded file of the user's own code. */
const translations = new Map<string, { readonly toFile: Translate; readonly toSource: Translate }>();

/**
 * Makes a loaded file's stack frames translatable. `positions` is a JSON array that maps positions
 * in the rewritten code to positions in the file. It is empty if the file was not rewritten.
 */
export function registerSourceMaps(file: string, text: string, positions: string): void {
  if (isInPackage(file) || !isUserCode(file)) {
    return;
  }
  const lastMapComment = [...text.matchAll(/^\/\/[#@] sourceMappingURL=(.+)$/gm)].at(-1);
  const mapUrl = lastMapComment?.[1]?.trim() ?? null;
  translations.set(file, {
    toFile: lazily(() => readCodePositions(positions)),
    toSource: lazily(() => readSourceMap(file, mapUrl)),
  });
}

/**
 * Translates a stack frame's location, such as `/srv/shop/dist/db.js:9:3`, to the user's source,
 * such as `src/db.ts:12:5`. The path is relative to `project`, so it is the same in every checkout.
 * Returns null if the location is not in the user's own code.
 */
export function sourceLocation(location: string, project: string): string | null {
  const [, file = '', line, column] = /^(.*):(\d+):(\d+)$/.exec(location) ?? [];
  const translation = translations.get(file);
  if (translation === undefined) {
    return null;
  }

  const running = { file, line: Number(line), column: Number(column) };
  const inFile = translation.toFile(running) ?? running;
  const source = translation.toSource(inFile) ?? inFile;
  // A bundle's source map may point into an installed package, which is not the user's code.
  if (isInPackage(source.file)) {
    return null;
  }

  const path = isAbsolute(source.file) ? relative(project, source.file) : source.file;
  return `${path}:${source.line}:${source.column}`;
}

/**
 * Translates a line of compiled TypeScript to its line in `file`. The lines of other files stay as
 * they are.
 */
export function typeScriptLine(file: string, line: number): number {
  if (!isTypeScript(file)) {
    return line;
  }
  const endOfLine = { file, line, column: Number.MAX_SAFE_INTEGER };
  const source = translations.get(file)?.toSource(endOfLine);
  return source?.line ?? line;
}

/**
 * Creates a translation only when it is first needed, because most runs never look at a stack. Its
 * results are cached, because the same few positions are looked up again and again.
 */
function lazily(create: () => Translate): Translate {
  let translate: Translate | undefined;
  const results = new Map<string, Position | null>();
  return (position) =>
    results.getOrInsertComputed(`${position.line}:${position.column}`, () => {
      // Reading a source map is the harness's work, so it runs outside the simulated process.
      translate ??= runAsHarness(create);
      return translate(position);
    });
}

function readCodePositions(json: string): Translate {
  const table = (JSON.parse(json) as CodePositions)
    .map(([line, column, fileLine, fileColumn]) => ({ line, column, fileLine, fileColumn }))
    .sort((a, b) => a.column - b.column);
  return ({ file, line, column }) => {
    const entry = table.findLast((candidate) => candidate.line === line && candidate.column <= column);
    return entry === undefined ? null : { file, line: entry.fileLine, column: entry.fileColumn };
  };
}

/** Reads a map that is inline or in a file of its own. Its sources are relative to `folder`. */
function loadMapText(file: string, url: string): { readonly json: string; readonly folder: string } {
  const base64 = /^data:[^,]*;base64,(.*)$/.exec(url)?.[1];
  if (base64 !== undefined) {
    return { json: Buffer.from(base64, 'base64').toString(), folder: dirname(file) };
  }
  const path = resolve(dirname(file), decodeURIComponent(url));
  return { json: readFileSync(path, 'utf8'), folder: dirname(path) };
}

function readSourceMap(file: string, url: string | null): Translate {
  if (url === null) {
    return () => null;
  }
  try {
    const { json, folder } = loadMapText(file, url);
    const payload = JSON.parse(json) as SourceMapPayload;
    const map = new SourceMap(payload);

    return ({ line, column }) => {
      // A source map counts from 0, and returns an entry of an earlier line if this one has none.
      const entry = map.findEntry(line - 1, column - 1);
      if (!('originalLine' in entry) || entry.generatedLine !== line - 1 || !entry.originalSource) {
        return null;
      }
      const name = toPath(entry.originalSource);
      // webpack names a file by its path in the project, as in `webpack://shop/./src/db.ts`.
      const [, inProject] = /^webpack:\/\/(?:@[^/]+\/)?[^/]*\/(?:\.\/)?(.*)$/.exec(name) ?? [];
      const source = inProject ?? resolve(folder, String(payload.sourceRoot ?? ''), name);
      return { file: source, line: entry.originalLine + 1, column: entry.originalColumn + 1 };
    };
  } catch {
    // Like Node, ignore a source map that is missing or malformed.
    return () => null;
  }
}
