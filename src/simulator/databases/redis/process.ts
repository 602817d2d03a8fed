// Runs Redis, compiled to WebAssembly by build.mjs, as a process of a simulated machine.
//
// Redis has no event loop of its own here. Whenever a socket is ready or its timer is due, `#run`
// calls its export `turn`. It reaches files and clocks through wasi.ts, and everything that WASI
// lacks (sockets, `fork`, background syncs and `longjmp`) through `#hostFunctions`.

import { readFileSync } from 'node:fs';
import { present } from '../../../base/assert.ts';
import { ChaosError } from '../../../base/errors.ts';
import type { Timer } from '../../../base/ports/clock.ts';
import type { FileSyscalls, FileSystem } from '../../../base/ports/file-system.ts';
import type { Address } from '../../../base/ports/network.ts';
import type { Sockets } from '../../../base/ports/sockets.ts';
import type { HookedMachine } from '../../../system/machine-hooks.ts';
import { type OpenConnection, wrapSocket } from './socket.ts';
import { type OpenStream, ProgramExit, Wasi } from './wasi.ts';
import { toErrno } from './wasi-errno.ts';
import { type WasmMemory, type WasmModule, webAssembly } from './web-assembly.ts';

/** The functions exported by machine.c, plus those added by the compiler. */
interface RedisExports {
  readonly memory: WasmMemory;
  readonly __stack_pointer: { value: number };
  readonly __indirect_function_table: { get(index: number): (first: number, second: number) => void };
  _initialize(): void;
  __main_argc_argv(count: number, args: number): number;
  malloc(bytes: number): number;
  /** Runs all work that is ready. Returns the time until the next timer, in microseconds. */
  turn(): number;
  terminate(): void;
  /** Does a forked child's work. `purpose` selects a snapshot or an append-only file rewrite. */
  run_child(purpose: number): void;
  /** Tells Redis that a sync started by `sync_later` has ended. `error` is an errno, or 0. */
  end_job(job: number, error: number): void;
}

/** OS functions that are no-ops on a simulated machine, such as those for signals and threads. */
const noopImports = new Set(
  `anetBlock anetCloexec anetDisableTcpNoDelay anetEnableTcpNoDelay anetKeepAlive anetNonBlock
  anetRecvTimeout anetSendTimeout anetSetSockMarkId
  pthread_mutex_init pthread_mutex_lock pthread_mutex_trylock pthread_mutex_unlock
  pthread_self pthread_setcancelstate pthread_setcanceltype
  fchmod flock openlog setitimer setrlimit sigaction sigemptyset syslog tzset umask`.split(/\s+/),
);

/** The process ID that Redis sees for both itself and its child. */
const fakePid = 42;
/** The exit status of a child process killed by Redis. */
const killedStatus = 255;
/** The event flags used by Redis's event loop. */
const readable = 1;
const writable = 2;
/** The open file limit. Redis reduces its client limit if this is too low. */
const maxOpenFiles = 20_000;

/** The sizes of a page of memory and of a pointer in WebAssembly. */
const pageBytes = 65_536;
const pointerBytes = 4;

let compiled: WasmModule | null = null;

/**
 * The compiled program, shared by all simulations on this thread. Throws `not-built` if the package
 * was built without it.
 */
function loadRedisModule(): WasmModule {
  if (compiled !== null) {
    return compiled;
  }
  const file = new URL('../../../../dist/simulator/redis.wasm', import.meta.url);
  try {
    compiled = new webAssembly.Module(readFileSync(file));
  } catch (error) {
    const message = 'the WebAssembly build of Redis is missing: run `npm run redis` in the raft-chaos folder';
    throw new ChaosError('not-built', message, { cause: error });
  }
  return compiled;
}

/**
 * Thrown by `longjmp` to unwind the stack back to `call_until_jump`. Redis's Lua interpreter uses
 * such jumps to raise errors.
 */
const longjmpError = new Error('Lua longjmp');

/** The real Redis, running as a process on a simulated machine. */
export class RedisProcess {
  readonly #machine: HookedMachine;
  readonly #sockets: Sockets;
  readonly #files: FileSystem;
  readonly #wasi: Wasi;
  readonly #redis: RedisExports;
  /** Connections that Redis has not yet accepted, keyed by listener descriptor. */
  readonly #backlogs = new Map<number, OpenConnection[]>();
  #timer: Timer | null = null;
  /**
   * The child process's status, as returned by `waitpid`. Null if the child is still running or
   * there is no child.
   */
  #childStatus: number | null = null;
  /** The child whose disk calls are being replayed, if any. */
  #child: ChildReplay | null = null;
  #hasExited = false;
  /** Called when Redis exits after being asked to shut down. */
  #onShutdown: (() => void) | null = null;

  constructor(machine: HookedMachine, sockets: Sockets, files: FileSystem) {
    this.#machine = machine;
    this.#sockets = sockets;
    this.#files = files;
    const { clock, node, incarnation, log } = machine;
    const random = machine.random.fork(`redis on ${node}, start ${incarnation}`);
    this.#wasi = new Wasi({ clock, files, random, print: log });
    this.#redis = this.#instantiate(this.#wasi);
  }

  /**
   * Starts Redis with the given arguments. Redis is ready to serve clients when this method
   * returns.
   */
  start(args: readonly string[]): void {
    this.#run(() => {
      this.#redis._initialize();
      this.#redis.__main_argc_argv(args.length, this.#allocateArgv(args));
    });
    this.#machine.onTerminate(() =>
      this.#machine.clock.promise((resolve) => {
        this.#onShutdown = () => resolve(null);
        this.#run(() => this.#redis.terminate());
      }),
    );
  }

  /** Calls `action`, and then runs Redis until it blocks. */
  #run(action?: () => void): void {
    if (this.#hasExited) {
      return;
    }
    try {
      action?.();
      const sleepUs = this.#redis.turn();
      this.#timer?.cancel();
      this.#timer = this.#machine.clock.setTimer(sleepUs / 1000, () => this.#run());
    } catch (error) {
      this.#hasExited = true;
      if (this.#onShutdown !== null && error instanceof ProgramExit && error.status === 0) {
        this.#onShutdown();
      } else {
        this.#machine.exit(error as Error);
      }
    }
  }

  /** Copies strings into Redis's memory and returns the address of an array of pointers to them. */
  #allocateArgv(args: readonly string[]): number {
    const pointers = args.map((arg) => {
      const bytes = new TextEncoder().encode(`${arg}\0`);
      const pointer = this.#redis.malloc(bytes.length);
      this.#wasi.bytes(pointer, bytes.length).set(bytes);
      return pointer;
    });
    // The array ends with a null pointer.
    const argv = this.#redis.malloc((pointers.length + 1) * pointerBytes);
    for (const [index, pointer] of [...pointers, 0].entries()) {
      this.#wasi.view.setUint32(argv + index * pointerBytes, pointer, true);
    }
    return argv;
  }

  /** Creates an instance of the program with its own memory. */
  #instantiate(wasi: Wasi): RedisExports {
    const program = loadRedisModule();
    const implemented: Readonly<Record<string, unknown>> = { ...wasi.calls, ...this.#hostFunctions(wasi, () => redis) };
    const imports: Record<string, Record<string, unknown>> = {};
    for (const { module, name } of webAssembly.Module.imports(program)) {
      const unsupported = (): never => {
        // Redis called a function that the simulator lacks. `ERR_NOT_SIMULATED` tells the harness
        // that this is not a bug in the system under test.
        throw new ChaosError('ERR_NOT_SIMULATED', `Redis needs ${name} (replicas, Sentinel or Cluster)`);
      };
      imports[module] ??= {};
      imports[module][name] = implemented[name] ?? (noopImports.has(name) ? () => 0 : unsupported);
    }

    const redis = new webAssembly.Instance(program, imports).exports as unknown as RedisExports;
    wasi.memory = redis.memory;
    return redis;
  }

  /**
   * The functions declared in posix.h, machine.c and ae_select.c. As in C, -1 means failure, and
   * further results are written through pointers.
   */
  #hostFunctions(wasi: Wasi, redis: () => RedisExports) {
    return {
      /** Stands in for `setjmp`: calls a C function, and restores the stack if it jumps out. */
      call_until_jump: (index: number, first: number, second: number) => {
        const { __stack_pointer: stack, __indirect_function_table: table } = redis();
        const top = stack.value;
        try {
          table.get(index)(first, second);
        } catch (error) {
          if (error !== longjmpError) {
            throw error;
          }
          stack.value = top;
        }
      },
      longjmp: () => {
        throw longjmpError;
      },

      listen_on: (port: number) => this.#listen(port),
      accept_from: (listener: number) => {
        const connection = this.#backlogs.get(listener)?.shift();
        return connection === undefined ? -1 : wasi.add(connection);
      },
      ready: (fd: number, mask: number) => {
        const backlog = this.#backlogs.get(fd);
        if (backlog !== undefined) {
          return backlog.length > 0 ? readable : 0;
        }
        const connection = wasi.openFiles.get(fd) as OpenConnection;
        return mask & ((connection.canRead ? readable : 0) | (connection.canWrite ? writable : 0));
      },
      /** Writes a connection's local or remote host to `text` as a C string. Returns the port. */
      address_of: (fd: number, isLocal: number, text: number, length: number) => {
        const connection = wasi.openFiles.get(fd) as Partial<OpenConnection> | undefined;
        const address: Address | undefined = isLocal === 0 ? connection?.remote : connection?.local;
        if (address === undefined) {
          return -1;
        }
        const { written } = new TextEncoder().encodeInto(address.host, wasi.bytes(text, length - 1));
        wasi.view.setUint8(text + written, 0);
        return address.port;
      },
      /**
       * Creates a dummy pipe that never delivers data. Redis's threads and child processes would
       * use it for statistics.
       */
      anetPipe: (fdsPointer: number) => {
        const pipe: OpenStream = { write: ({ length }) => length, close: () => undefined };
        for (const end of [fdsPointer, fdsPointer + 4]) {
          wasi.view.setInt32(end, wasi.add(pipe), true);
        }
        return 0;
      },
      getrlimit: (_kind: number, limits: number) => {
        // The soft limit and the hard limit.
        for (const pointer of [limits, limits + 8]) {
          wasi.view.setBigUint64(pointer, BigInt(maxOpenFiles), true);
        }
        return 0;
      },

      /** Starts an fsync that Redis would run on a background thread, and then calls `end_job`. */
      sync_later: (job: number, fd: number) => {
        const file = present(wasi.openFiles.get(fd)?.fd, 'Redis synced a descriptor that is not a file');
        this.#files.callAsync('sync', [file], (outcome) => {
          if (!outcome.ok) {
            wasi.diskError = outcome.error;
          }
          this.#run(() => redis().end_job(job, outcome.ok ? 0 : toErrno(outcome.error)));
        });
      },
      start_child: (purpose: number) => this.#startChild(purpose),
      waitpid: (_process: number, status: number) => {
        if (this.#childStatus === null) {
          return 0;
        }
        wasi.view.setInt32(status, this.#childStatus, true);
        this.#childStatus = null;
        return fakePid;
      },
      kill: () => {
        this.#killChild();
        return 0;
      },
    };
  }

  #listen(port: number): number {
    const backlog: OpenConnection[] = [];
    const listening = this.#sockets.listen(port, (socket) => {
      backlog.push(wrapSocket(socket, () => this.#run()));
      this.#run();
    });
    if (!listening.ok) {
      return -1;
    }
    const fd = this.#wasi.add({ close: () => listening.value.close() });
    this.#backlogs.set(fd, backlog);
    return fd;
  }

  /**
   * Emulates the `fork` that Redis uses to save its data in the background. The child is a second
   * instance with a copy of Redis's memory. It runs to completion immediately, but its disk calls
   * are only recorded. They are then replayed on the simulated disk, one at a time, while the
   * parent keeps running.
   */
  #startChild(purpose: number): number {
    const calls: RecordedCall[] = [];
    const status = this.#runChild(purpose, calls);
    this.#child = { calls, status, descriptors: new Map(), isKilled: false };
    this.#replayNextCall(this.#child);
    return fakePid;
  }

  /**
   * Runs a copy of Redis to its end, and adds its disk calls to `calls`. Returns its exit status.
   */
  #runChild(purpose: number, calls: RecordedCall[]): number {
    const { clock, random, log } = this.#machine;
    const wasi = new Wasi({ clock, random, print: log, files: { callSync: recordCalls(calls) } });
    for (const [fd, stream] of this.#wasi.openFiles) {
      wasi.openFiles.set(fd, stream);
    }
    const child = this.#instantiate(wasi);
    const { buffer } = this.#redis.memory;
    child.memory.grow((buffer.byteLength - child.memory.buffer.byteLength) / pageBytes);
    new Uint8Array(child.memory.buffer).set(new Uint8Array(buffer));

    try {
      child.run_child(purpose);
      return 0;
    } catch (error) {
      if (!(error instanceof ProgramExit)) {
        throw error;
      }
      return error.status;
    }
  }

  /** Performs a child's disk calls one by one, until one fails or the child is killed. */
  #replayNextCall(child: ChildReplay): void {
    const call = child.calls.shift();
    if (call === undefined) {
      this.#endChild(child.status);
      return;
    }

    const { name, args, result } = call;
    const [fdOrPath, ...rest] = args;
    const file = typeof fdOrPath === 'number' ? child.descriptors.get(fdOrPath) : fdOrPath;
    const realArgs = [file, ...rest];
    this.#files.callAsync(name, realArgs as Parameters<FileSyscalls[typeof name]>, (outcome) => {
      if (child.isKilled) {
        return;
      }
      if (!outcome.ok) {
        this.#endChild(1);
        return;
      }
      if (name === 'open') {
        child.descriptors.set(result, Number(outcome.value));
      }
      this.#replayNextCall(child);
    });
  }

  #killChild(): void {
    if (this.#child !== null) {
      this.#child.isKilled = true;
      this.#endChild(killedStatus);
    }
  }

  #endChild(exitStatus: number): void {
    // `waitpid` has the exit status in its second byte.
    this.#childStatus = exitStatus << 8;
    this.#child = null;
  }
}

interface ChildReplay {
  /** The calls that have not been replayed yet. */
  readonly calls: RecordedCall[];
  /** The exit status if all calls succeed. */
  readonly status: number;
  /** Maps the placeholder descriptors that the child saw to the real ones. */
  readonly descriptors: Map<unknown, number>;
  isKilled: boolean;
}

/**
 * A disk call that a child process made, recorded to be performed later. `result` is the made-up
 * success value that was returned to the child.
 */
interface RecordedCall {
  readonly name: keyof FileSyscalls;
  readonly args: readonly unknown[];
  readonly result: unknown;
}

/**
 * Records calls in `calls` instead of performing them. Each call returns the result it would have
 * on success.
 */
function recordCalls(calls: RecordedCall[]): HookedMachine['files']['callSync'] {
  return (name, ...args) => {
    if (name === 'read' || name === 'status') {
      throw new ChaosError('ENOSYS', 'a Redis child process cannot read');
    }

    if (name === 'write') {
      const [fd, position, bytes] = args as Parameters<FileSyscalls['write']>;
      // Copy the bytes, because the child may reuse its buffer.
      calls.push({ name, args: [fd, position, bytes.slice()], result: bytes.length });
      return bytes.length as never;
    }

    // The index of an `open` call stands for the descriptor that it will return.
    const result = name === 'open' ? calls.length : undefined;
    calls.push({ name, args, result });
    return result as never;
  };
}
