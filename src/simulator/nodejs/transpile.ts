// Translates a program's file to CommonJS, using the copy of Babel inside jiti and four plugins of
// our own. Below, the *file* is the original text, and the *code* is its translation.
//
// The code calls functions such as `raftChaosReached` and `jitiImport`. module-loader.ts implements
// them, and passes them to the function that wraps the code (program-source.ts).

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createJiti, type Jiti } from 'jiti';
import { cachedCode } from './code-cache.ts';

/**
 * A jiti instance, used to translate TypeScript and ES modules to CommonJS. The simulation's own
 * module loader runs the result, not jiti.
 */
export const transpiler: Jiti = createJiti(import.meta.url, { fsCache: false });

interface SourceFile {
  readonly source: string;
  readonly filename: string;
  /** Whether the source is TypeScript. */
  readonly ts: boolean;
  /**
   * Whether to check that imported names exist. This is false for TypeScript files, because they
   * may import types, which no module exports at run time.
   */
  readonly checksImports: boolean;
  /** Whether the code may use top-level `await`. */
  readonly async: boolean;
  /** Whether the source is plain CommonJS, which must not be put into strict mode. */
  readonly isScript: boolean;
}

/**
 * Translates a file to CommonJS. If `isInstrumented` is set, the code is instrumented to report the
 * line number of each block it executes, and ends with `positionsMarker` and its `CodePositions`.
 * Throws a SyntaxError if the file cannot be parsed.
 */
export function transpile(file: SourceFile, isInstrumented: boolean): string {
  const plugins = isInstrumented ? [instrumentBlocks, appendPositions] : [];
  if (isInstrumented && file.checksImports) {
    plugins.push(checkImports);
  }
  plugins.push(useLoader);

  const babel = file.isScript ? { plugins, sourceType: 'script' } : { plugins };
  const transform = (): string => throwOnSyntaxError(transpiler.transform({ ...file, babel }), file.filename);
  return cachedCode([transpilerVersion(), file, isInstrumented], transform);
}

/** jiti does not throw for a syntax error. It returns a module that exports the error. */
function throwOnSyntaxError(code: string, filename: string): string {
  const json = /^exports\.__JITI_ERROR__ = (\{.*)$/s.exec(code)?.[1];
  if (json === undefined) {
    return code;
  }
  const { message, line, column } = JSON.parse(json) as { message: string; line: number; column: number };
  throw new SyntaxError(`${message.trim()} (${filename}:${line}:${column + 1})`);
}

let version: string | null = null;

/**
 * Identifies everything a translation depends on apart from the source file: the jiti version and
 * this module's source.
 */
function transpilerVersion(): string {
  const { version: jitiVersion } = createRequire(import.meta.url)('jiti/package.json') as { readonly version: string };
  version ??= `${jitiVersion} ${readFileSync(new URL(import.meta.url), 'utf8')}`;
  return version;
}

/** The parts of Babel that the plugins use. */
interface Babel {
  readonly types: { traverseFast(root: SyntaxNode, visit: (node: SyntaxNode) => void): void };
  parseSync(code: string, options: object): SyntaxNode;
  readonly template: { readonly statement: { ast(code: string): object } };
}

interface BlockPath {
  readonly node: { readonly loc?: { readonly start: { readonly line: number } }; readonly body: object[] };
}

/** A Babel plugin that instruments each block to report its line number on entry. */
function instrumentBlocks({ template }: Babel): object {
  // Check that the coverage callback exists, because a program may evaluate a function's source in
  // another context, where it is undefined.
  const report = (line: number) =>
    template.statement.ast(`typeof raftChaosReached === "function" && raftChaosReached(${line});`);
  return {
    visitor: {
      BlockStatement: ({ node: { loc, body } }: BlockPath) => {
        if (loc) {
          body.unshift(report(loc.start.line));
        }
      },
    },
  };
}

interface SyntaxNode {
  readonly type: string;
  readonly loc?: { readonly start: { readonly line: number; readonly column: number } } | null;
  readonly property?: SyntaxNode;
}

/**
 * Maps positions in the translated code to positions in the original file. Lines and columns count
 * from 1.
 */
export type CodePositions = readonly (readonly [line: number, column: number, fileLine: number, fileColumn: number])[];

export const positionsMarker = '\n// positions: ';

/** The kinds of node that a stack frame can point at. */
const frameNodeTypes = new Set([
  'CallExpression',
  'OptionalCallExpression',
  'MemberExpression',
  'OptionalMemberExpression',
  'NewExpression',
  'AwaitExpression',
  'ExpressionStatement',
  'ReturnStatement',
  'ThrowStatement',
]);

/**
 * A Babel plugin that appends a `CodePositions` table to the code. The table is needed because
 * translation moves lines, and the Babel in jiti cannot produce source maps. To build it, the code
 * is parsed again, and each syntax node is paired with the node that it was generated from.
 */
function appendPositions(babel: Babel): object {
  type Generate = (root: SyntaxNode, options: object, source: string) => { readonly code: string };
  return {
    generatorOverride: (root: SyntaxNode, options: object, source: string, generate: Generate) => {
      const { code } = generate(root, options, source);
      const table = pairPositions(positionsInTree(babel, root), positionsInCode(babel, code));
      return { code: `${code}${positionsMarker}${JSON.stringify(table)}` };
    },
  };
}

/**
 * The start positions of syntax nodes, with columns counted from 0. A node that a plugin has added
 * has no position.
 */
type NodePositions = readonly ({ readonly line: number; readonly column: number } | undefined)[];

function positionsInTree({ types }: Babel, root: SyntaxNode): NodePositions {
  const nodes: SyntaxNode[] = [];
  types.traverseFast(root, (node) => {
    if (frameNodeTypes.has(node.type)) {
      nodes.push(node);
    }
  });
  // In `a.b`, a stack frame points at `b`.
  return nodes.map((node) => (node.property ?? node).loc?.start);
}

function positionsInCode(babel: Babel, code: string): NodePositions {
  const parserOpts = { errorRecovery: true, allowAwaitOutsideFunction: true };
  try {
    const root = babel.parseSync(code, { configFile: false, babelrc: false, sourceType: 'script', parserOpts });
    return positionsInTree(babel, root);
  } catch {
    // Ignore Babel's parse error, and do without positions. If the code is invalid, V8 will report
    // that when it compiles the code.
    return [];
  }
}

function pairPositions(inFile: NodePositions, inCode: NodePositions): CodePositions {
  if (inFile.length !== inCode.length) {
    return [];
  }
  return inCode.flatMap((to, index) => {
    const from = inFile[index];
    return to && from ? [[to.line, to.column + 1, from.line, from.column + 1] as const] : [];
  });
}

interface ModulePath {
  readonly node: SyntaxNode & { readonly callee?: { name?: string }; readonly meta?: { readonly name: string } };
  replaceWithSourceString(code: string): void;
}

/**
 * A Babel plugin that runs after jiti's own translation. It redirects two things to the
 * simulation's module loader: any remaining `import.meta`, and the `require` calls that jiti has
 * generated for `import` statements.
 */
function useLoader(): object {
  const visitor = {
    MetaProperty: (path: ModulePath) => {
      if (path.node.meta?.name === 'import') {
        path.replaceWithSourceString('raftChaosMeta()');
      }
    },
    CallExpression: ({ node: { callee, loc } }: ModulePath) => {
      // A `require` call without a source location was generated by jiti, not written by the user.
      if (callee?.name === 'require' && !loc) {
        callee.name = 'raftChaosImportSync';
      }
    },
  };
  return { post: (file: { path: { traverse(visitor: object): void } }) => file.path.traverse(visitor) };
}

interface ImportPath {
  readonly node: {
    readonly source: { readonly value: string };
    readonly specifiers: readonly { readonly type: string; readonly imported?: { name?: string; value?: string } }[];
  };
  insertAfter(statement: object): void;
}

/**
 * A Babel plugin that passes the names of each import to the loader, which throws as Node.js does
 * if a name is not exported. Only imports with relative paths are checked.
 */
function checkImports({ template }: Babel): object {
  return {
    visitor: {
      ImportDeclaration: (path: ImportPath) => {
        const named = path.node.specifiers.filter(({ type }) => type !== 'ImportNamespaceSpecifier');
        const names = named.map(({ imported }) => imported?.name ?? imported?.value ?? 'default');
        if (names.length === 0 || !path.node.source.value.startsWith('.')) {
          return;
        }
        const args = JSON.stringify([path.node.source.value, names]);
        path.insertAfter(template.statement.ast(`await jitiImport(...${args});`));
      },
    },
  };
}
