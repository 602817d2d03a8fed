import { EventEmitter } from 'node:events';
import type { Writable } from 'node:stream';
import type { ModuleExports } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';
import type { ProgramModules } from './types.ts';

interface StreamOptions {
  /** The module whose default export creates the transport from `workerData`. */
  readonly filename: string;
  readonly workerData?: object;
}

/**
 * Runs the transports of the logger pino inside the simulated process that logs. A transport is a
 * module that formats or ships log lines, such as pino-pretty. Outside a simulation, pino runs
 * transports in worker threads, through the package thread-stream.
 */
export class LogTransports {
  readonly #process: SimProcess;
  readonly #modules: ProgramModules;
  /** Stands in for the workers' `parentPort`, over which pino sends its configuration. */
  readonly #port = new EventEmitter();
  #lastMessage: unknown;
  #hasTransports = false;

  constructor(simProcess: SimProcess, modules: ProgramModules) {
    this.#process = simProcess;
    this.#modules = modules;
    // Replay the last message to a new listener, because a real port buffers messages until someone
    // listens.
    this.#port.on('newListener', (_, listener) => {
      if (this.#lastMessage !== undefined) {
        process.nextTick(listener, this.#lastMessage);
      }
    });
  }

  /** Returns the replacement for the package thread-stream. */
  createStreamClass(): unknown {
    const transports = this;
    return class ThreadStream extends TransportStream {
      constructor(options: StreamOptions) {
        super(transports.#process, transports.#modules, options);
        transports.#register(this);
      }
    };
  }

  /** Passes a stream's messages on to the port, where its transport listens. */
  #register(stream: TransportStream): void {
    this.#hasTransports = true;
    stream.on('message', (message) => {
      this.#lastMessage = message;
      this.#port.emit('message', message);
    });
  }

  /**
   * Loads the package on-exit-leak-free, and makes it skip transports whose file is not open yet.
   * On the main thread, a transport uses that package to flush its file when the process exits.
   * Flushing an unopened file would throw, and change the exit status.
   */
  requireExitHooks(file: string): unknown {
    type Hook = (stream: { readonly fd?: number }, event: string) => void;
    const hooks = this.#modules.require(file) as { register(stream: object, hook: Hook): void };
    const { register } = hooks;
    hooks.register = (target, hook) =>
      register(target, (stream, event) => {
        const isUnopenedTransport = this.#hasTransports && stream.fd === -1;
        if (!isUnopenedTransport) {
          hook(stream, event);
        }
      });
    return hooks;
  }

  /**
   * Loads pino-abstract-transport, which expects to run in a worker thread. `parentPort` and
   * `workerData` are faked only while it loads, so that other modules do not see them.
   */
  requireAsWorker(file: string): unknown {
    const threads = this.#modules.require('node:worker_threads') as ModuleExports;
    Object.assign(threads, { parentPort: this.#port, workerData: { workerData: { pinoWillSendConfig: true } } });
    try {
      return this.#modules.require(file);
    } finally {
      Object.assign(threads, { parentPort: null, workerData: null });
    }
  }
}

/**
 * The stream that pino writes to. It has the interface of thread-stream, but runs the transport in
 * the same process.
 */
class TransportStream extends EventEmitter {
  ready = false;
  closed = false;
  writable = true;
  readonly #process: SimProcess;
  readonly #transport: Promise<Writable>;
  /** The lines that the transport has not been given yet. */
  #pending = '';

  constructor(simProcess: SimProcess, modules: ProgramModules, options: StreamOptions) {
    super();
    this.#process = simProcess;
    // If opening fails, the error is emitted and this promise never settles.
    this.#transport = new Promise((resolve) => {
      this.#open(modules, options).then(resolve, (error) => process.nextTick(() => this.emit('error', error)));
    });
    // Print the pending lines unformatted at exit, because they often say why the program exits. A
    // real worker thread would still write them, but here nothing runs after the exit.
    (modules.require('node:process') as EventEmitter).on('exit', () => simProcess.print(this.#pending));
  }

  async #open(modules: ProgramModules, { filename, workerData }: StreamOptions): Promise<Writable> {
    let create = await modules.import(filename);
    // A module that was compiled to CommonJS has two levels of `default`.
    for (let level = 0; level < 2 && typeof create === 'object'; level++) {
      create = (create as ModuleExports)['default'];
    }
    const transport = await (create as (data: unknown) => Promise<Writable>)(structuredClone(workerData));
    transport.on('error', (error) => this.emit('error', error));
    transport.on('close', () => {
      this.closed = true;
      this.emit('finish');
      this.emit('close');
    });
    this.ready = true;
    this.emit('ready');
    return transport;
  }

  /** Calls `use` asynchronously, as soon as the transport is open. */
  #send(use: (transport: Writable) => void): void {
    this.#process.scheduleSoon(() => void this.#transport.then(use));
  }

  write(line: string): boolean {
    if (!this.writable) {
      return false;
    }
    // Only the first pending line schedules a write. Lines that arrive before it runs join the same
    // batch.
    if (this.#pending === '') {
      this.#send((transport) => {
        const lines = this.#pending;
        this.#pending = '';
        transport.write(lines);
      });
    }
    this.#pending += line;
    return true;
  }

  /** Gives the transport a millisecond to write, because programs often exit in `done`. */
  flush(done?: () => void): void {
    this.#send(() => this.#process.schedule(1, () => done?.()));
  }

  end(): void {
    if (this.writable) {
      this.#send((transport) => transport.end());
    }
    this.writable = false;
  }

  flushSync(): void {}
  ref(): void {}
  unref(): void {}
}
