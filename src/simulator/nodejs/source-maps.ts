// Translates stack frames to the lines that the user wrote, in two steps:
//
//   the code that runs  --toFile-->  the file that was loaded  --toSource-->  its source
//
// The first undoes transpile.ts. The second follows the file's source map, which comes from the
// user's build or from typescript-compiler.ts.

import { readFileSync, realpathSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';
import { dirname, isAbsolute, relative, resolve } from 'node:path';
import { getOrCreate } from '../../base/multimap.ts';
import { isUserCode } from '../../base/subprocess/call-stack.ts';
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

/**
 * For each loaded file of the user's own code: from the code that runs to the file, and from the
 * file to what it was built from.
 */
const translations = new Map<string, { readonly toFile: Translate; readonly toSource: Translate }>();

/**
 * Makes a loaded file's stack frames translatable. `positions` is the transpiler's `CodePositions`
 * in JSON, which is empty if the file runs as it is.
 */
export function registerSourceMaps(file: string, text: string, positions: string): void {
  if (isInPackage(file) || !isUserCode(file)) {
    return;
  }
  const builtMap = [...text.matchAll(/^\/\/[#@] sourceMappingURL=(.+)$/gm)].at(-1)?.[1]?.trim() ?? null;
  translations.set(file, {
    toFile: lazily(() => readCodePositions(positions)),
    toSource: lazily(() => readSourceMap(file, builtMap)),
  });
}

/**
 * Translates a stack frame's location, such as `/srv/shop/dist/db.js:9:3`, to the user's source,
 * such as `src/db.ts:12:5`. The path is relative to `project`, so it is the same in every checkout.
 * Returns null if the location is not in the user's own code.
 */
export function sourceLocation(location: string, project: string): string | null {
  const [, file = '', line, column] = /^(.*):(\d+):(\d+)$/.exec(location) ?? [];
  const { toFile, toSource } = translations.get(file) ?? {};
  if (toFile === undefined || toSource === undefined) {
    return null;
  }

  const running = { file, line: Number(line), column: Number(column) };
  const inFile = toFile(running) ?? running;
  const source = toSource(inFile) ?? inFile;
  // A bundle also contains packages.
  if (isInPackage(source.file)) {
    return null;
  }

  // Node resolves the symbolic links in the paths of imported files, but the path of the program is
  // as the user gave it.
  const root = source.file.startsWith(project) ? project : realpathSync(project);
  return `${isAbsolute(source.file) ? relative(root, source.file) : source.file}:${source.line}:${source.column}`;
}

/**
 * Translates a line of compiled TypeScript to its line in `file`. The lines of other files stay as
 * they are.
 */
export function typeScriptLine(file: string, line: number): number {
  const end = { file, line, column: Number.MAX_SAFE_INTEGER };
  return (isTypeScript(file) ? translations.get(file)?.toSource(end)?.line : undefined) ?? line;
}

/**
 * Creates a translation only when it is first needed, because most runs never look at a stack.
 * Every log line and call then repeats the same few.
 */
function lazily(create: () => Translate): Translate {
  let translate: Translate | undefined;
  const results = new Map<string, Position | null>();
  return (position) =>
    getOrCreate(results, `${position.line}:${position.column}`, () => {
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

function readSourceMap(file: string, url: string | null): Translate {
  if (url === null) {
    return () => null;
  }
  try {
    const [, base64] = /^data:[^,]*;base64,(.*)$/.exec(url) ?? [];
    const path = base64 === undefined ? resolve(dirname(file), decodeURIComponent(url)) : file;
    const json = base64 === undefined ? readFileSync(path, 'utf8') : Buffer.from(base64, 'base64').toString();
    const payload = JSON.parse(json) as SourceMapPayload;
    const map = new SourceMap(payload);

    return ({ line, column }) => {
      const entry = map.findEntry(line - 1, column - 1);
      if (!('originalLine' in entry) || entry.generatedLine !== line - 1 || !entry.originalSource) {
        return null;
      }
      const name = entry.originalSource.replace(/^file:\/\//, '');
      // webpack names a file by its path in the project.
      const [, inProject] = /^webpack:\/\/(?:@[^/]+\/)?[^/]*\/(?:\.\/)?(.*)$/.exec(name) ?? [];
      const source = inProject ?? resolve(dirname(path), String(payload.sourceRoot ?? ''), name);
      return { file: source, line: entry.originalLine + 1, column: entry.originalColumn + 1 };
    };
  } catch {
    // Like Node, ignore a source map that is missing or malformed.
    return () => null;
  }
}
