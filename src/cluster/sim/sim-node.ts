// One machine of a simulated cluster. The same object lasts across all restarts of its program.
//
// The disk, the program's output and the trace outlive a process. A callback may still
// arrive after its process has been replaced. It detects this by checking whether `startCount` has
// changed. `exitWithError` decides what an exit means: a crash that the checkers must see, an
// expected effect of a fault, the end of a cron job, or something that the simulator does not
// support (an *obstacle*).
//
// A *cron job* is a program with `intervalMs`, which runs to completion again and again.

import { present } from '../../base/assert.ts';
import { limitTexts } from '../../base/error-text.ts';
import { AbortedError, errorCode, UsageError } from '../../base/errors.ts';
import { isHarnessFile } from '../../base/harness-files.ts';
import { type Clock, sleep } from '../../base/ports/clock.ts';
import type { DiscardedChange, LostWrite, UnsyncedLoss } from '../../base/ports/conditions.ts';
import type { Random } from '../../base/random.ts';
import type { CrashOrigin } from '../../checker/health/crashes.ts';
import type { ServerError } from '../../checker/health/failed-requests.ts';
import type { ShutdownValue } from '../../history/event-values.ts';
import type { HostPorts, MemoryHost } from '../../simulator/world/world.ts';
import type { ClusterInfo } from '../../system/cluster-info.ts';
import type { Dependency, SystemDefinition } from '../../system/definition.ts';
import type { HookedMachine } from '../../system/machine-hooks.ts';
import type { ClusterMonitor, CorruptionObserver, FlippedBit } from '../../system/observer.ts';
import { observerHooksOf } from '../../system/observer.ts';
import type { Obstacles } from '../../system/obstacles.ts';
import { ServerLog } from '../../system/server-log.ts';
import type { NodeCrash, NodeObservation } from '../cluster.ts';
import type { PendingWork } from '../inspector.ts';
import type { Maintenance } from '../maintenance.ts';
import { originOfError } from '../stack-origin.ts';
import { restartDelayMs, Supervisor } from '../supervisor.ts';
import { NodeEvents } from './breakpoints.ts';
import { NodeOutput } from './node-output.ts';
import { NodeTrace } from './node-trace.ts';
import type { Spool } from './spool.ts';

/** The name of the simulated host on which the workload's clients run. */
export const clientHost = 'clients';

/** A simulated node's program and its parameters. */
export interface SimulatedProgram {
  /**
   * The node's name, as seen by its program and its peers. A copy of the node on another machine
   * has the same name.
   */
  readonly node: string;
  readonly system: SystemDefinition & Pick<Dependency, 'intervalMs'>;
  /** Returns the current description of the cluster, with the addresses of all nodes. */
  readonly plan: () => ClusterInfo;
  readonly random: Random;
  /** For a dependency that several kinds of server can simulate, the kind that this run uses. */
  readonly serverKind?: string | undefined;
  /** Through these two hooks, nemeses inject HTTP errors and delay a database's writes. */
  readonly nextHttpError?: HookedMachine['nextHttpError'];
  readonly nextWriteDelay?: HookedMachine['nextWriteDelay'];
  /** The simulation's clock, which outlives the program's processes. */
  readonly clock: Clock;
  /** Whether a supervisor restarts the program when it fails. */
  readonly isSupervised: boolean;
  /** Whether the program is restarted after any exit now. See `Cluster.supervise`. */
  readonly mayRestart?: () => boolean;
  /**
   * Lists the nodes that must not start (`heldDown`), for example while their disks are wiped, and
   * those whose exit is not a crash (`mayExit`).
   */
  readonly maintenance?: Maintenance;
}

/** What a node reports to its cluster. */
export interface Observers {
  /**
   * Returns the true time in nanoseconds for trace timestamps, since the node's own clock may be
   * skewed. Null if tracing is off.
   */
  readonly traceTime: (() => number) | null;
  readonly monitor: ClusterMonitor | null;
  /** Called when the node reaches a situation that few runs reach, such as a split vote. */
  readonly onRareState: ((state: string) => void) | null;
  /** Called when the process starts or begins a disk sync. Either can trigger a fault. */
  readonly onTrigger?: ((kind: 'start' | 'sync') => void) | undefined;
  /** Warns that a limitation of the simulator has kept the run from testing something. */
  readonly warn: (gap: string) => void;
  /** Stores the hashes of a database's initial data with the run. */
  readonly recordDump?: HookedMachine['recordDump'];
  readonly onCrash: (crash: NodeCrash) => void;
  readonly onShutdown: (shutdown: ShutdownValue) => void;
  /** Called when `SimNode.isFaulty` may have changed. */
  readonly onFaultsChanged: () => void;
  readonly obstacles: Obstacles;
  /**
   * Called if the program uses something that the simulator does not support. Returns true if the
   * node should start again, to find more obstacles.
   */
  readonly onUnsupported: (error: Error) => boolean;
}

/** A simulated machine, along with the node program it runs and that program's output. */
export class SimNode {
  readonly name: string;
  readonly host: MemoryHost;
  /** Emits the node's file operations and lines of output, at which breakpoints can be set. */
  readonly events = new NodeEvents();
  state: NodeObservation['state'] = 'dead';
  /** How the node's last process ended, for example `power off`. */
  exitReason = 'not started';
  exitCode: number | undefined;
  startCount = 0;
  /** Whether the node's disk has ever been wiped, so that it has to join an existing cluster. */
  joins = false;
  /** Whether a cron job is waiting for its next start. */
  isIdle = false;
  /** Whether a cron job has ever run to completion. */
  hasCompleted = false;
  readonly output: NodeOutput;
  readonly trace: NodeTrace;
  /** The source code location of each crash that was reported. */
  readonly crashOrigins: CrashOrigin[] = [];
  /** The active disk faults, and the bits on the disk that are currently flipped. */
  readonly impairments = new Set<string>();
  readonly flippedBits = new Set<FlippedBit>();
  readonly onFaultsChanged: () => void;
  /** Lists the writes that power cuts have lost. There are none if tracing is off. */
  readonly lostWrites: () => readonly LostWrite[];
  /** The changes that power cuts have discarded, until `PowerFaults.takeDiscarded` takes them. */
  readonly discarded: DiscardedChange[] = [];
  /** Called at the end of the run, to let the current process write its last trace lines. */
  endTrace: (() => void) | null = null;
  #work: PendingWork[] = [];
  readonly #serverErrors: ServerError[] = [];
  /**
   * The errors and pending requests of the current process's HTTP servers. Its `describeHandles`
   * lists what keeps the process alive, and is null unless it is a Node.js program with a server.
   */
  #serverLog: ServerLog | null = null;
  #clockRate = 1;
  #startNs = 0;
  /** The bits that were flipped when the process started. It may have read them before healing. */
  #flippedAtStart: readonly FlippedBit[] = [];
  /** The clock of the node's process. Its timers are held while the process is paused. */
  #processClock: Clock | null = null;
  /** The program's graceful shutdown handler, or null if it has none. */
  #shutdownHandler: (() => Promise<unknown>) | null = null;
  /**
   * Callbacks to run when the process exits. Empty unless the program has been asked to terminate.
   */
  #exitListeners: (() => void)[] = [];
  /**
   * A value that survives the node's restarts and is disposed of when the run ends. Null if the
   * program has not created one.
   */
  #runResource: { readonly value: unknown; discard(): void } | null = null;
  /**
   * The pending automatic restart after the node's process has failed, or null. Resolves once the
   * program is responding again.
   */
  #pendingRestart: Promise<void> | null = null;
  readonly #supervisor = new Supervisor();
  readonly #program: SimulatedProgram;
  readonly #observers: Observers;

  constructor(program: SimulatedProgram, host: MemoryHost, observers: Observers) {
    this.name = host.name;
    this.host = host;
    this.#program = program;
    this.#observers = observers;
    this.onFaultsChanged = observers.onFaultsChanged;
    this.output = new NodeOutput(observers.traceTime);
    this.trace = new NodeTrace(host.disk, { isStored: observers.traceTime !== null });
    host.disk.onCall((when, { kind, path, newPath, bytes }) => {
      if (!isHarnessFile(path)) {
        this.events.emitCall(when, kind, newPath ?? path);
      } else if (when === 'after' && bytes !== undefined) {
        this.trace.onWrite(path, bytes);
      }
    });
    this.lostWrites = observers.traceTime === null ? () => [] : host.disk.recordLostWrites();
    host.disk.onSync(() => observers.onTrigger?.('sync'));
  }

  /**
   * Whether a fault affects the node now. A jump of the wall clock does not count, because it
   * changes no timer.
   */
  get isFaulty(): boolean {
    return this.state !== 'running' || this.#isTerminating || this.#hasDiskFault || this.#clockRate !== 1;
  }

  get pendingWork(): PendingWork[] {
    return this.#work.filter((work) => work.isPending());
  }

  /**
   * Tracks a request or a cron job, to detect hangs. It stops being pending when its process ends.
   */
  #watch(work: Pick<PendingWork, 'request' | 'isPending'>): void {
    const { name, startCount } = this;
    const isPending = () => this.startCount === startCount && this.state !== 'dead' && work.isPending();
    this.#work = this.pendingWork;
    this.#work.push({ node: name, startNs: this.#program.clock.nowNs(), request: work.request, isPending });
  }

  get handlesSigterm(): boolean {
    const log = this.#serverLog;
    return this.state === 'running' && log !== null && log.describeHandles !== null && log.hasSigtermListener();
  }

  get #isTerminating(): boolean {
    return this.#exitListeners.length > 0;
  }

  get #hasDiskFault(): boolean {
    return this.impairments.size + this.flippedBits.size > 0;
  }

  setClock(change: Parameters<MemoryHost['setClock']>[0]): void {
    this.host.setClock(change);
    this.#clockRate = change.rate ?? this.#clockRate;
    this.onFaultsChanged();
  }

  /** Copies the disk, and returns a function that restores it from the copy. */
  copyDisk(): () => void {
    const restore = this.host.disk.copy();
    return () => {
      restore();
      this.#observers.monitor?.onRollback?.(this.name);
    };
  }

  /** The system's hooks for telling whether an error is the expected reaction to a disk fault. */
  get corruptionObserver(): CorruptionObserver | undefined {
    return observerHooksOf(this.#program.system).corruption;
  }

  /**
   * Starts the program and resolves once it is responding. If startup fails, reports the exit
   * through `onCrash`, and rejects unless a supervisor gets the program up.
   */
  async start(): Promise<void> {
    if (this.#program.maintenance?.heldDown.has(this.name)) {
      return;
    }
    const ports = this.host.start((error) => {
      this.output.print(`uncaught ${(error instanceof Error && error.stack) || error}`);
      this.exitWithError(error instanceof Error ? error : new Error(String(error)));
    });

    this.startCount += 1;
    this.output.onProcessStart();
    this.#processClock = ports.clock;
    this.#startNs = this.host.readClock().nowNs;
    this.isIdle = false;
    this.trace.onProcessStart();
    this.#shutdownHandler = null;
    this.#pendingRestart = null;
    this.state = 'running';
    this.#flippedAtStart = [...this.flippedBits];
    this.onFaultsChanged();
    this.#observers.onTrigger?.('start');
    if (this.#program.system.intervalMs !== undefined) {
      this.#watch({ isPending: () => !this.isIdle });
    }

    const machine = this.#createMachine(ports);
    try {
      await this.#program.system.simulate?.(machine);
    } catch (error) {
      this.output.print(`cannot start: ${(error as Error).message}`);
      machine.exit(error as Error);
      // The exit has scheduled a restart if the program is to get another try.
      if (this.#pendingRestart === null) {
        throw error;
      }
      await this.#pendingRestart;
    }
  }

  /** Creates the view of this machine for the process that is starting. */
  #createMachine({ requestServer, requestClient, ...ports }: HostPorts): HookedMachine {
    const { traceTime, monitor, onRareState } = this.#observers;
    const { node, system, plan, random, serverKind, nextWriteDelay } = this.#program;
    const incarnation = this.startCount;
    this.#serverLog = new ServerLog(() => this.#program.clock.nowNs(), this.#serverErrors);
    const exitIfCurrent = (error: Error, origin?: CrashOrigin): void => {
      if (this.startCount === incarnation) {
        this.exitWithError(error, origin);
      }
    };
    const append = (lines: string): void => {
      // If the program writes its own trace file, that file alone is the trace.
      if (system.observer?.traceFile === undefined) {
        this.trace.lines.append(lines);
      }
    };
    const appendIfAlive = (lines: string): void => {
      if (this.startCount === incarnation && this.state !== 'dead') {
        this.trace.lines.append(lines);
        this.trace.emit(lines);
      }
    };
    const onRunEnd = (listener: () => void): void => {
      this.endTrace = listener;
    };

    return {
      node,
      incarnation,
      serverKind,
      get cluster() {
        return plan();
      },
      ...ports,
      random,
      server: requestServer,
      client: requestClient,
      onRareState,
      nextWriteDelay,
      nextHttpError: this.#program.nextHttpError,
      warn: this.#observers.warn,
      recordDump: this.#observers.recordDump,
      obstacles: this.#observers.obstacles,
      watchRequest: (peer, request, isPending) => {
        if (peer === clientHost) {
          this.#watch({ request, isPending });
        }
      },
      serverLog: this.#serverLog,
      runScoped: (create, discard) => this.#getOrCreateRunResource(create, discard),
      log: (line) => this.#log(line),
      onOutputEnd: (flush) => this.output.onEnd(flush),
      trace: traceTime === null ? null : { nowNs: traceTime, append, log: this.#log.bind(this), onRunEnd },
      // For the probe, which the harness preloads into a user's program that uses the Raft library.
      probeTrace: { nowNs: () => this.#program.clock.nowNs(), append: appendIfAlive },
      nodeObserver: monitor?.onNodeStart(this.name, ports.clock, this.host.disk) ?? null,
      exit: (error) => exitIfCurrent(error),
      exitAt: exitIfCurrent,
      onTerminate: (handler) => {
        this.#shutdownHandler = handler;
      },
    };
  }

  /** Prints the program's own output, at which a breakpoint may be set. */
  #log(text: string, source?: string): void {
    // A line that is printed only after its process has ended must not strike the next one.
    if (this.output.isEnding) {
      this.output.print(text, source);
      return;
    }
    this.events.emitOutput('before', text);
    this.output.print(text, source);
    this.events.emitOutput('after', text);
  }

  #getOrCreateRunResource<Resource>(create: () => Resource, discard: (resource: Resource) => void): Resource {
    if (this.#runResource !== null) {
      return this.#runResource.value as Resource;
    }
    const value = create();
    this.#runResource = { value, discard: () => discard(value) };
    return value;
  }

  /**
   * Returns the trace so far. If the program writes its own trace file, the file's new lines are
   * copied to it now, and before each exit.
   */
  updateTrace(): Spool {
    if (this.state !== 'dead' && this.#program.system.observer?.traceFile !== undefined) {
      this.trace.copyFile();
    }
    return this.trace.lines;
  }

  /**
   * Stops the program. `ending` is its exit code, or `killed`. Does nothing if the node is dead.
   */
  stop(ending: 'killed' | number): void {
    if (this.state === 'dead') {
      return;
    }
    this.updateTrace();
    this.host.crash();
    this.#markDead(ending);
  }

  /** Stops the program permanently, at the end of the run. */
  discard(): void {
    this.stop('killed');
    this.#pendingRestart = null;
    this.#runResource?.discard();
    this.output.close();
    this.trace.lines.close();
  }

  #markDead(ending: string | number): void {
    this.state = 'dead';
    this.exitReason = typeof ending === 'number' ? `exited with ${ending}` : ending;
    this.exitCode = typeof ending === 'number' ? ending : undefined;
    this.endTrace = null;
    this.onFaultsChanged();
    for (const listener of this.#exitListeners.splice(0)) {
      listener();
    }
  }

  /** Asks the program to terminate. Calls `done` once it has exited, for whatever reason. */
  terminate(done: () => void): void {
    if (this.state === 'dead') {
      done();
      return;
    }
    this.#watchShutdown();
    this.#exitListeners.push(done);
    this.onFaultsChanged();

    const clock = present(this.#processClock, 'no process is running');
    const { startCount } = this;
    const onExit = (error: Error | null): void => {
      if (this.startCount !== startCount) {
        return;
      }
      if (error === null) {
        this.stop(0);
      } else {
        this.exitWithError(error);
      }
    };

    // The handler runs on a timer of the process, so a paused process reacts only once it resumes.
    clock.setTimer(0, () => {
      const shutdown = clock.promise((resolve) => resolve(this.#shutdownHandler?.()));
      shutdown.then(() => onExit(null), onExit);
    });
  }

  /**
   * Reports, when the process exits, what its HTTP server has done since the SIGTERM that is being
   * sent now.
   */
  #watchShutdown(): void {
    const { nowNs, closedPorts, unanswered, describeHandles } = present(this.#serverLog, 'no process is running');
    if (describeHandles === null) {
      return;
    }
    const signalNs = nowNs();
    closedPorts.clear();
    this.#exitListeners.push(() => {
      const wasKilled = this.exitReason === 'killed';
      this.#observers.onShutdown({
        node: this.name,
        durationNs: nowNs() - signalNs,
        closedServer: closedPorts.has(this.#program.system.port),
        wasKilled,
        handles: wasKilled ? describeHandles() : [],
        unansweredNs: [...unanswered].map(({ acceptedNs }) => acceptedNs - signalNs),
      });
    });
  }

  /** The program's 5xx responses, with times that count from `originNs`. */
  serverErrors(originNs: number): ServerError[] {
    return this.#serverErrors.map((error) => limitTexts({ ...error, time: error.time - originNs }));
  }

  /** Powers the machine off until the next start. Does nothing if it is already off. */
  cutPower(extent?: UnsyncedLoss): void {
    if (this.exitReason === 'power off' && this.state === 'dead') {
      return;
    }
    this.updateTrace();
    this.discarded.push(...this.host.powerLoss(extent));
    this.#markDead('power off');
  }

  /**
   * Handles the program exiting with an error. Reports a crash, unless an injected disk fault
   * caused the error. If such a fault caused it but has already been healed, restarts the node,
   * because nothing else would.
   */
  exitWithError(error: Error, origin = originOfError(error)): void {
    if (this.state === 'dead') {
      return;
    }

    // `ERR_NOT_SIMULATED` means that the program used something the simulator does not support.
    // That is not a bug in the system under test, so `onUnsupported` either ends the simulation or
    // asks for a restart. The other two errors are treated alike. They come, for example, from a
    // simulated database that cannot be used on this machine.
    const isUnsupported =
      error instanceof UsageError || error instanceof AbortedError || errorCode(error) === 'ERR_NOT_SIMULATED';
    if (isUnsupported && this.#observers.onUnsupported(error)) {
      this.stop('killed');
      this.#restartAfter(0);
      return;
    }

    const isShuttingDown = this.#isTerminating && this.#isAllowedDuringShutdown(error);
    const isExpected = isShuttingDown || this.#isCausedByDiskFault(error);
    const { exitCode = 1 } = error as { readonly exitCode?: number };
    this.stop(exitCode);
    if (this.#program.maintenance?.mayExit.has(this.name)) {
      return;
    }

    const { intervalMs } = this.#program.system;
    if (intervalMs !== undefined && exitCode === 0 && !isShuttingDown) {
      this.#scheduleJob(intervalMs);
    } else if (!isExpected) {
      this.#handleCrash(exitCode, origin);
    } else if (!isShuttingDown && !this.#hasDiskFault) {
      // The disk fault that caused this exit is already healed.
      this.start().catch(() => undefined);
    }
  }

  /**
   * An ordinary Node.js program may exit with any status after SIGTERM. For a node written for the
   * simulator (with `simulate`), an error is a crash even during shutdown, unless the node has
   * given up waiting for a disk that a fault has slowed.
   */
  #isAllowedDuringShutdown(error: Error): boolean {
    if (this.#program.system.program !== undefined) {
      return true;
    }
    return this.corruptionObserver?.isDiskTimeout?.(error) === true && this.host.disk.isWaitingForSlowCall();
  }

  #handleCrash(exitCode: number, origin: CrashOrigin): void {
    const restart = this.#restartIfSupervised(exitCode);
    const crash: NodeCrash = { node: this.name, cause: 'itself', exitCode, ...this.output.last() };
    this.crashOrigins.push(origin);
    this.#observers.onCrash(restart === null ? crash : { ...crash, restart });
  }

  /**
   * Starts an idle process that plays the role of the cron daemon: it runs the job again when that
   * is due. Faults can kill or pause this process, just as they can the job.
   */
  #scheduleJob(intervalMs: number): void {
    const elapsedMs = (this.host.readClock().nowNs - this.#startNs) / 1e6;
    this.#processClock = this.host.start().clock;
    this.#shutdownHandler = null;
    this.state = 'running';
    this.isIdle = true;
    this.hasCompleted = true;
    this.onFaultsChanged();
    this.#processClock.setTimer(Math.max(0, intervalMs - elapsedMs), () => {
      this.stop(0);
      this.start().catch(() => undefined);
    });
  }

  /**
   * Schedules a restart if a supervisor would make one. Returns the number of consecutive restarts,
   * or null if the node stays down.
   */
  #restartIfSupervised(exitCode: number): number | null {
    const { clock, isSupervised, mayRestart } = this.#program;
    if ((!isSupervised || exitCode === 0) && !mayRestart?.()) {
      return null;
    }
    const restart = this.#supervisor.nextRestart(this.name, clock.nowNs() / 1e6);
    this.#restartAfter(restartDelayMs(restart));
    return restart;
  }

  #restartAfter(delayMs: number): void {
    const pendingRestart: Promise<void> = sleep(this.#program.clock, delayMs).then(() =>
      // During the restart delay, the node may have been started, discarded or powered off.
      this.#pendingRestart === pendingRestart && this.exitReason !== 'power off' ? this.start() : undefined,
    );
    pendingRestart.catch(() => undefined);
    this.#pendingRestart = pendingRestart;
  }

  #isCausedByDiskFault(error: Error): boolean {
    const { disk } = this.host;
    const flippedBits = [...this.flippedBits];
    const allFlips = [...this.#flippedAtStart, ...flippedBits];
    return (
      disk.isInjectedError(error) ||
      this.corruptionObserver?.isExpectedError(error, allFlips, flippedBits, disk) === true
    );
  }
}
