import { readFileSync } from 'node:fs';
import { present } from '../../../base/assert.ts';
import { ChaosError } from '../../../base/errors.ts';
import type { Timer } from '../../../base/ports/clock.ts';
import type { FileCalls, FileSystem } from '../../../base/ports/file-system.ts';
import type { Address } from '../../../base/ports/network.ts';
import type { Sockets } from '../../../base/ports/sockets.ts';
import type { SimulatedMachine } from '../../../system/definition.ts';
import { connectionOf, type OpenConnection } from './socket.ts';
import { errorNumber, type OpenStream, ProgramExit, Wasi } from './wasi.ts';
import { type WasmMemory, type WasmModule, webAssembly } from './web-assembly.ts';

/** The functions exported by machine.c, plus those added by the compiler. */
interface RedisFunctions {
  readonly memory: WasmMemory;
  readonly __stack_pointer: { value: number };
  readonly __indirect_function_table: { get(place: number): (first: number, second: number) => void };
  _initialize(): void;
  __main_argc_argv(count: number, words: number): number;
  malloc(bytes: number): number;
  /** Runs all work that is ready. Returns the time until the next timer, in microseconds. */
  turn(): number;
  terminate(): void;
  run_child(purpose: number): void;
  end_job(job: number, error: number): void;
}

/** OS functions that are no-ops on a simulated machine, such as those for signals and threads. */
const harmless = new Set(
  `anetBlock anetCloexec anetDisableTcpNoDelay anetEnableTcpNoDelay anetKeepAlive anetNonBlock anetRecvTimeout anetSendTimeout anetSetSockMarkId
  fchmod flock openlog pthread_mutex_init pthread_mutex_lock pthread_mutex_trylock pthread_mutex_unlock pthread_self pthread_setcancelstate
  pthread_setcanceltype setitimer setrlimit sigaction sigemptyset syslog tzset umask`.split(/\s+/),
);

/** The process ID that Redis sees for both itself and its child. */
const processNumber = 42;
/** The exit status of a child process killed by Redis. */
const stoppedStatus = 255;
/** The event flags used by Redis's event loop. */
const readable = 1;
const writable = 2;
/** The open file limit. Redis reduces its client limit if this is too low. */
const mostFiles = 20_000;

let compiled: WasmModule | null = null;

/** The compiled program, shared by all simulations on this thread. Throws `not-built` if the package was built without it. */
function redisProgram(): WasmModule {
  if (compiled !== null) return compiled;
  const file = new URL('../../../../dist/simulator/redis.wasm', import.meta.url);
  try {
    compiled = new webAssembly.Module(readFileSync(file));
  } catch (error) {
    const found = 'Redis is not compiled for simulations. `npm run redis` in the folder of raft-chaos compiles it';
    throw new ChaosError('not-built', found, { cause: error });
  }
  return compiled;
}

/** Thrown by `longjmp` to unwind Lua's stack back to `setjmp`. */
const jump = new Error('a jump of Lua');

/** The real Redis, running as a process on a simulated machine. */
export class RedisProcess {
  readonly #machine: SimulatedMachine;
  readonly #sockets: Sockets;
  readonly #files: FileSystem;
  readonly #wasi: Wasi;
  readonly #redis: RedisFunctions;
  /** Connections that Redis has not yet accepted, keyed by listener descriptor. */
  readonly #arrived = new Map<number, OpenConnection[]>();
  #timer: Timer | null = null;
  /** The child process's status, as returned by `waitpid`. Null if the child is still running or there is no child. */
  #childStatus: number | null = null;
  #stopChild: () => void = () => undefined;
  #hasEnded = false;
  /** Called when Redis exits after being asked to shut down. */
  #ended: (() => void) | null = null;

  constructor(machine: SimulatedMachine, sockets: Sockets, files: FileSystem) {
    this.#machine = machine;
    this.#sockets = sockets;
    this.#files = files;
    const { clock, node, start, log } = machine;
    const random = machine.random.fork(`redis on ${node}, start ${start}`);
    this.#wasi = new Wasi({ clock, files, random, print: log });
    this.#redis = this.#instance(this.#wasi);
  }

  /** Starts Redis with the given arguments. Redis is ready to serve clients when this method returns. */
  start(words: readonly string[]): void {
    this.#enter(() => {
      this.#redis._initialize();
      this.#redis.__main_argc_argv(words.length, this.#texts(words));
    });
    this.#machine.onTerminate(() =>
      this.#machine.clock.promise((resolve) => {
        this.#ended = () => resolve(null);
        this.#enter(() => this.#redis.terminate());
      }),
    );
  }

  /** Runs Redis until it blocks. */
  #enter(act: () => void): void {
    if (this.#hasEnded) return;
    try {
      act();
      const sleepUs = this.#redis.turn();
      this.#timer?.cancel();
      this.#timer = this.#machine.clock.setTimer(sleepUs / 1000, () => this.#enter(() => undefined));
    } catch (error) {
      this.#hasEnded = true;
      if (this.#ended !== null && error instanceof ProgramExit && error.status === 0) this.#ended();
      else this.#machine.exit(error as Error);
    }
  }

  /** Copies strings into Redis's memory and returns the address of an array of pointers to them. */
  #texts(words: readonly string[]): number {
    const places = words.map((word) => {
      const bytes = new TextEncoder().encode(`${word}\0`);
      const at = this.#redis.malloc(bytes.length);
      this.#wasi.bytes(at, bytes.length).set(bytes);
      return at;
    });
    const list = this.#redis.malloc(places.length * 4 + 4);
    for (const [number, place] of [...places, 0].entries()) this.#wasi.view.setUint32(list + number * 4, place, true);
    return list;
  }

  /** Creates an instance of the program with its own memory. */
  #instance(wasi: Wasi): RedisFunctions {
    const program = redisProgram();
    const known: Readonly<Record<string, unknown>> = { ...wasi.calls, ...this.#functions(wasi, () => redis) };
    const imports: Record<string, Record<string, unknown>> = {};
    for (const { module, name } of webAssembly.Module.imports(program)) {
      const refused = (): never => {
        // Redis called a function that the simulator lacks. `ERR_NOT_SIMULATED` tells the harness that this is not a bug in the system under test.
        throw new ChaosError('ERR_NOT_SIMULATED', `Redis needs ${name}, as for replicas, Sentinel and Cluster`);
      };
      imports[module] ??= {};
      imports[module][name] = known[name] ?? (harmless.has(name) ? () => 0 : refused);
    }
    const redis = new webAssembly.Instance(program, imports).exports as unknown as RedisFunctions;
    wasi.memory = redis.memory;
    return redis;
  }

  /** The functions declared in posix.h, machine.c and ae_select.c. */
  #functions(wasi: Wasi, redis: () => RedisFunctions) {
    return {
      call_until_jump: (place: number, first: number, second: number) => {
        const { __stack_pointer: stack, __indirect_function_table: table } = redis();
        const top = stack.value;
        try {
          table.get(place)(first, second);
        } catch (error) {
          if (error !== jump) throw error;
          stack.value = top;
        }
      },
      longjmp: () => {
        throw jump;
      },

      listen_on: (port: number) => this.#listen(port),
      accept_from: (listener: number) => {
        const connection = this.#arrived.get(listener)?.shift();
        return connection === undefined ? -1 : wasi.add(connection);
      },
      ready: (fd: number, mask: number) => {
        const waiting = this.#arrived.get(fd);
        if (waiting !== undefined) return waiting.length > 0 ? readable : 0;
        const connection = wasi.open.get(fd) as OpenConnection;
        return mask & ((connection.canRead ? readable : 0) | (connection.canWrite ? writable : 0));
      },
      address_of: (fd: number, isOwn: number, text: number, length: number) => {
        const connection = wasi.open.get(fd) as Partial<OpenConnection> | undefined;
        const address: Address | undefined = isOwn === 0 ? connection?.remote : connection?.local;
        if (address === undefined) return -1;
        const { written } = new TextEncoder().encodeInto(address.host, wasi.bytes(text, length - 1));
        wasi.view.setUint8(text + written, 0);
        return address.port;
      },
      /** Creates a dummy pipe that never delivers data. Redis's threads and child processes would use it for statistics. */
      anetPipe: (ends: number) => {
        const pipe: OpenStream = { write: ({ length }) => length, close: () => undefined };
        for (const end of [ends, ends + 4]) wasi.view.setInt32(end, wasi.add(pipe), true);
        return 0;
      },
      getrlimit: (_kind: number, limits: number) => {
        for (const place of [limits, limits + 8]) wasi.view.setBigUint64(place, BigInt(mostFiles), true);
        return 0;
      },

      sync_later: (job: number, fd: number) => {
        const file = present(wasi.open.get(fd)?.fd, 'Redis syncs files only');
        this.#files.later('sync', [file], (outcome) => {
          if (!outcome.ok) wasi.diskError = outcome.error;
          this.#enter(() => redis().end_job(job, outcome.ok ? 0 : errorNumber(outcome.error)));
        });
      },
      start_child: (purpose: number) => this.#startChild(purpose),
      waitpid: (_process: number, status: number) => {
        if (this.#childStatus === null) return 0;
        wasi.view.setInt32(status, this.#childStatus, true);
        this.#childStatus = null;
        return processNumber;
      },
      kill: () => {
        this.#stopChild();
        return 0;
      },
    };
  }

  #listen(port: number): number {
    const arrived: OpenConnection[] = [];
    const listening = this.#sockets.listen(port, (socket) => {
      arrived.push(connectionOf(socket, () => this.#enter(() => undefined)));
      this.#enter(() => undefined);
    });
    if (!listening.ok) return -1;
    const fd = this.#wasi.add({ close: () => listening.value.close() });
    this.#arrived.set(fd, arrived);
    return fd;
  }

  /**
   * Emulates the `fork` that Redis uses to save its data in the background. The child is a second instance with a copy of Redis's memory. It runs to
   * completion immediately, but its disk calls are only recorded. They are then replayed on the simulated disk, one at a time, while the parent keeps
   * running.
   */
  #startChild(purpose: number): number {
    const calls: PlannedCall[] = [];
    const { clock, random, log } = this.#machine;
    const wasi = new Wasi({ clock, random, print: log, files: { now: planned(calls) } });
    for (const [fd, stream] of this.#wasi.open) wasi.open.set(fd, stream);
    const child = this.#instance(wasi);
    const { buffer } = this.#redis.memory;
    child.memory.grow((buffer.byteLength - child.memory.buffer.byteLength) / pageBytes);
    new Uint8Array(child.memory.buffer).set(new Uint8Array(buffer));
    let status = 0;
    try {
      child.run_child(purpose);
    } catch (error) {
      if (!(error instanceof ProgramExit)) throw error;
      status = error.status;
    }
    const end = (exitStatus: number): void => {
      this.#childStatus = exitStatus << 8;
      this.#stopChild = () => undefined;
    };
    let isStopped = false;
    this.#stopChild = () => {
      isStopped = true;
      end(stoppedStatus);
    };
    this.#perform(
      calls,
      new Map(),
      () => isStopped,
      (failed) => end(failed ? 1 : status),
    );
    return processNumber;
  }

  /** Performs a child process's recorded disk calls. `descriptors` maps the placeholder descriptors that the child saw to the real ones. */
  #perform(
    [next, ...others]: readonly PlannedCall[],
    descriptors: Map<unknown, number>,
    isStopped: () => boolean,
    done: (failed: boolean) => void,
  ): void {
    if (next === undefined) {
      done(false);
      return;
    }
    const { name, given, result } = next;
    const [first, ...rest] = given;
    const real = [typeof first === 'number' ? descriptors.get(first) : first, ...rest];
    this.#files.later(name, real as Parameters<FileCalls[typeof name]>, (outcome) => {
      if (isStopped()) return;
      if (!outcome.ok) {
        done(true);
        return;
      }
      if (name === 'open') descriptors.set(result, outcome.value as number);
      this.#perform(others, descriptors, isStopped, done);
    });
  }
}

const pageBytes = 65_536;

/** A disk call that a child process made, recorded to be performed later. `result` is the made-up success value that was returned to the child. */
interface PlannedCall {
  readonly name: keyof FileCalls;
  readonly given: readonly unknown[];
  readonly result: unknown;
}

/** Records calls in `calls` instead of performing them. Each call returns the result it would have on success. */
function planned(calls: PlannedCall[]): SimulatedMachine['files']['now'] {
  return (name, ...given) => {
    if (name === 'read' || name === 'status') throw new ChaosError('ENOSYS', 'a child process of Redis only writes');
    const [, , bytes] = given as readonly unknown[];
    const result = name === 'open' ? calls.length : name === 'write' ? (bytes as Uint8Array).length : undefined;
    calls.push({ name, given: name === 'write' ? [given[0], given[1], (bytes as Uint8Array).slice()] : given, result });
    return result as never;
  };
}
