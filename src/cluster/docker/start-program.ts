// Runs a TypeScript program the way Node.js runs a JavaScript one: `node start-program.js PROGRAM
// ARGUMENTS...`. This file is copied into containers along with the jiti compiler. The `jiti` CLI
// is not used because it leaves `require.main` unset, which makes programs think they are being
// imported.

import { existsSync, readFileSync } from 'node:fs';
import nodeModule from 'node:module';
import { createJiti } from 'jiti';

// Remove this file from the arguments, so that the program finds its own arguments where it expects
// them.
process.argv.splice(1, 1);
const program = process.argv[1]!;
const main = new nodeModule.Module(program);
process.mainModule = main;
// Make `require.main === module` true in the program. jiti constructs a `Module` for each file that
// it loads, so intercept the constructor and return `main` for the program's own file.
nodeModule.Module = new Proxy(nodeModule.Module, {
  construct: (target, args) => (args[0] === program ? main : Reflect.construct(target, args)),
});

const sourceMaps = new Map<string, nodeModule.SourceMap | null>();

/**
 * Maps a location in a stack trace back to the TypeScript source. In the image, the TypeScript
 * files contain compiled code with inline source maps, and Node.js does not apply source maps to
 * code that jiti runs.
 */
function toSourceLocation(location: string, file: string, line: string, column: string): string {
  if (!sourceMaps.has(file)) {
    const code = existsSync(file) ? readFileSync(file, 'utf8') : '';
    const [, base64] = /sourceMappingURL=.*base64,(.*)$/.exec(code) ?? [];
    sourceMaps.set(file, base64 === undefined ? null : new nodeModule.SourceMap(JSON.parse(atob(base64))));
  }
  // Look up only the line, because jiti's own transformation preserves lines but not columns.
  const entry = sourceMaps.get(file)?.findEntry(Number(line) - 1, Number.MAX_SAFE_INTEGER) ?? {};
  return 'originalLine' in entry ? `${file}:${Number(entry.originalLine) + 1}:${column}` : location;
}

const formatStack = Error.prepareStackTrace ?? ((error, frames) => [error, ...frames].join('\n    at '));
Error.prepareStackTrace = (error, frames) =>
  String(formatStack(error, frames)).replace(/(\/app\/[^:\n]+\.[cm]?tsx?):(\d+):(\d+)/g, toSourceLocation);

await createJiti(program).import(program);
