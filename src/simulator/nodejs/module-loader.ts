// `require` and `import` for a simulated process.
//
// Node's own loader evaluates a module once per thread, with the real globals. Here each process
// evaluates its own copy, with its own globals and built-in modules. Only resolved paths and
// compiled code (program-source.ts) are shared. An ES module has been translated to a function that
// fills `exports`: an asynchronous one for `import`, and a synchronous one for `require`.
//
// Modules come from the real disk, except those that were written to the machine's simulated disk.

import { realpathSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { basename, dirname, join, resolve as resolvePath, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { errorCode } from '../../base/errors.ts';
import type { FileSystem } from '../../base/ports/file-system.ts';
import { builtFolder } from '../../base/real/package-folder.ts';
import { type BuiltinChanges, findAssignedBuiltins } from './builtin-changes.ts';
import { runAsHarness } from './current.ts';
import { globalNames, type SimGlobals } from './globals.ts';
import type { Preloads } from './node-options.ts';
import {
  compileWritten,
  getCompiledCode,
  getSource,
  loadJson,
  type ProgramSource,
  parseSource,
} from './program-source.ts';
import { typeScriptLine } from './source-maps.ts';
import { transpiler } from './transpile.ts';

/** A program's module, as it appears in `require.cache`. */
interface ProgramModule {
  exports: unknown;
  readonly id: string;
  readonly filename: string;
  readonly path: string;
  loaded: boolean;
  readonly children: readonly ProgramModule[];
  readonly paths: readonly string[];
  readonly parent: ProgramModule | null;
  require: ((id: string) => unknown) | null;
}

/** The loading of an ES module. `waitsFor` is the file whose import currently holds it up. */
interface AsyncLoad {
  done: Promise<unknown>;
  waitsFor: string | null;
}

export interface ModuleLoaderOptions {
  readonly globals: SimGlobals;
  readonly files: Pick<FileSystem, 'ownContent'>;
  /** Hides this process's changes to built-in objects, such as prototypes, from other processes. */
  readonly builtinChanges: BuiltinChanges;
  /**
   * Returns the program's version of a built-in Node module. `name` excludes the `node:` prefix.
   */
  readonly builtin: (name: string) => unknown;
  /**
   * Called with the location of each executed block in the program's own code, such as
   * `server.ts:12`. Null if coverage is not needed.
   */
  readonly reached: ((location: string) => void) | null;
  /** Called once a module's synchronous code has run. */
  readonly onLoad: (file: string, exports: unknown) => void;
  /**
   * Returns the exports of a file that the simulator replaces, such as a native add-on, or else
   * undefined.
   */
  readonly substitute: (file: string) => unknown;
  /** Modules that the harness provides to the program, keyed by import specifier or by file. */
  readonly providedModules: ReadonlyMap<string, unknown> | undefined;
}

/** Metadata shared by all copies of a module. */
interface ModuleInfo {
  /** The module's real `require`, used to resolve packages. */
  readonly realRequire: NodeJS.Require;
  /** The resolved paths of its imports, keyed by specifier. */
  readonly resolvedImports: Readonly<Record<Condition, Map<string, string>>>;
  readonly folder: string;
  /** The folders in which the module looks for packages, like `module.paths`. */
  readonly paths: readonly string[];
  /** Whether the module is part of the program's own code, and not of a package. */
  readonly isUserCode: boolean;
  /**
   * The properties of built-in objects that the module assigns to, such as
   * `BigInt.prototype.toJSON`. They are found in its source when the module first runs.
   */
  assignedBuiltins?: ReturnType<typeof findAssignedBuiltins>;
}

/**
 * All processes on this thread share this cache, because a program may load hundreds of modules at
 * each of its starts.
 */
const moduleInfoCache = new Map<string, ModuleInfo>();

function getModuleInfo(file: string): ModuleInfo {
  return moduleInfoCache.getOrInsertComputed(file, () => {
    const folder = dirname(file);
    const isUserCode = !folder.split(sep).includes('node_modules') && !folder.startsWith(builtFolder);
    const realRequire = createRequire(file);
    return {
      realRequire,
      resolvedImports: { import: new Map(), require: new Map() },
      folder,
      paths: realRequire.resolve.paths('') ?? [],
      isUserCode,
    };
  });
}

/** The condition that selects among a package's `exports`. */
type Condition = 'import' | 'require';

function resolveFile(id: string, importer: string, condition: Condition): string {
  const path = id.startsWith('file:') ? fileURLToPath(id) : id;
  const { realRequire } = getModuleInfo(importer);

  try {
    const isPackageImport = condition === 'import' && /^[@#\w]/.test(path);
    const imported = isPackageImport ? resolveByImportRules(path, importer) : undefined;
    return imported ?? realRequire.resolve(path);
  } catch (error) {
    // This version of Node does not have the module. Let Node throw its usual error, which packages
    // recognize.
    if (id.startsWith('node:')) {
      realRequire(id);
    }
    // Node's `require` cannot resolve TypeScript files or ESM-only packages, so fall back to the
    // `import` resolution rules.
    const resolved = resolveByImportRules(path, importer);
    if (resolved !== undefined) {
      return resolved;
    }
    const isMissingImport = condition === 'import' && errorCode(error) === 'MODULE_NOT_FOUND';
    throw isMissingImport ? Object.assign(error as Error, { code: 'ERR_MODULE_NOT_FOUND' }) : error;
  }
}

/** The files that a path may mean, in Node's order. The name of a package has none. */
function candidateFiles(id: string, importer: string): readonly string[] {
  const path = id.startsWith('file:') ? fileURLToPath(id) : id;
  const suffixes = /^\.{0,2}(\/|$)/.test(path) ? ['', '.js', '.json', '/index.js', '/index.json'] : [];
  return suffixes.map((suffix) => resolvePath(dirname(importer), path) + suffix);
}

/** Returns undefined if `import` would find no file. */
function resolveByImportRules(id: string, importer: string): string | undefined {
  const parentURL = pathToFileURL(importer).href;
  const url = transpiler.esmResolve(id, { parentURL, conditions: ['node', 'module-sync', 'import'], try: true });
  return url?.startsWith('file:') ? realpathSync(fileURLToPath(url)) : undefined;
}

/** The modules loaded by one process. As in real Node, each process has its own copies. */
export class ModuleLoader {
  readonly #options: ModuleLoaderOptions;
  readonly #modules: Record<string, ProgramModule> = Object.create(null);
  /** The modules whose asynchronous loading has begun. They stay here after it has finished. */
  readonly #asyncLoads = new Map<string, AsyncLoad>();
  /** What each module was loaded from. The program may have changed or removed the file since. */
  readonly #sources = new Map<string, ProgramSource>();
  readonly #namespaces = new WeakMap<object, object>();
  /**
   * A copy of `require.extensions`, so that a program's hooks do not reach the real `require`. The
   * hooks are never called: they typically compile TypeScript, which this loader does anyway.
   */
  readonly #extensions = { ...createRequire(import.meta.url).extensions };
  readonly #moduleBuiltin: { _resolveFilename(id: string, parent: Partial<ProgramModule>): string };
  #mainFile = '';

  constructor(options: ModuleLoaderOptions) {
    this.#options = options;
    this.#moduleBuiltin = Object.assign(options.builtin('module') as object, {
      _cache: this.#modules,
      _extensions: this.#extensions,
      _resolveFilename: (id: string, parent?: Partial<ProgramModule>) =>
        isBuiltin(id) ? id : this.#resolve(id, parent?.filename ?? this.#mainFile, 'require'),
    });
  }

  /** Creates the `require` function for the module `importer`. */
  requireFrom(importer: string): NodeJS.Require {
    const { resolve: realResolve } = getModuleInfo(importer).realRequire;
    const require = (id: string): unknown => this.#findProvided(id) ?? this.#require(id, importer);
    const resolve = (id: string, options?: NodeJS.RequireResolveOptions): string =>
      isBuiltin(id) || options?.paths ? realResolve(id, options) : this.#resolveThroughHooks(id, importer);
    return Object.assign(require, {
      resolve: Object.assign(resolve, { paths: realResolve.paths }),
      cache: this.#modules,
      main: this.#modules[this.#mainFile],
      extensions: this.#extensions,
    }) as unknown as NodeJS.Require;
  }

  /**
   * Runs the preloads (the modules of `--require` and `--import`), and then the process's entry
   * module. Resolves to the entry module's exports.
   */
  async runMain(path: string, cwd: string, { requires, imports }: Preloads): Promise<unknown> {
    // Preloads are resolved as if a file in the working directory had asked for them.
    const preloader = join(cwd, 'NODE_OPTIONS');
    for (const id of requires) {
      this.requireFrom(preloader)(id);
    }
    for (const id of imports) {
      await this.import(id, preloader);
    }

    const file = realpathSync(path);
    this.#mainFile = file;
    if (!this.#sourceOf(file).isAsync) {
      return this.#loadSync(file, null);
    }
    await this.#startLoading(file).done;
    return this.#modules[file]?.exports;
  }

  #require(id: string, importer: string): unknown {
    const exports = this.#loadSync(this.#resolveThroughHooks(id, importer), this.#modules[importer] ?? null);
    // An ES module may choose what `require` returns, with an export of this name.
    return Object.hasOwn(exports ?? {}, 'module.exports') ? Reflect.get(exports as object, 'module.exports') : exports;
  }

  /**
   * Imports a module synchronously, and returns its namespace. This serves modules that need no
   * asynchronous loading, and the `import` statements in an ES module that `require` is loading.
   */
  #importSync(id: string, importer: string): unknown {
    const provided = this.#findProvided(id);
    if (provided !== undefined) {
      return this.#namespaceOf(provided, importer);
    }
    const file = this.#resolve(id, importer, 'import');
    const exports = this.#loadSync(file, null);
    // The exports of an ES module or TypeScript file are a namespace already.
    const hasNamespace = this.#modules[file] !== undefined && !isJsonOrAddOn(file) && this.#sourceOf(file).hasNamespace;
    return hasNamespace ? exports : this.#namespaceOf(exports, importer);
  }

  /**
   * Loads a module as `import` does, and resolves to its namespace. Rejects with a SyntaxError if
   * an ES module lacks one of `names`.
   */
  async import(id: string, importer: string, names: readonly string[] = []): Promise<unknown> {
    if (this.#findProvided(id) !== undefined) {
      return this.#importSync(id, importer);
    }
    const file = this.#resolve(id, importer, 'import');
    const isAsync = !this.#options.providedModules?.has(file) && !isJsonOrAddOn(file) && this.#sourceOf(file).isAsync;
    const wasLoadedSync = file in this.#modules && !this.#asyncLoads.has(file);
    if (!isAsync || wasLoadedSync) {
      return this.#importSync(id, importer);
    }
    if (this.#isCircular(file, importer)) {
      return this.#modules[file]?.exports;
    }

    const importerState = this.#asyncLoads.get(importer);
    if (importerState !== undefined) {
      importerState.waitsFor = file;
    }
    // Start loading only after setting `waitsFor`, because the module's first import may already
    // lead back to the importer.
    const pending = this.#asyncLoads.get(file) ?? this.#startLoading(file);
    await pending.done;
    if (importerState !== undefined) {
      importerState.waitsFor = null;
    }

    const missing = names.find((name) => !Object.hasOwn(this.#modules[file]?.exports ?? {}, name));
    if (missing !== undefined) {
      throw new SyntaxError(`The requested module '${id}' does not provide an export named '${missing}' (${importer})`);
    }
    return this.#modules[file]?.exports;
  }

  #startLoading(file: string): AsyncLoad {
    // Register the module before loading it, because it may import itself indirectly.
    const loading = { done: Promise.resolve<unknown>(null), waitsFor: null };
    this.#asyncLoads.set(file, loading);
    loading.done = Promise.resolve(this.#evaluate(file, { mustBeSync: false, parent: null }));
    return loading;
  }

  /**
   * Whether an import is circular, meaning that `file` is already waiting, directly or indirectly,
   * for `importer` to load. Waiting for `file` would then deadlock, so the importer gets whatever
   * `file` has exported so far.
   */
  #isCircular(file: string, importer: string): boolean {
    let waiting: string | null = file;
    while (waiting !== null && waiting !== importer) {
      waiting = this.#asyncLoads.get(waiting)?.waitsFor ?? null;
    }
    return waiting === importer;
  }

  /**
   * Returns a module provided by Node or the harness, or undefined if `id` refers to one of the
   * program's files.
   */
  #findProvided(id: string): unknown {
    return (
      this.#options.providedModules?.get(id) ??
      (isBuiltin(id) ? this.#options.builtin(id.replace(/^node:/, '')) : undefined)
    );
  }

  /**
   * Resolves through `Module._resolveFilename`, which packages such as module-alias and
   * tsconfig-paths wrap to support aliases.
   */
  #resolveThroughHooks(id: string, importer: string): string {
    return this.#moduleBuiltin._resolveFilename(id, this.#modules[importer] ?? { filename: importer, paths: [] });
  }

  #resolve(id: string, importer: string, condition: Condition): string {
    try {
      return getModuleInfo(importer).resolvedImports[condition].getOrInsertComputed(id, () =>
        runAsHarness(() => resolveFile(id, importer, condition)),
      );
    } catch (error) {
      const written = candidateFiles(id, importer).find(
        (file) => file in this.#modules || this.#writtenText(file) !== null,
      );
      if (written === undefined) {
        throw error;
      }
      return written;
    }
  }

  /** Returns null unless the simulated disk has its own version of the file. */
  #writtenText(file: string): string | null {
    const content = this.#options.files.ownContent(file);
    return content && new TextDecoder().decode(content);
  }

  #sourceOf(file: string): ProgramSource {
    const loaded = this.#modules[file] && this.#sources.get(file);
    if (loaded !== undefined) {
      return loaded;
    }
    const written = this.#writtenText(file);
    return written === null ? getSource(file) : parseSource(file, written);
  }

  #loadSync(file: string, parent: ProgramModule | null): unknown {
    const cached = this.#modules[file];
    if (cached !== undefined) {
      return cached.exports;
    }
    if (this.#options.providedModules?.has(file) === true) {
      return this.#options.providedModules.get(file);
    }
    const substitute = this.#options.substitute(file);
    if (substitute !== undefined) {
      return substitute;
    }
    this.#evaluate(file, { mustBeSync: true, parent });
    return this.#modules[file]?.exports;
  }

  /** Runs a module. Returns a promise if the module is asynchronous. */
  #evaluate(file: string, { mustBeSync, parent }: { mustBeSync: boolean; parent: ProgramModule | null }): unknown {
    const { folder, paths } = getModuleInfo(file);
    const module: ProgramModule = {
      exports: {},
      id: file,
      filename: file,
      path: folder,
      loaded: false,
      children: [],
      paths: [...paths],
      parent,
      require: null,
    };
    this.#modules[file] = module;
    const require = this.requireFrom(file);
    module.require = require;

    try {
      let result: unknown;
      if (file.endsWith('.json')) {
        const written = this.#writtenText(file);
        module.exports = written === null ? loadJson(file) : JSON.parse(written);
      } else {
        result = this.#runCode(module, require, mustBeSync);
      }
      module.loaded = true;
      this.#options.onLoad(file, module.exports);
      return result;
    } catch (error) {
      delete this.#modules[file];
      throw error;
    }
  }

  #compile(file: string, mustBeSync: boolean): ReturnType<typeof getCompiledCode> {
    const { builtinChanges } = this.#options;
    const written = this.#writtenText(file);
    const source = written === null ? getSource(file) : parseSource(file, written);
    this.#sources.set(file, source);
    if (written !== null) {
      builtinChanges.watchModule(findAssignedBuiltins(source.text));
      return compileWritten(file, source, mustBeSync);
    }

    const info = getModuleInfo(file);
    // The user's code is instrumented for coverage even if `reached` is null. A seed then executes
    // exactly the same code when it is run alone as it does in a swarm, which measures coverage.
    const factory = getCompiledCode(file, { mustBeSync, isInstrumented: info.isUserCode });
    info.assignedBuiltins ??= info.isUserCode ? findAssignedBuiltins(source.text) : [];
    builtinChanges.watchModule(info.assignedBuiltins);
    return factory;
  }

  #runCode(module: ProgramModule, require: NodeJS.Require, mustBeSync: boolean): unknown {
    const { filename, path, exports } = module;
    const { globals, reached } = this.#options;
    const code = this.#compile(filename, mustBeSync)(...globalNames.map((name) => globals[name]));
    const report = createCoverageReporter(filename, reached);

    const importModule = staggerImports((id, names) => this.import(id, filename, Array.isArray(names) ? names : []));
    const resolveModule = (id: string): string => pathToFileURL(this.#resolve(id, filename, 'import')).href;
    const importMeta = () => ({
      url: pathToFileURL(filename).href,
      filename,
      dirname: path,
      main: filename === this.#mainFile,
      resolve: resolveModule,
    });

    // These are in the order of `moduleParameters` in program-source.ts.
    return Reflect.apply(code, exports, [
      exports,
      require,
      module,
      filename,
      path,
      importModule,
      resolveModule,
      report,
      (id: string) => this.#importSync(id, filename),
      importMeta,
    ]);
  }

  /** The namespace object that `import * as` returns for a CommonJS or built-in module. */
  #namespaceOf(exports: unknown, importer: string): unknown {
    const isTranspiled = (exports as { readonly __esModule?: unknown } | null | undefined)?.__esModule === true;
    // Under TypeScript's `esModuleInterop`, a module compiled from an ES module is not wrapped.
    if (isTranspiled && importer in this.#modules && this.#sourceOf(importer).usesEsModuleInterop) {
      return exports;
    }
    const isObject = (typeof exports === 'object' && exports !== null) || typeof exports === 'function';
    if (!isObject) {
      return { __esModule: true, default: exports };
    }

    return this.#namespaces.getOrInsertComputed(exports, () => {
      // Also define the exports as own properties, because `export *` and `Object.keys` ignore
      // inherited ones.
      const names = Object.keys(exports).map((name) => [
        name,
        { enumerable: true, get: () => Reflect.get(exports, name) },
      ]);
      return Object.create(exports, {
        ...Object.fromEntries(names),
        __esModule: { value: true },
        default: { value: exports, enumerable: true },
      });
    });
  }
}

/** Returns the function that instrumented code calls in each block. It reports a line only once. */
function createCoverageReporter(filename: string, reached: ModuleLoaderOptions['reached']): (line: number) => void {
  const reported = new Set<number>();
  return (line) => {
    if (reached === null || reported.has(line)) {
      return;
    }
    reported.add(line);
    reached(`${basename(filename)}:${typeScriptLine(filename, line)}`);
  };
}

type Import = (id: string, names?: unknown) => Promise<unknown>;

/**
 * Makes each of a module's concurrent imports wait until the earlier ones have loaded as far as
 * they can without I/O. This mimics Node.js, which evaluates one import with all its dependencies
 * before the next. If the imports were interleaved, modules that import each other could run in a
 * different order than in Node.js.
 */
function staggerImports(load: Import): Import {
  let pendingCount = 0;
  let turn: Promise<unknown> = Promise.resolve();
  return async (id, names) => {
    pendingCount += 1;
    if (pendingCount > 1) {
      // Wait until the microtask queue is empty. A `nextTick` callback that is scheduled from a
      // microtask runs only then.
      turn = turn.then(() => new Promise((resolve) => process.nextTick(resolve)));
      await turn;
    }
    try {
      return await load(id, names);
    } finally {
      pendingCount--;
    }
  };
}

function isJsonOrAddOn(file: string): boolean {
  return /\.(json|node)$/.test(file);
}
