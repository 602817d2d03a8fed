// Turns a program's file into a function that each simulated process can call with its own globals.
// The steps, each skipped if the file does not need it:
//
// 1. typescript-compiler.ts compiles TypeScript with the settings of the user's project.
// 2. transpile.ts translates ES modules to CommonJS, and instruments the user's code for coverage.
// 3. The remaining `import()` calls are redirected to the simulation's loader.

import { readFileSync } from 'node:fs';
import { compileFunction, Script } from 'node:vm';
import { packageType } from '../../system/program.ts';
import { runAsHarness } from './current.ts';
import { globalNames } from './globals.ts';
import { registerSourceMaps } from './source-maps.ts';
import { positionsMarker, transpile } from './transpile.ts';
import { isTypeScript, TypeScriptCompiler } from './typescript-compiler.ts';

/**
 * The names of the per-module variables, such as `exports`. They are the parameters of the module's
 * wrapper function. The first row is that of CommonJS. The second has the helpers that transpiled
 * code calls for imports, coverage and `import.meta` (jiti is the transpiler). module-loader.ts
 * implements them.
 */
const moduleParameters = [
  ...['exports', 'require', 'module', '__filename', '__dirname'],
  ...['jitiImport', 'jitiESMResolve', 'raftChaosReached', 'raftChaosImportSync', 'raftChaosMeta'],
];

/** One of a program's source files. */
export interface ProgramSource {
  /**
   * Whether `import` returns the file's exports object as is, as it does for ES modules and
   * TypeScript files. For a CommonJS file, the exports object is wrapped and becomes the `default`
   * export.
   */
  readonly hasNamespace: boolean;
  /**
   * Decides what `import x from 'm'` means in this file when `m` is a CommonJS module compiled from
   * an ES module. If true, `x` is `exports.default`, as in code compiled by TypeScript. If false,
   * `x` is the whole `exports` object, as in Node's native ES modules.
   */
  readonly usesEsModuleInterop: boolean;
  /** Whether the module may load asynchronously, for example to await its imports. */
  readonly isAsync: boolean;
  readonly text: string;
}

/**
 * A file's compiled code, called as `code(...globals)(exports, require, module, ...)`. The first
 * call binds the program's simulated globals, and the second runs the module.
 */
type ProgramCode = (...globals: readonly unknown[]) => (...values: readonly unknown[]) => unknown;

/** Options for compiling a file. */
interface CompileOptions {
  /** Whether the file is loaded with `require`, which rules out top-level `await`. */
  readonly mustBeSync: boolean;
  /** Whether to instrument the code to report the line of each executed block. */
  readonly isInstrumented: boolean;
}

// Sources and compiled code are shared by all processes on this thread.
const typeScript = new TypeScriptCompiler();
const sourceCache = new Map<string, ProgramSource>();
/**
 * The compiled code, keyed first by the combination of `CompileOptions` and then by path. Two
 * levels avoid building and hashing a combined key at each lookup.
 */
const codeCache = new Map<number, Map<string, ProgramCode>>();

export function getSource(file: string): ProgramSource {
  return sourceCache.getOrInsertComputed(file, () => parseSource(file, readFileSync(file, 'utf8')));
}

export function getCompiledCode(file: string, options: CompileOptions): ProgramCode {
  // Number the four combinations of the options.
  const kind = 2 * Number(options.mustBeSync) + Number(options.isInstrumented);
  const cache = codeCache.getOrInsertComputed(kind, () => new Map());
  // The compiler is harness code, so it must not run as part of the simulated process.
  return cache.getOrInsertComputed(file, () =>
    runAsHarness(() => compile(file, getSource(file), typeScript.compile(file), options)),
  );
}

/**
 * Compiles a file that exists only on a simulated disk. Its text may differ between machines and
 * over time, so the result is not cached, and its lines do not count as coverage.
 */
export function compileWritten(file: string, source: ProgramSource, mustBeSync: boolean): ProgramCode {
  return runAsHarness(() => compile(file, source, null, { mustBeSync, isInstrumented: false }));
}

const jsonFactories = new Map<string, () => unknown>();

/**
 * Returns a new copy of the value in a JSON file. The text is compiled as an expression, because V8
 * copies a literal six times as fast as it parses JSON, and packages such as Express load large
 * tables at each start.
 */
export function loadJson(file: string): unknown {
  const createCopy = jsonFactories.getOrInsertComputed(file, () => compileJson(file));
  return createCopy();
}

function compileJson(file: string): () => unknown {
  const text = readFileSync(file, 'utf8').replace(/^\uFEFF/, '');
  // Parse the text first, so that nothing but JSON is compiled.
  const normalized = JSON.stringify(JSON.parse(text));
  // In a literal, the key `__proto__` would set the prototype.
  if (normalized.includes('"__proto__"')) {
    return () => JSON.parse(text);
  }
  return new Script(`() => (${text})`, { filename: file }).runInThisContext();
}

/**
 * Detects an ES module by its syntax. Node does the same when a package does not declare its module
 * type.
 */
const usesModuleSyntax = /^\s*(import|export)(\s+\w|\s*[{*'"])/m;

/** Matches each `import()` call, but also methods, strings and comments that look like one. */
const possibleImport = /(?<![\w$\\])import(?=\s*(\(|\/[*/]))/g;

function replaceImportsAt(code: string, offsets: readonly number[], replacement: string): string {
  return code.replace(possibleImport, (match, _, offset: number) => (offsets.includes(offset) ? replacement : match));
}

/**
 * Filters `offsets` down to real `import()` calls. It rewrites `import` with a Unicode escape and
 * lets V8 compile the script: the escape is a syntax error in a keyword, but not in a property
 * name, a string or a comment.
 */
function findImportCalls(code: string, offsets: readonly number[]): readonly number[] {
  if (offsets.length === 0) {
    return [];
  }
  try {
    compileFunction(replaceImportsAt(code, offsets, '\\u0069mport'));
    return [];
  } catch {
    if (offsets.length === 1) {
      return offsets;
    }
    // At least one is a real call. Bisect to find which.
    const half = offsets.length >> 1;
    return [...findImportCalls(code, offsets.slice(0, half)), ...findImportCalls(code, offsets.slice(half))];
  }
}

/**
 * Matches the text before an `import()` that is inside a string argument of `eval` or `Function`,
 * as in `new Function('name', 'return import(name)')`.
 */
const beforeCodeInString = /\b(Function|eval)\s*\(\s*['"`][^()]*$/;

/** How far before an `import()` the start of such a string is looked for. */
const lookBehindChars = 200;

/**
 * Rewrites `import()` calls to use the simulation's module loader. `isScript` means plain CommonJS.
 * In all other files the transpiler has already rewritten the calls, except for those in strings
 * that are passed to `eval` or `Function`.
 */
function rewriteDynamicImports(code: string, { isScript }: { readonly isScript: boolean }): string {
  const offsets = [...code.matchAll(possibleImport)].map(({ index }) => index);
  const inStrings = offsets.filter((offset) => {
    const textBefore = code.slice(Math.max(0, offset - lookBehindChars), offset);
    return beforeCodeInString.test(textBefore);
  });
  const calls = isScript ? findImportCalls(code, offsets) : [];
  return replaceImportsAt(code, [...inStrings, ...calls], 'jitiImport');
}

/**
 * The size limit for coverage instrumentation. Larger files are bundles, which would take minutes
 * to instrument.
 */
const maxInstrumentedChars = 500_000;

/** The module type that a file's extension or package declares, or null if neither does. */
function declaredType(file: string): ReturnType<typeof packageType> {
  if (/\.m[jt]s$/.test(file)) {
    return 'module';
  }
  return /\.c[jt]s$/.test(file) ? 'commonjs' : packageType(file);
}

export function parseSource(file: string, content: string): ProgramSource {
  const text = content.replace(/^#!.*/, '');
  const type = declaredType(file);
  const isEsModule = type === 'module' || (type === null && usesModuleSyntax.test(text));
  return {
    hasNamespace: isEsModule || isTypeScript(file),
    usesEsModuleInterop: type !== 'module',
    isAsync: isEsModule,
    text,
  };
}

function compile(
  filename: string,
  source: ProgramSource,
  typeScriptOutput: string | null,
  { mustBeSync, isInstrumented }: CompileOptions,
): ProgramCode {
  const { text: original, hasNamespace, isAsync: allowsAwait } = source;
  const compiled = typeScriptOutput?.replace(/^#!.*/, '');
  const text = compiled ?? original;
  const isAsync = allowsAwait && !mustBeSync;
  const isTranspiled = hasNamespace || (isInstrumented && text.length <= maxInstrumentedChars);

  // The transpiler accepts more than Node does, such as `import` statements in CommonJS. So let V8
  // check the syntax first.
  if (!hasNamespace && (isTranspiled || text.search(possibleImport) >= 0)) {
    compileFunction(text, [], { filename });
  }

  const file = {
    source: text,
    filename,
    ts: isTypeScript(filename) && compiled === undefined,
    // Verify that imported names exist, except in TypeScript, where they may be types.
    checksImports: isAsync && !isTypeScript(filename),
    async: isAsync,
    isScript: !hasNamespace,
  };
  const output = isTranspiled ? transpile(file, isInstrumented) : text;
  const { code, positions } = isTranspiled && isInstrumented ? splitPositions(output) : { code: output };
  // Source maps are shared by path, so a simulated disk's version must not replace them.
  if (source === sourceCache.get(filename)) {
    registerSourceMaps(filename, text, positions ?? '[]');
  }

  return wrapInFunction(rewriteDynamicImports(code, file), { filename, isAsync });
}

/**
 * Separates instrumented code from the JSON that the transpiler appends to it, which maps positions
 * in that code to positions in the original file.
 */
function splitPositions(output: string): { readonly code: string; readonly positions?: string } {
  const markerIndex = output.lastIndexOf(positionsMarker);
  if (markerIndex < 0) {
    return { code: output };
  }
  return { code: output.slice(0, markerIndex), positions: output.slice(markerIndex + positionsMarker.length) };
}

function wrapInFunction(code: string, { filename, isAsync }: { filename: string; isAsync: boolean }): ProgramCode {
  const before = isAsync ? 'return (async () => {' : '';
  const after = isAsync ? '\n})()' : '';
  const head = `(function (${globalNames.join(', ')}) { return function (${moduleParameters.join(', ')}) {${before}`;
  // The negative offset compensates for the wrapper prefix, so errors report the correct columns.
  return new Script(`${head}${code}${after}\n}; })`, { filename, columnOffset: -head.length }).runInThisContext();
}
