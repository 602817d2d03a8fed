import { createHash } from 'node:crypto';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, relative } from 'node:path';
import type TypeScript from 'typescript';
import { withoutWatchdog } from '../../base/subprocess/watchdog.ts';
import { isInPackage, packageType } from '../../system/program.ts';
import { cachedCode } from './code-cache.ts';
import { findTsconfig, loadTypeScript, projectOptions } from './tsconfig.ts';

/** JavaScript with an inline source map, or the message of a syntax error. */
type Output = { readonly code: string } | { readonly error: string };

/** The result of compiling a file together with those that it imports. */
interface Compilation {
  /**
   * The digest of each file that the compiler read or looked for, and null for each missing folder,
   * keyed by path.
   */
  readonly inputs: Readonly<Record<string, string | null>>;
  readonly outputs: Readonly<Record<string, Output>>;
}

const decoratorPattern = /(^|[({,;])\s*@[\w$]/m;

export function isTypeScript(file: string): boolean {
  return /\.[cm]?tsx?$/.test(file);
}

/**
 * Compiles TypeScript as its project's tsconfig.json says, without checking types. A file is
 * compiled together with its imports, because its output depends on their types: if a decorated
 * field has an imported string enum as its type, `emitDecoratorMetadata` must emit `String`. A
 * compiler caches what it reads, so it does not notice later edits to a file.
 */
export class TypeScriptCompiler {
  readonly #outputs = new Map<string, Output>();
  readonly #digests = new Map<string, string | null>();
  /**
   * Caches parsed files, so that packages' type declarations are not parsed again for each file
   * that a program loads dynamically. The reference is weak, because the cache can take hundreds of
   * megabytes.
   */
  #parsedFiles = new WeakRef(new Map<string, TypeScript.SourceFile | undefined>());

  /** The user's TypeScript and JavaScript files that the compiled files import. */
  get importedFiles(): readonly string[] {
    const files = [...this.#digests].filter(([, digest]) => digest !== null).map(([file]) => file);
    return files.filter((file) => !isInPackage(file) && /(?<!\.d)\.[cm]?[jt]sx?$/.test(file));
  }

  /**
   * Returns the JavaScript for a file, with the import aliases of tsconfig.json's `paths` rewritten
   * to relative paths. Returns null if stripping the types is enough, because there is neither a
   * tsconfig.json nor a decorator. Throws a SyntaxError, or a UsageError for a broken
   * tsconfig.json.
   */
  compile(file: string): string | null {
    if (!isTypeScript(file)) {
      return null;
    }
    const tsconfig = findTsconfig(file);
    if (tsconfig === undefined && !decoratorPattern.test(readFileSync(file, 'utf8'))) {
      return null;
    }

    if (!this.#outputs.has(file)) {
      const { outputs } = this.#compileOrReadCache(file);
      for (const [path, output] of Object.entries(outputs)) {
        this.#outputs.set(path, output);
      }
    }

    // A declaration file has no output.
    const output = this.#outputs.get(file) ?? { code: '' };
    if ('error' in output) {
      throw new SyntaxError(output.error);
    }
    return output.code;
  }

  #compileOrReadCache(file: string): Compilation {
    const key = [compilerVersion(), file, findTsconfig(file), packageType(file)];
    const compile = (): string => JSON.stringify(withoutWatchdog(() => this.#compileWithImports(file)));
    return JSON.parse(cachedCode(key, compile, (cached) => this.#isUpToDate(JSON.parse(cached))));
  }

  #isUpToDate({ inputs }: Compilation): boolean {
    return Object.entries(inputs).every(([path, digest]) => this.#digest(path) === digest);
  }

  /**
   * Returns a hash of a file's content, or null if the path is missing. A path that ends with a
   * slash stands for a folder.
   */
  #digest(path: string): string | null {
    return this.#digests.getOrInsertComputed(path, () => {
      if (path.endsWith('/')) {
        return existsSync(path) ? 'folder' : null;
      }
      try {
        return createHash('sha1').update(readFileSync(path)).digest('base64');
      } catch {
        return null;
      }
    });
  }

  #compileWithImports(root: string): Compilation {
    const ts = loadTypeScript();

    // Record every path that the compiler looks at: a change to any of them makes the cache stale.
    const inputs: Record<string, string | null> = {};
    const fileExists = (path: string): boolean => {
      inputs[path] = this.#digest(path);
      return inputs[path] !== null;
    };
    const readFile = (path: string) => (fileExists(path) ? ts.sys.readFile(path) : undefined);

    const project = projectOptions(root, { ...ts.sys, readFile });
    const options = emitOptions(project, root);
    // Record missing folders too. The compiler looks for no files in them, but a code generator or
    // an installation may create them later.
    const directoryExists = (path: string): boolean => ts.sys.directoryExists(path) || fileExists(`${path}/`);
    const host = { ...ts.createCompilerHost(options), fileExists, directoryExists, readFile };
    const program = this.#createProgram(root, options, host);

    const isOfProject = (file: string): boolean =>
      isTypeScript(file) && findTsconfig(file) === findTsconfig(root) && packageType(file) === packageType(root);
    const outputs: Record<string, Output> = {};
    for (const source of program.getSourceFiles()) {
      const { fileName, isDeclarationFile } = source;
      if (isDeclarationFile || this.#outputs.has(fileName) || !isOfProject(fileName)) {
        continue;
      }
      const output = emit(program, source, host, project);
      if (output !== undefined) {
        outputs[fileName] = output;
      }
    }
    return { inputs, outputs };
  }

  /**
   * Loads `root` and its imports. The type declarations of packages take seconds to load, so they
   * are left out unless the metadata of decorators or a `const enum` needs them.
   */
  #createProgram(root: string, options: TypeScript.CompilerOptions, host: TypeScript.CompilerHost) {
    const ts = loadTypeScript();
    const parsedFiles = this.#parsedFiles.deref() ?? new Map();
    this.#parsedFiles = new WeakRef(parsedFiles);
    const create = (isIncluded: (file: string) => boolean) =>
      ts.createProgram([root], options, {
        ...host,
        getSourceFile: (file, format) => {
          if (!isIncluded(file) || !host.fileExists(file)) {
            return undefined;
          }
          const key = JSON.stringify([file, options]);
          return parsedFiles.getOrInsertComputed(key, () => host.getSourceFile(file, format));
        },
      });

    const hasConstEnum = (file: string): boolean => /\bconst enum /.test(host.readFile(file) ?? '');
    const program = create((file) => !isInPackage(file) || file === root || hasConstEnum(file));
    const hasDecorators = program.getSourceFiles().some(({ text }) => decoratorPattern.test(text));
    return options.emitDecoratorMetadata === true && hasDecorators ? create(() => true) : program;
  }
}

let version: readonly string[] | undefined;

/** The texts whose change makes the cache stale: TypeScript's manifest, and our own code. */
function compilerVersion(): readonly string[] {
  const manifest = createRequire(import.meta.url).resolve('typescript/package.json');
  const ownFiles = [import.meta.url, import.meta.url.replace(/typescript-compiler(?=\.\w+$)/, 'tsconfig')].map(
    (url) => new URL(url),
  );
  version ??= [manifest, ...ownFiles].map((file) => readFileSync(file, 'utf8'));
  return version;
}

/** The prefixes of the compiler options that only control which files are written, and where. */
const outputOptionPrefixes = [
  'noEmit',
  'out',
  'declaration',
  'emitDeclaration',
  'composite',
  'incremental',
  'source',
  'mapRoot',
  'inline',
];

function isOutputOption(name: string): boolean {
  return outputOptionPrefixes.some((prefix) => name.startsWith(prefix));
}

/**
 * Adapts a project's options, so that each file gets self-contained code that every supported
 * Node.js can run.
 */
function emitOptions(project: TypeScript.CompilerOptions, file: string): TypeScript.CompilerOptions {
  const { JsxEmit, ModuleKind, ModuleResolutionKind, ScriptTarget } = loadTypeScript();
  const { module = ModuleKind.Preserve, target = ScriptTarget.ES2022, jsx = JsxEmit.Preserve } = project;
  const followsNode = module >= ModuleKind.Node16 && module <= ModuleKind.NodeNext;
  const isCommonJs = module === ModuleKind.CommonJS && packageType(file) !== 'module';
  const moduleOptions = followsNode
    ? {}
    : {
        module: isCommonJs ? module : ModuleKind.Preserve,
        moduleResolution: ModuleResolutionKind.Bundler,
      };

  return {
    ...Object.fromEntries(Object.entries(project).filter(([name]) => !isOutputOption(name))),
    ...moduleOptions,
    target: ScriptTarget.ES2022,
    useDefineForClassFields: project.useDefineForClassFields ?? target >= ScriptTarget.ES2022,
    jsx: jsx === JsxEmit.Preserve ? JsxEmit.ReactJSX : jsx,
    esModuleInterop: true,
    importHelpers: false,
    preserveConstEnums: true,
    rewriteRelativeImportExtensions: false,
    suppressOutputPathCheck: true,
    inlineSourceMap: true,
    noCheck: true,
    types: [],
  };
}

/**
 * Generates the JavaScript for one file. Returns undefined for a file that was imported as a
 * package, which TypeScript does not emit.
 */
function emit(
  program: TypeScript.Program,
  source: TypeScript.SourceFile,
  host: TypeScript.CompilerHost,
  project: TypeScript.CompilerOptions,
): Output | undefined {
  const [error] = program.getSyntacticDiagnostics(source);
  if (error !== undefined) {
    const { line, character } = source.getLineAndCharacterOfPosition(error.start);
    const message = loadTypeScript().flattenDiagnosticMessageText(error.messageText, ' ');
    return { error: `${message} (${source.fileName}:${line + 1}:${character + 1})` };
  }

  let output: Output | undefined;
  const write = (_: string, code: string): void => {
    output = { code: project.esModuleInterop === false ? withoutImportStar(code) : code };
  };
  program.emit(source, write, undefined, false, { after: [rewriteAliases(host)] });
  return output;
}

/**
 * Removes the helper `__importStar`, for projects without `esModuleInterop`. There, `import * as f`
 * must yield the module itself, so that `f()` works. The helper is there because `emitOptions`
 * always turns `esModuleInterop` on, so that default imports work as they do under the `tsx`
 * runner. The helper is replaced by spaces to preserve the columns.
 */
function withoutImportStar(code: string): string {
  return code.replace(/__importStar(?=\(require)/g, (name) => ' '.repeat(name.length));
}

/**
 * A transformer that rewrites aliases from `paths` or `baseUrl` to relative paths, as tsc-alias and
 * Nest's CLI do. It also turns `./config` into `./config.ts`, because Node.js would otherwise
 * prefer a `config.json` or a stale `config.js`.
 */
function rewriteAliases(host: TypeScript.CompilerHost): TypeScript.TransformerFactory<TypeScript.SourceFile> {
  const ts = loadTypeScript();

  return (context) => (source) => {
    const rewrite = ({ text }: TypeScript.StringLiteral): TypeScript.Node => {
      const target = resolveAlias(text, source.fileName, context.getCompilerOptions(), host);
      return ts.factory.createStringLiteral(target === null ? text : `./${relative(dirname(source.fileName), target)}`);
    };
    const visit = <Node extends TypeScript.Node>(node: Node): Node =>
      ts.visitEachChild(
        node,
        (child) => (ts.isStringLiteral(child) && child === specifierOf(ts, node) ? rewrite(child) : visit(child)),
        context,
      );
    return visit(source);
  };
}

/** The node that names the module in an import, a re-export or a `require`. */
function specifierOf(ts: ReturnType<typeof loadTypeScript>, node: TypeScript.Node): TypeScript.Node | undefined {
  if (ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) {
    return node.moduleSpecifier;
  }
  if (!ts.isCallExpression(node)) {
    return undefined;
  }
  const { expression: callee } = node;
  const isRequire = ts.isIdentifier(callee) && callee.text === 'require';
  return isRequire || callee.kind === ts.SyntaxKind.ImportKeyword ? node.arguments[0] : undefined;
}

/**
 * Returns the file whose path should replace an import specifier, or null to keep the specifier.
 */
function resolveAlias(
  specifier: string,
  importer: string,
  options: TypeScript.CompilerOptions,
  host: TypeScript.CompilerHost,
): string | null {
  const isRelative = specifier.startsWith('.');
  if (isBuiltin(specifier) || (!isRelative && (options.paths ?? options.baseUrl) === undefined)) {
    return null;
  }
  const runtimeOptions = { ...options, noDtsResolution: true, resolveJsonModule: true };
  const { resolvedModule } = loadTypeScript().resolveModuleName(specifier, importer, runtimeOptions, host);
  if (resolvedModule?.isExternalLibraryImport !== false) {
    return null;
  }
  const { resolvedFileName: file } = resolvedModule;
  if (!isRelative) {
    return realpathSync(file);
  }
  return isTypeScript(file) ? file : null;
}
