import { createRequire, isBuiltin } from 'node:module';
import { basename, dirname, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { getOrCreate } from '../../base/multimap.ts';
import { builtFolder } from '../../base/real/package-folder.ts';
import { runAsHarness } from './current.ts';
import { globalNames, type SimGlobals } from './globals.ts';
import { getCompiledCode, getSource, loadJson } from './program-source.ts';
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

/** An ES module that is still loading, and the module it is waiting for. */
interface PendingModule {
  done: Promise<unknown>;
  waitsFor: string | null;
}

export interface ModuleLoaderOptions {
  readonly globals: SimGlobals;
  /** Returns the program's version of a built-in Node module. `name` excludes the `node:` prefix. */
  readonly builtin: (name: string) => unknown;
  /** Called with the location of each executed block in the program's own code, such as `server.ts:12`. Null if coverage is not needed. */
  readonly reached: ((location: string) => void) | null;
  /** Called once a module's synchronous code has run. */
  readonly onLoad: (file: string, exports: unknown) => void;
  /** Returns the exports of a file that the simulator replaces, such as a native add-on, or else undefined. */
  readonly substitute: (file: string) => unknown;
  /** Modules that the harness provides to the program, keyed by import specifier or by file. */
  readonly providedModules: ReadonlyMap<string, unknown> | undefined;
}

/** Metadata shared by all copies of a module. */
interface ModuleInfo {
  /** The module's real `require`, used to resolve packages. */
  readonly realRequire: NodeJS.Require;
  /** The resolved paths of its imports, keyed by specifier. */
  readonly resolvedImports: Map<string, string>;
  readonly folder: string;
  /** The folders in which the module looks for packages, like `module.paths`. */
  readonly paths: readonly string[];
  /** Whether the module is part of the program's own code, and not of a package. */
  readonly isUserCode: boolean;
}

/** All processes on this thread share this cache, because a program may load hundreds of modules at each of its starts. */
const moduleInfoCache = new Map<string, ModuleInfo>();

function getModuleInfo(file: string): ModuleInfo {
  return getOrCreate(moduleInfoCache, file, () => {
    const folder = dirname(file);
    const isUserCode = !folder.split(sep).includes('node_modules') && !folder.startsWith(builtFolder);
    const realRequire = createRequire(file);
    return { realRequire, resolvedImports: new Map(), folder, paths: realRequire.resolve.paths('') ?? [], isUserCode };
  });
}

/** undici's table of header names. It never changes and takes a millisecond to build, so all processes share one copy. */
const headerTableFile = createRequire(import.meta.url).resolve('undici/lib/core/tree.js');

function resolveFile(id: string, importer: string): string {
  const path = id.startsWith('file:') ? fileURLToPath(id) : id;
  const { realRequire } = getModuleInfo(importer);
  try {
    return realRequire.resolve(path);
  } catch (error) {
    // This version of Node does not have the module. Let Node throw its usual error, which packages recognize.
    if (id.startsWith('node:')) realRequire(id);
    // Node's `require` cannot resolve TypeScript files or ESM-only packages, so fall back to the `import` resolution rules.
    const resolved = transpiler.esmResolve(path, { parentURL: pathToFileURL(importer).href, try: true });
    if (resolved === undefined) throw error;
    return fileURLToPath(resolved);
  }
}

/** The modules loaded by one process. As in real Node, each process has its own copies. */
export class ModuleLoader {
  readonly #options: ModuleLoaderOptions;
  readonly #modules: Record<string, ProgramModule> = Object.create(null);
  readonly #loading = new Map<string, PendingModule>();
  readonly #namespaces = new WeakMap<object, object>();
  #main: ProgramModule | undefined;

  constructor(options: ModuleLoaderOptions) {
    this.#options = options;
  }

  /** Creates the `require` function for the module `importer`. */
  requireFrom(importer: string): NodeJS.Require {
    const { resolve, extensions } = getModuleInfo(importer).realRequire;
    const require = (id: string): unknown => this.#findProvided(id) ?? this.#load(this.#resolve(id, importer), null);
    return Object.assign(require, {
      resolve: Object.assign((id: string) => (isBuiltin(id) ? id : this.#resolve(id, importer)), {
        paths: resolve.paths,
      }),
      cache: this.#modules,
      main: this.#main,
      extensions,
    }) as unknown as NodeJS.Require;
  }

  /** Runs the process's entry module and resolves to its exports. */
  async runMain(file: string): Promise<unknown> {
    if (!getSource(file).isAsync) return this.#load(file, null);
    await this.#startLoading(file).done;
    return this.#modules[file]?.exports;
  }

  /** Loads a module as `import` does, and resolves to its namespace. Rejects with a SyntaxError if an ES module lacks one of `names`. */
  async import(id: string, importer: string, names: readonly string[] = []): Promise<unknown> {
    const builtin = this.#findProvided(id);
    if (builtin !== undefined) return this.#namespaceOf(builtin, importer);
    const file = this.#resolve(id, importer);
    const provided = this.#options.providedModules?.get(file);
    if (provided !== undefined) return this.#namespaceOf(provided, importer);
    const source = /\.(json|node)$/.test(file) ? null : getSource(file);
    if (source?.isAsync !== true || (this.#modules[file] !== undefined && !this.#loading.has(file))) {
      const exports = this.#load(file, null);
      return source?.hasNamespace === true ? exports : this.#namespaceOf(exports, importer);
    }
    const loading = this.#loading.get(file) ?? this.#startLoading(file);
    if (!this.#isCircular(file, importer)) {
      const importerState = this.#loading.get(importer);
      if (importerState !== undefined) importerState.waitsFor = file;
      await loading.done;
      if (importerState !== undefined) importerState.waitsFor = null;
      const missing = names.find((name) => !Object.hasOwn(this.#modules[file]?.exports ?? {}, name));
      if (missing !== undefined)
        throw new SyntaxError(
          `The requested module '${id}' does not provide an export named '${missing}' (${importer})`,
        );
    }
    return this.#modules[file]?.exports;
  }

  #startLoading(file: string): PendingModule {
    // Register the module before loading it, because it may import itself indirectly.
    const loading = { done: Promise.resolve<unknown>(null), waitsFor: null };
    this.#loading.set(file, loading);
    loading.done = Promise.resolve(this.#evaluate(file, false, null));
    return loading;
  }

  /**
   * Whether an import is circular, meaning that `file` is already waiting, directly or indirectly, for `importer` to load. Waiting for `file` would
   * then deadlock, so the importer gets whatever `file` has exported so far.
   */
  #isCircular(file: string, importer: string): boolean {
    let waiting: string | null = file;
    while (waiting !== null && waiting !== importer) waiting = this.#loading.get(waiting)?.waitsFor ?? null;
    return waiting === importer;
  }

  /** Returns a module provided by Node or the harness, or undefined if `id` refers to one of the program's files. */
  #findProvided(id: string): unknown {
    return (
      this.#options.providedModules?.get(id) ??
      (isBuiltin(id) ? this.#options.builtin(id.replace(/^node:/, '')) : undefined)
    );
  }

  #resolve(id: string, importer: string): string {
    return getOrCreate(getModuleInfo(importer).resolvedImports, id, () =>
      runAsHarness(() => resolveFile(id, importer)),
    );
  }

  #load(file: string, parent: ProgramModule | null): unknown {
    const cached = this.#modules[file];
    if (cached !== undefined) return cached.exports;
    if (this.#options.providedModules?.has(file) === true) return this.#options.providedModules.get(file);
    if (file === headerTableFile) return getModuleInfo(file).realRequire(file);
    const substitute = this.#options.substitute(file);
    if (substitute !== undefined) return substitute;
    this.#evaluate(file, true, parent);
    return this.#modules[file]?.exports;
  }

  /** Runs a module. Returns a promise if the module is asynchronous. */
  #evaluate(file: string, mustBeSync: boolean, parent: ProgramModule | null): unknown {
    const require = this.requireFrom(file);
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
      require,
    };
    this.#main ??= module;
    this.#modules[file] = module;
    try {
      const isJson = file.endsWith('.json');
      if (isJson) module.exports = loadJson(file);
      const result = isJson ? undefined : this.#runCode(module, require, mustBeSync);
      module.loaded = true;
      this.#options.onLoad(file, module.exports);
      return result;
    } catch (error) {
      delete this.#modules[file];
      throw error;
    }
  }

  #runCode(module: ProgramModule, require: NodeJS.Require, mustBeSync: boolean): unknown {
    const { filename, path, exports } = module;
    const { globals, reached } = this.#options;
    // The code is instrumented even if nobody needs coverage, so that a single run executes the same code as a run of a swarm.
    const factory = getCompiledCode(filename, { mustBeSync, isInstrumented: getModuleInfo(filename).isUserCode });
    const code = factory(...globalNames.map((name) => globals[name]));
    const reported = new Set<number>();
    const report = (line: number): void => {
      if (reached === null || reported.has(line)) return;
      reported.add(line);
      reached(`${basename(filename)}:${line}`);
    };
    const importModule = (id: string, names?: unknown): Promise<unknown> =>
      this.import(id, filename, Array.isArray(names) ? names : []);
    const resolveModule = (id: string): string => pathToFileURL(this.#resolve(id, filename)).href;
    return Reflect.apply(code, exports, [
      exports,
      require,
      module,
      filename,
      path,
      importModule,
      resolveModule,
      report,
    ]);
  }

  /** The namespace object that `import * as` returns for a CommonJS or built-in module. */
  #namespaceOf(exports: unknown, importer: string): unknown {
    const isTranspiled = (exports as { readonly __esModule?: unknown } | null | undefined)?.__esModule === true;
    if (isTranspiled && getSource(importer).usesEsModuleInterop) return exports;
    const isObject = (typeof exports === 'object' && exports !== null) || typeof exports === 'function';
    if (!isObject) return { __esModule: true, default: exports };
    return getOrCreate(this.#namespaces, exports, () =>
      Object.create(exports, { __esModule: { value: true }, default: { value: exports, enumerable: true } }),
    );
  }
}
