// Simulates what libuv and Node's bootstrap do for a real process: the phases of the event loop,
// the thread pool, the handles that keep a process alive, uncaught errors and the exit.
//
// There is no loop here. Each callback is an event of the virtual clock, and tiny delays (`turnMs`
// and `phaseMs`) put those events in the order that Node's phases would give them.

import { AsyncResource } from 'node:async_hooks';
import { bindContext } from '../../base/bind-context.ts';
import { ProcessExitError } from '../../base/ports/event-loop.ts';
import type { Random } from '../../base/random.ts';
import { isHarnessFrame, parseStack } from '../../base/subprocess/call-stack.ts';
import type { ClusterInfo } from '../../system/cluster-info.ts';
import type { HookedMachine } from '../../system/machine-hooks.ts';
import type { TracedShutdown } from '../tracing/shutdown-cause.ts';
import { BuiltinChanges } from './builtin-changes.ts';
import { CallSites } from './call-sites.ts';
import { type ErrorOrigin, enterProcess, installPatches } from './current.ts';
import { ErrorResponses } from './error-responses.ts';
import { restoreTimeZone } from './locale.ts';
import { HostAddresses } from './modules/host-addresses.ts';
import { OpenRequests } from './open-requests.ts';
import { Refusals } from './refusals.ts';
import { sourceLocation } from './source-maps.ts';
import { Waits } from './waits.ts';

/** How long a thread pool task takes, in milliseconds of virtual time. */
const threadPoolTaskMs = 0.05;

/** The phases of Node's event loop, in order. */
const phases = ['timers', 'sockets', 'immediates', 'closing'] as const;
type Phase = (typeof phases)[number];

/**
 * How long one event loop turn takes, in milliseconds of virtual time. The value must be:
 *
 * - Above zero, or virtual time would stall while a program polls with `setImmediate`.
 * - Slightly above the time to connect over loopback, so that such a connection is open by the next
 *   turn, as on a real machine.
 * - Below the time that data takes to travel between sockets.
 */
const turnMs = 0.0105;
/** The time from one phase to a later one of the same turn. */
const phaseMs = 0.001;

/** The least difference between two readings of the monotonic clock. */
const clockTickNs = 1000;
/**
 * If repeated clock readings get this far ahead of virtual time, the program is taken to be in a
 * busy wait.
 */
const busyWaitLeadNs = 1e6;

/** A longer line of output is divided, since a program may never end it. */
const maxLineChars = 1 << 20;

/** Node's exit status if a listener for uncaught errors throws. */
const handlerFailureStatus = 7;

/** A Node-style, error-first callback supplied by a program. */
export type NodeCallback = (error: unknown, ...results: readonly unknown[]) => void;

/**
 * Node's original `setImmediate`. The global cannot be used, because it is patched to act on behalf
 * of the running simulated program.
 */
const realSetImmediate = globalThis.setImmediate;

/** The simulated machine that a program runs on. */
export interface ProgramMachine
  extends Pick<HookedMachine, 'node' | 'clock' | 'sockets' | 'files' | 'random' | 'eventLoop' | 'log' | 'exit'>,
    Partial<
      Pick<HookedMachine, 'onRareState' | 'trace' | 'warn' | 'obstacles' | 'watchRequest' | 'serverLog' | 'onOutputEnd'>
    > {
  /**
   * A trace that records only which line of code printed each line of output. It is the fallback
   * for a node that has no full `trace`.
   */
  readonly outputTrace?: HookedMachine['trace'];
  /** Like `exit`, but also takes the place in the user's code where the process ended. */
  readonly exitAt?: HookedMachine['exitAt'];

  readonly cluster: Pick<ClusterInfo, 'nodes' | 'dependencies'>;
}

interface SimProcessOptions {
  /** The real path of the program's package folder. */
  readonly project: string;
  /** How many times the node has been started, including this time. */
  readonly start: number;
  /** Whether the process exits once it has nothing left to wait for, as Node.js does. */
  readonly exitsWhenIdle: boolean;
  /**
   * True if the process runs a program under test. False if it runs code from the system's
   * definition, such as a client, which is less strictly isolated from other processes.
   */
  readonly isProgram: boolean;
}

/**
 * The state of one simulated process, which runs unmodified Node.js code (the *program*). The
 * program's simulated versions of `node:fs`, `node:net` and other built-in modules all share this
 * object.
 */
export class SimProcess {
  readonly name: string;
  readonly machine: ProgramMachine;
  readonly random: Random;
  readonly addresses: HostAddresses;
  /**
   * The `AsyncLocalStorage` context for events that the program did not initiate, such as an
   * incoming connection.
   */
  readonly asyncResource = new AsyncResource('PROCESS');
  /** Hides this process's changes to built-in objects, such as prototypes, from the others. */
  readonly builtinChanges: BuiltinChanges;
  isDead = false;
  /** A program's environment variables. They decide its time zone and locale. */
  readonly env: NodeJS.ProcessEnv = {};
  /**
   * The working directory. File operations read it here, because programs may replace
   * `process.cwd`, as graceful-fs does.
   */
  cwd: string;
  /** Finds the line of the user's code that caused an event. Null unless the run is traced. */
  readonly callSites: CallSites | null;
  /** Tracks unsettled promises in a traced run, to show what a hanging program waits for. */
  readonly waits: Waits | null;
  /** Tracks the program's attempts to use features that are not simulated. */
  readonly refusals: Refusals;
  readonly openRequests: OpenRequests | undefined;
  readonly errorResponses: ErrorResponses | undefined;
  readonly #project: string;
  /** The open connections, including TLS connections. */
  readonly streams = new Set<object>();
  /** The program's globals. Set before the program runs. */
  globals: Readonly<Record<string, unknown>> | null = null;
  /** Called when the program starts listening on a port. */
  onListening: (port: number) => void = () => undefined;
  /** Whether the program is serving clients. */
  isServing = false;
  /** Called with the reason when the program exits on its own. */
  onExit: (reason: Error) => void = () => undefined;
  /** Emits an event on the program's `process` object. Returns whether the event had listeners. */
  emit: (event: string, ...values: readonly unknown[]) => boolean = () => false;
  /** The program's `process.exitCode`. */
  exitCode: number | undefined = undefined;
  #isExiting = false;
  /**
   * The most recently queued thread pool task. Tasks run one at a time so that their order is
   * deterministic.
   */
  #lastTask: Promise<unknown> = Promise.resolve();
  readonly #outputTrace: HookedMachine['trace'];
  readonly #outputSites: CallSites | null;
  readonly #exitsWhenIdle: boolean;
  /**
   * Everything that keeps the process alive, such as timers, open sockets and thread pool tasks.
   */
  readonly #activeHandles = new Set<object>();
  /** Whether the process has nothing left to wait for and has emitted `beforeExit`. */
  #emittedBeforeExit = false;
  #partialLine = '';
  /**
   * The most recently set event loop phase. It is valid only at the virtual time when it was set,
   * `#phaseNs`. Once time advances, the phase defaults to `sockets`.
   */
  #phase: Phase = 'sockets';
  #phaseNs: number | null = null;
  #needsExtraTurns = false;
  #lastReadNs = Number.NEGATIVE_INFINITY;
  /** How far busy waits have moved `readClockNs` ahead of virtual time. */
  #busyNs = 0;

  constructor(machine: ProgramMachine, { project, start, exitsWhenIdle, isProgram }: SimProcessOptions) {
    this.name = machine.node;
    this.machine = machine;
    this.cwd = project;
    this.#project = project;
    this.callSites = machine.trace ? new CallSites(project, () => this.waits?.client) : null;
    this.#outputTrace = machine.trace ?? machine.outputTrace ?? null;
    this.#outputSites = this.callSites ?? (this.#outputTrace && new CallSites(project));
    this.waits =
      machine.trace && this.callSites && exitsWhenIdle ? new Waits(this, this.callSites, machine.trace) : null;
    this.refusals = new Refusals(this, project, { isRestart: start > 1 });
    this.#exitsWhenIdle = exitsWhenIdle;
    this.openRequests = machine.serverLog && new OpenRequests(machine.serverLog, this.#activeHandles);
    this.errorResponses = machine.serverLog && new ErrorResponses(machine.serverLog, project);
    this.random = machine.random.fork(`program of ${machine.node}, start ${start}`);
    this.addresses = new HostAddresses(machine);
    this.builtinChanges = new BuiltinChanges({ isProgram });

    machine.onOutputEnd?.(() => this.#flushLine());
    installPatches();
    machine.eventLoop.wrapEvents((event) => enterProcess(this, event));
    machine.eventLoop.onEnd(() => {
      this.isDead = true;
      this.#traceShutdown();
      this.builtinChanges.end();
      restoreTimeZone();
      // Close the HTTP parsers in a later turn of the real event loop, because the current event
      // may still be using them.
      realSetImmediate(() => closeParsers(this.streams));
    });
  }

  /** If the program has closed a server, traces what was still open when the process ended. */
  #traceShutdown(): void {
    const { callSites, machine, name } = this;
    const shutdown = callSites && this.openRequests?.describeShutdown(callSites, callSites.recall(this));
    if (shutdown && machine.trace) {
      const line: TracedShutdown = { time: machine.trace.nowNs(), what: 'shutdown', node: name, ...shutdown };
      machine.trace.append(`${JSON.stringify(line)}\n`);
    }
  }

  /**
   * Reads the monotonic clock for `process.hrtime` and `performance.now`. Computation takes no
   * virtual time, but programs use these values as unique timestamps. So each reading is at least a
   * microsecond after the previous one.
   */
  readClockNs(): number {
    const nowNs = this.machine.clock.nowNs() + this.#busyNs;
    this.#lastReadNs = Math.max(nowNs, this.#lastReadNs + clockTickNs);
    // A busy wait reads the clock so often that the readings get far ahead of virtual time. Turn
    // that lead into a permanent offset. Otherwise a sleep after the busy wait would seem to take
    // only a microsecond, because virtual time would still be behind the last reading.
    this.#busyNs += Math.max(0, this.#lastReadNs - nowNs - busyWaitLeadNs);
    return this.#lastReadNs;
  }

  /**
   * Schedules `action` to run in this process after `delayMs` of virtual time. Keeps the process
   * alive until then.
   */
  schedule(delayMs: number, action: () => void): void {
    const event = {};
    this.refHandle(event);
    this.machine.clock.setTimer(delayMs, () => {
      this.unrefHandle(event);
      action();
    });
  }

  /** Keeps the process alive until `unrefHandle` is called with the same object. */
  refHandle(handle: object): void {
    this.#activeHandles.add(handle);
  }

  unrefHandle(handle: object): void {
    this.#activeHandles.delete(handle);
  }

  /**
   * Exits the process if it has nothing left to wait for, emitting `beforeExit` first as Node does.
   * Called after each event, once its `process.nextTick` and promise callbacks have all run.
   * ("Turn" in this method's name means that one event, not a whole turn of the event loop.)
   */
  endTurn(): void {
    this.errorResponses?.endTurn();
    if (this.callSites !== null) {
      // The event is over, so stop attributing the program's calls to the event's connection.
      this.callSites.connection = undefined;
    }
    if (!this.#exitsWhenIdle || this.isDead) {
      return;
    }
    const isIdle = this.#activeHandles.size === 0;
    const emittedBeforeExit = this.#emittedBeforeExit;
    this.#emittedBeforeExit = isIdle;
    if (isIdle && emittedBeforeExit) {
      this.exit('the event loop is empty');
    } else if (isIdle) {
      this.machine.clock.setTimer(0, () => void this.emit('beforeExit', this.exitCode ?? 0));
    }
  }

  /** The event loop phase of the current event. */
  get phase(): Phase {
    return this.#phaseNs === this.machine.clock.nowNs() ? this.#phase : 'sockets';
  }

  set phase(phase: Phase) {
    this.#phase = phase;
    this.#phaseNs = this.machine.clock.nowNs();
  }

  /** Calls `action` when the event loop next reaches the given phase. */
  scheduleInPhase(phase: Phase, action: () => void): void {
    const currentIndex = phases.indexOf(this.phase);
    // From `timers`, even a later phase is a whole turn away, because the loop polls for I/O first.
    const isLaterInThisTurn = currentIndex >= phases.indexOf('sockets') && phases.indexOf(phase) > currentIndex;
    this.#continueAfter(isLaterInThisTurn ? phaseMs : turnMs, phase, action);
  }

  /**
   * Calls `action` almost immediately, as a separate event in the current event loop phase. It runs
   * before the next turn's socket events.
   */
  scheduleSoon(action: () => void): void {
    this.#continueAfter(phaseMs, this.phase, action);
  }

  #continueAfter(delayMs: number, phase: Phase, action: () => void): void {
    const continuation = this.continuation(action);
    this.schedule(delayMs, () => {
      this.phase = phase;
      continuation();
    });
  }

  /** Marks `action` as caused by the current event; see error-responses.ts. */
  continuation(action: () => void): () => void {
    return this.errorResponses?.continueIn(action) ?? action;
  }

  /**
   * Emulates a function that Node runs on its thread pool. Calls `compute`, then invokes the
   * program's callback in a separate event. The callback receives either an error, or null and the
   * result.
   */
  runWithCallback(compute: () => unknown, done: NodeCallback): void {
    const callback = bindContext(done);
    let outcome: Parameters<NodeCallback>;
    try {
      outcome = [null, compute()];
    } catch (error) {
      outcome = [error];
    }
    this.schedule(threadPoolTaskMs, () => callback(...outcome));
  }

  /**
   * Runs work that takes real time, such as a task on Node's thread pool. Virtual time is paused
   * until the work completes.
   */
  runInThreadPool<Value>(start: () => Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      const releaseClock = this.machine.eventLoop.hold();
      const settle = (outcome: () => void): void => {
        this.schedule(threadPoolTaskMs, outcome);
        releaseClock();
      };
      this.#lastTask = this.#lastTask.then(start).then(
        (value) => settle(() => resolve(value as Value)),
        (error: unknown) => settle(() => reject(error)),
      );
    });
  }

  /**
   * Makes the simulator wait three turns of the real event loop after each of this process's events
   * before advancing virtual time. Call this when the program starts using TLS or HTTP/2, because
   * Node's code for those may take three turns to finish handling one event.
   */
  enableExtraTurns(): void {
    if (this.#needsExtraTurns) {
      return;
    }
    this.#needsExtraTurns = true;
    this.#holdForExtraTurns();
    this.machine.eventLoop.wrapEvents((event) => {
      this.#holdForExtraTurns();
      return enterProcess(this, event);
    });
  }

  #holdForExtraTurns(): void {
    const releaseClock = this.machine.eventLoop.hold();
    realSetImmediate(() => void realSetImmediate(() => void realSetImmediate(releaseClock)));
  }

  /** The equivalent of `AbortSignal.timeout` in virtual time. */
  timeoutSignal(delayMs: number): AbortSignal {
    const controller = new AbortController();
    const reason = (): Error => new DOMException('The operation was aborted due to timeout', 'TimeoutError');
    this.machine.clock.setTimer(delayMs, () => controller.abort(reason()));
    return controller.signal;
  }

  /**
   * Appends text to the node's output, which is line-buffered. Stack frames in it are translated to
   * the user's source.
   */
  print(text: string, source = this.#outputSites?.source()): void {
    if (this.isDead) {
      return;
    }
    this.refusals.onOutput(text);
    this.errorResponses?.onOutput(text);
    const lines = text.split('\n');
    lines[0] = this.#partialLine + lines[0];
    this.#partialLine = lines.pop() ?? '';
    for (const line of lines) {
      this.#log(line, source);
    }
    if (this.#partialLine.length > maxLineChars) {
      this.#flushLine();
    }
  }

  #flushLine(): void {
    const line = this.#partialLine;
    this.#partialLine = '';
    if (line !== '') {
      this.#log(line, undefined);
    }
  }

  #log(line: string, source: string | undefined): void {
    (this.#outputTrace?.log ?? this.machine.log)(this.#translateFrame(line), source);
  }

  #translateFrame(line: string): string {
    // Frames are indented.
    const location = line.startsWith(' ') ? parseStack(line)[0] : undefined;
    if (location === undefined) {
      return line;
    }
    return line.replace(location, () => sourceLocation(location, this.#project) ?? location);
  }

  /**
   * Handles an error that the program did not catch. For an unhandled rejection, `promise` is the
   * rejected promise.
   */
  handleUncaught(error: unknown, origin: ErrorOrigin = 'uncaughtException', promise?: unknown): void {
    if (this.isDead || error instanceof ProcessExitError) {
      return;
    }
    try {
      if (origin === 'unhandledRejection' && this.emit(origin, error, promise)) {
        return;
      }
      this.emit('uncaughtExceptionMonitor', error, origin);
      if (this.emit('uncaughtException', error, origin)) {
        return;
      }
      this.exitCode = 1;
      this.#emitExit();
    } catch (handlerError) {
      if (handlerError instanceof ProcessExitError) {
        return;
      }
      this.exitCode = handlerFailureStatus;
      this.#fail(handlerError, 'uncaughtException');
      return;
    }
    this.#fail(error, origin);
  }

  /** Handles a warning emitted by Node or by the program. */
  warn(warning: NodeJS.ErrnoException): void {
    // Drop deprecation and experimental warnings. Node prints each only once per real process, so
    // only the first simulated process to trigger one would see it.
    if (/^(Deprecation|Experimental)Warning$/.test(warning.name)) {
      return;
    }
    const codePrefix = warning.code === undefined ? '' : `[${warning.code}] `;
    this.print(`${codePrefix}${warning.name}: ${warning.message}\n`);
    this.emit('warning', warning);
  }

  /** Exits the program like `process.exit`, calling its `exit` listeners first. */
  exit(reason: string, { calledExit = false } = {}): void {
    // Note which line of code is exiting. `#traceShutdown` retrieves it with `recall`.
    this.callSites?.remember(this);
    try {
      this.#emitExit();
    } catch (error) {
      if (error instanceof ProcessExitError) {
        return;
      }
      this.exitCode ??= 1;
      this.#fail(error, 'uncaughtException');
      return;
    }
    const { exitCode = 0 } = this;
    this.terminate(
      Object.assign(new Error(`the program exited with status ${exitCode}: ${reason}`), { exitCode, calledExit }),
    );
  }

  /** Terminates the process immediately, without notifying the program. */
  terminate(reason: Error): void {
    if (this.isDead) {
      return;
    }
    this.#flushLine();
    this.isDead = true;
    const exit = this.machine.exitAt ?? this.machine.exit;
    const sites = this.#outputSites ?? new CallSites(this.#project);
    exit(this.refusals.explainExit(reason), sites.crashOrigin(reason));
    this.onExit(reason);
  }

  #emitExit(): void {
    if (this.#isExiting) {
      return;
    }
    this.#isExiting = true;
    this.emit('exit', this.exitCode ?? 0);
  }

  #fail(error: unknown, origin: ErrorOrigin): void {
    const reason = error instanceof Error ? error : new Error(String(error));
    const prefix = origin === 'uncaughtException' ? 'Uncaught' : 'Unhandled rejection:';
    this.print(`${prefix} ${formatError(error)}\n`, this.#outputSites?.crashOrigin(reason).source);
    this.terminate(reason);
  }
}

/**
 * Closes every connection's HTTP parser. Otherwise Node would retain each parser and everything it
 * references.
 */
function closeParsers(streams: Iterable<{ readonly parser?: { close(): void } | null }>): void {
  for (const { parser } of streams) {
    parser?.close();
  }
}

/**
 * Returns an error's stack trace without this package's frames, which are irrelevant to the
 * program.
 */
function formatError(error: unknown): string {
  if (!(error instanceof Error)) {
    return String(error);
  }
  const lines = (error.stack ?? error.message).split('\n');
  return lines.filter((line) => !isHarnessFrame(line)).join('\n');
}
