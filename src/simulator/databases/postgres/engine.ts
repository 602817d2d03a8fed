import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { isMainThread } from 'node:worker_threads';
import type { PGliteOptions } from '@electric-sql/pglite';
import { present } from '../../../base/assert.ts';
import { UsageError } from '../../../base/errors.ts';
import { encodeMessage, messageType, readColumns, readFields, splitMessages } from '../../tracing/postgres-messages.ts';
import { createdExtensions, installExtension } from './extensions.ts';
import type { ModuleFiles, PostgresModule } from './module.ts';

/** The server's data directory, both in the WebAssembly module and on the simulated disk. */
export const dataPath = '/data/postgres';

const sharedMemoryPath = '/dev/shm';

/** The libraries to preload before a server starts. */
const preloadedLibraries = ['plpgsql', 'dict_snowball'].map((name) => `/pglite/lib/postgresql/${name}.so`);

/** The extensions created so far by servers on this thread. */
const usedExtensions = new Set<string>();

/**
 * The exit status that PGlite's build of PostgreSQL uses in place of a `longjmp` after an SQL error. The server has not really exited, and the caller
 * must run the main loop's error handler.
 */
const longjmpStatus = 100;
/** The value that `main` returns when the server is ready for requests. */
const readyStatus = 99;

/**
 * How many bytes of a WebAssembly function's code must have been executed before V8 optimizes the function. With V8's default, optimizing PostgreSQL
 * takes seconds of processor time, which a single run never wins back. Worker threads optimize sooner, because swarms and shrinking make hundreds of
 * runs there. That saves up to 10 %.
 */
const optimizeAfterBytes = isMainThread ? 1_000_000_000 : 100_000_000;

/** Settings that make PostgreSQL run as a single process. They override the user's settings. */
const forcedSettings = {
  max_worker_processes: '0',
  max_parallel_workers: '0',
  max_parallel_workers_per_gather: '0',
  max_parallel_maintenance_workers: '0',
  io_method: 'sync',
  exit_on_error: 'off',
  log_checkpoints: 'off',
  // Keep the buffer pool small, because every server start resets all of the WebAssembly memory in use.
  shared_buffers: '4MB',
  // At each start PostgreSQL opens this many files to test the limit, so keep it small.
  max_files_per_process: '128',
};

/** The environment that a server runs in. */
export interface EngineEnvironment {
  /** Microseconds since the Unix epoch. */
  wallUs(): number;
  monotonicNs(): number;
  /** A random byte. */
  randomByte(): number;
  log(line: string): void;
}

export interface ServerStart {
  readonly world: EngineEnvironment;
  readonly database: string;
  readonly settings: Readonly<Record<string, string>>;
  /** Mounts the server's files at `dataPath` and returns a function that unmounts them. */
  readonly mount: (files: ModuleFiles) => () => void;
}

/** Thrown when a PostgreSQL server exits unexpectedly. */
export class ServerExitError extends Error {
  override readonly name = 'ServerExitError';
}

/**
 * PGlite's WebAssembly build of PostgreSQL. It supports a single session and can be restarted any number of times. Each start resets the WebAssembly
 * memory to a snapshot taken before PostgreSQL first ran. It then runs PostgreSQL's normal startup on the data files, including crash recovery.
 */
export class PostgresEngine {
  readonly #module: PostgresModule;
  readonly #hooks: ImportHooks;
  readonly #memorySnapshot: Uint8Array;
  readonly #stackPointer: number;
  readonly #extensions: Set<string>;
  readonly #streams: ModuleFiles['streams'];
  #request: Uint8Array = new Uint8Array(0);
  #requestOffset = 0;
  #replies: Uint8Array[] = [];
  #unmount: () => void = () => undefined;

  private constructor(module: PostgresModule, hooks: ImportHooks, extensions: Set<string>) {
    this.#extensions = extensions;
    this.#module = module;
    this.#hooks = hooks;
    const read = module.addFunction((pointer, length) => {
      const chunk = this.#request.subarray(this.#requestOffset, this.#requestOffset + length);
      module.HEAPU8.set(chunk, pointer);
      this.#requestOffset += chunk.length;
      return chunk.length;
    }, 'ipi');
    const write = module.addFunction((pointer, length) => {
      this.#replies.push(module.HEAPU8.slice(pointer, pointer + length));
      return length;
    }, 'ipi');
    module._pgl_set_rw_cbs(read, write);
    this.#memorySnapshot = module.HEAPU8.slice(0, hooks.usedBytes());
    this.#stackPointer = module.stackSave();
    this.#streams = [...module.FS.streams];
  }

  /** Loads PostgreSQL. This takes about half a second, so engines are reused. */
  static async load(): Promise<PostgresEngine> {
    const { PGlite } = await importPglite();
    setFlagsFromString(`--wasm-tiering-budget=${optimizeAfterBytes}`);
    const hooks = new ImportHooks();
    const options: PGliteOptions & { readonly noInitDb: boolean } = {
      noInitDb: true,
      extensions: {
        hooks: { name: 'hooks', setup: async (_, options) => ({ emscriptenOpts: hooks.install(options) as never }) },
      },
    };
    const { Module } = await PGlite.create(options as PGliteOptions);
    const module = Module as unknown as PostgresModule;
    const extensionLibraries = [...usedExtensions].flatMap((name) => installExtension(module.FS, name));
    for (const path of [...preloadedLibraries, ...extensionLibraries]) {
      if (module._dlopen(module.stringToUTF8OnStack(path), 2) === 0) throw new Error(`${path} cannot be loaded`);
    }
    hooks.hasNewLibraries = false;
    for (const device of ['random', 'urandom']) {
      module.FS.unlink(`/dev/${device}`);
      module.FS.createDevice('/dev', device, () => hooks.randomByte());
    }
    return new PostgresEngine(module, hooks, new Set(usedExtensions));
  }

  /**
   * Whether the engine can be restarted. This is false once the server has loaded a shared library that was not preloaded. A restart resets memory to
   * a snapshot that does not contain that library.
   */
  get isReusable(): boolean {
    return !this.#hooks.hasNewLibraries;
  }

  /** Starts the server and returns once it is ready for requests. Throws `ServerExitError` if the data files are corrupt. */
  start({ world, database, settings, mount }: ServerStart): void {
    const module = this.#module;
    const { FS } = module;
    module.HEAPU8.fill(0, this.#memorySnapshot.length, this.#hooks.usedBytes());
    module.HEAPU8.set(this.#memorySnapshot);
    module.stackRestore(this.#stackPointer);
    FS.streams.splice(0, FS.streams.length, ...this.#streams);
    // A killed server leaves a megabyte of shared memory behind, in a file with a random name.
    for (const name of FS.readdir(sharedMemoryPath))
      if (name.startsWith('PostgreSQL.')) FS.unlink(`${sharedMemoryPath}/${name}`);
    this.#hooks.world = world;
    this.#unmount();
    this.#unmount = mount(FS);
    this.#installExtensions();
    const args = Object.entries({ ...settings, ...forcedSettings }).flatMap(([name, value]) => [
      '-c',
      `${name}=${value}`,
    ]);
    this.#catchExit(() => {
      module._pgl_setPGliteActive(1);
      // `-O` allows system tables to be modified. This is needed to replace the functions that limits.ts guards.
      const status = module.callMain(['--single', '-O', '-j', ...args, '-D', dataPath, database]);
      if (status !== readyStatus) throw new ServerExitError(`the server exited with status ${status}`);
      module._pgl_startPGlite();
    });
    this.#replies = [];
  }

  /** Installs any extensions that the SQL creates. */
  prepareFor(sql: string): void {
    for (const name of createdExtensions(sql)) usedExtensions.add(name);
    this.#installExtensions();
  }

  #installExtensions(): void {
    for (const name of usedExtensions) {
      if (!this.#extensions.has(name)) installExtension(this.#module.FS, name);
      this.#extensions.add(name);
    }
  }

  /** Passes a client's messages to the server and returns the response. */
  run(request: Uint8Array): Buffer {
    const module = this.#module;
    this.#request = request;
    this.#requestOffset = 0;
    this.#catchExit(() => {
      while (this.#requestOffset < request.length || module._pq_buffer_remaining_data() > 0) {
        const stack = module.stackSave();
        try {
          module._PostgresMainLoopOnce();
        } catch (error) {
          if ((error as { readonly status?: number }).status !== longjmpStatus) throw error;
          module.stackRestore(stack);
          module._PostgresMainLongJmp();
        }
      }
      module._PostgresSendReadyForQueryIfNecessary();
      module._pgl_pq_flush();
    });
    return Buffer.concat(this.#replies.splice(0));
  }

  /** Runs SQL and returns the rows. Throws on the first error. */
  query(sql: string): readonly (readonly (string | null)[])[] {
    const { messages } = splitMessages(this.run(encodeMessage('Q', sql)));
    const error = messages.find((reply) => messageType(reply) === 'E');
    if (error !== undefined) throw new Error(`${readFields(error).get('M')}: ${sql}`);
    return messages.filter((reply) => messageType(reply) === 'D').map(readColumns);
  }

  /** Shuts the server down cleanly, so that its files need no recovery, then passes the files to `read`. */
  stop<Result>(read: (files: ModuleFiles) => Result): Result {
    this.#module._pgl_setPGliteActive(0);
    this.#module._pgl_run_atexit_funcs();
    return read(this.#module.FS);
  }

  #catchExit(action: () => void): void {
    try {
      action();
    } catch (error) {
      if (error instanceof ServerExitError) throw error;
      throw new ServerExitError(`the server exited: ${(error as Error).message}`, { cause: error });
    }
  }
}

/** The functions that a WebAssembly module imports or exports, by name. */
type WasmFunctions = Readonly<Record<string, (...args: readonly (number | bigint)[]) => unknown>>;

interface WasmImports {
  readonly env: WasmFunctions;
  readonly wasi_snapshot_preview1: WasmFunctions;
}

type Instantiated = (instance: { readonly exports: WasmFunctions }, module: unknown) => void;

/** The options that PGlite uses to create the module. */
interface ModuleOptions {
  readonly wasmMemory: { readonly buffer: ArrayBuffer };
  readonly instantiateWasm: (imports: WasmImports, done: Instantiated) => object;
}

/** Intercepts the WebAssembly module's calls to imported JavaScript functions that interact with the outside world. */
class ImportHooks {
  world: EngineEnvironment | null = null;
  hasNewLibraries = false;
  #options: ModuleOptions | null = null;
  #endOfHeap = 0;

  /** The size in bytes of the WebAssembly memory in use, up to the end of the heap. Memory beyond that has not been modified. */
  usedBytes(): number {
    return this.#view().getUint32(this.#endOfHeap, true);
  }

  #view(): DataView {
    return new DataView(present(this.#options, 'the module options are not set').wasmMemory.buffer);
  }

  randomByte(): number {
    return this.world?.randomByte() ?? 0;
  }

  /** Returns the module options with hooks added to intercept the module's imports and output. */
  install(moduleOptions: object): object {
    const options = moduleOptions as ModuleOptions;
    this.#options = options;
    const instantiateWasm: ModuleOptions['instantiateWasm'] = (imports, done) =>
      options.instantiateWasm(this.#wrapImports(imports), (instance, module) => {
        this.#endOfHeap = Number(instance.exports['emscripten_get_sbrk_ptr']?.());
        done(instance, module);
      });
    // In single-user mode, the server also prints a prompt and its name. These are not log messages.
    const print = (line: string): void => {
      if (/^\d{4}-\d\d-\d\d /.test(line)) this.world?.log(line);
    };
    return { ...options, instantiateWasm, print, printErr: print };
  }

  #wrapImports(imports: WasmImports): WasmImports {
    const { env, wasi_snapshot_preview1: wasi } = imports;
    const wallUs = (): number => this.world?.wallUs() ?? Date.now() * 1000;
    const monotonicNs = (): number => this.world?.monotonicNs() ?? Math.round(performance.now() * 1e6);
    return {
      ...imports,
      env: {
        ...env,
        emscripten_date_now: () => wallUs() / 1000,
        emscripten_get_now: () => monotonicNs() / 1e6,
        // Ignore PostgreSQL's timers, such as the statement timeout. A request takes no virtual time, so it would always finish before its timer
        // fired.
        _setitimer_js: () => 0,
        // Emscripten's `fdatasync` does nothing. Forward it to `fsync`, so that the simulated disk sees the sync.
        __syscall_fdatasync: (fd) => -Number(wasi['fd_sync']?.(fd)),
        _dlopen_js: (library) => {
          this.hasNewLibraries = true;
          return env['_dlopen_js']?.(library);
        },
      },
      wasi_snapshot_preview1: {
        ...wasi,
        clock_time_get: (clock, _precision, pointer) => {
          const ns = clock === 0 ? BigInt(wallUs()) * 1000n : BigInt(monotonicNs());
          this.#view().setBigUint64(Number(pointer), ns, true);
          return 0;
        },
        random_get: (pointer, length) => {
          const view = this.#view();
          for (let index = 0; index < Number(length); index++)
            view.setUint8(Number(pointer) + index, this.randomByte());
          return 0;
        },
      },
    };
  }
}

/** The PGlite version whose internals this package relies on. */
const supportedVersion = /^0\.6\./;

/** The installed PGlite version. Throws a UsageError if PGlite is not installed or has an unknown version. */
export function pgliteVersion(): string {
  let problem = 'is not installed';
  try {
    const entry = createRequire(import.meta.url).resolve('@electric-sql/pglite');
    const manifest: unknown = JSON.parse(readFileSync(join(dirname(entry), '../package.json'), 'utf8'));
    const { version } = manifest as { readonly version: string };
    if (supportedVersion.test(version)) return version;
    problem = `has version ${version}`;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error;
  }
  throw new UsageError('no-pglite', `postgres() needs @electric-sql/pglite 0.6 in simulations, which ${problem}`, {
    remedy:
      'Install it: npm install --save-dev @electric-sql/pglite@0.6.3. A real server (apt install postgresql) serves all runs but those with power cuts or disk faults on it.',
  });
}

/** Loads PGlite. Rejects with a UsageError if it is not installed or has an unknown version. */
export async function importPglite(): Promise<typeof import('@electric-sql/pglite')> {
  pgliteVersion();
  return import('@electric-sql/pglite');
}
