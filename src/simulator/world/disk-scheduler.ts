import { type Callback, ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import { isHarnessFile } from '../../base/harness-files.ts';
import type { DiskOperationKind } from '../../base/ports/conditions.ts';
import { ProcessExitError } from '../../base/ports/event-loop.ts';
import type { Random } from '../../base/random.ts';
import type { VirtualClock } from './clock.ts';
import { ActiveDiskFaults } from './disk-faults.ts';
import { type DiskOperation, type FileOperation, isSync } from './file-calls.ts';
import type { LossRecorder } from './loss-recorder.ts';
import type { VirtualProcess } from './process.ts';

/** The simulated duration of one disk operation, and its error, if any. */
export interface DiskOutcome {
  readonly delayNs: number;
  /** The OS error code if the operation fails without taking effect, otherwise null. */
  readonly error: string | null;
}

/** Starts an asynchronous operation, and calls `done` in its process once it has completed. */
export type DiskExecutor = <T>(operation: FileOperation<T>, done: Callback<T>) => void;

interface PendingCall {
  readonly isSlowed: boolean;
  /** Applies the call's effect, without notifying the process. */
  readonly applyEffect: () => unknown;
  /** Applies the effect and notifies the process, unless the call is no longer pending. */
  readonly complete: () => void;
}

/** A kill that `killAtCall` has planned. */
interface KillPoint {
  callsLeft: number;
  readonly isCounted: (operation: DiskOperation) => boolean;
  /** The kind and path of the call at which `callsLeft` reached zero. */
  callName: string;
  readonly kill: (callName: string) => void;
}

/** Is called just before a call begins, and just after its effect. It may kill the process. */
type DiskCallListener = (when: 'before' | 'after', operation: DiskOperation) => void;

/** Calls that change nothing on the disk. */
const readOnlyKinds: readonly DiskOperationKind[] = ['open', 'read', 'list', 'lock', 'close'];

/**
 * Gives a disk's operations their durations and errors. An asynchronous operation takes effect when
 * it completes, so concurrent ones may overtake each other. A synchronous one takes effect at once,
 * and then blocks its process for its duration.
 */
export class DiskScheduler {
  readonly faults: ActiveDiskFaults;
  readonly counters = { operations: 0, slowed: 0, slowedNs: 0, normalSyncs: 0, normalSyncsNs: 0 };
  readonly errorCounts = { ENOSPC: 0, EIO: 0 };
  /** Called when an fsync of a file or directory begins. */
  onSync: (() => void) | null = null;
  onCall: DiskCallListener | null = null;
  /** Follows the calls, in order to report later which writes a power cut has lost. */
  recorder: LossRecorder | undefined;
  readonly #clock: VirtualClock;
  readonly #random: Random;
  readonly #decide: (operation: DiskOperation) => DiskOutcome;
  readonly #pendingCalls = new Set<PendingCall>();
  readonly #injectedErrors = new WeakSet<Error>();
  #killPoint: KillPoint | null = null;

  /** `decide` gives the outcome that an operation has in the absence of faults. */
  constructor(clock: VirtualClock, random: Random, decide: (operation: DiskOperation) => DiskOutcome) {
    this.faults = new ActiveDiskFaults(random.fork('impairments'));
    this.#clock = clock;
    this.#random = random;
    this.#decide = decide;
  }

  executorFor(process: VirtualProcess): DiskExecutor {
    return (operation, done) => {
      if (process.alive) {
        this.onCall?.('before', operation);
      }
      if (!process.alive || this.#isPastKillPoint(operation)) {
        return;
      }

      const { durationNs, isSlowed, applyEffect } = this.#startOperation(operation);
      const startNs = this.#clock.nowNs();
      const complete = (): void => {
        if (!this.#pendingCalls.delete(call)) {
          return;
        }
        this.#recordLatency(operation, isSlowed, this.#clock.nowNs() - startNs);
        const outcome = applyEffect();
        this.onCall?.('after', operation);
        process.deliver(() => done(outcome));
      };
      const call: PendingCall = { isSlowed, applyEffect, complete };
      this.#pendingCalls.add(call);
      this.#clock.schedule(durationNs, complete);
    };
  }

  /**
   * Runs a synchronous operation. Throws the operation's error, or a ProcessExitError if the
   * process is dead or is killed during the call.
   */
  runSync<T>(process: VirtualProcess, operation: FileOperation<T>): T {
    if (process.alive) {
      this.onCall?.('before', operation);
    }
    if (process.alive && this.#isPastKillPoint(operation)) {
      this.#killIfDue();
    }
    requireAlive(process);

    const { durationNs, isSlowed, applyEffect } = this.#startOperation(operation);
    this.#recordLatency(operation, isSlowed, durationNs);
    process.block(durationNs);
    const outcome = applyEffect();
    this.onCall?.('after', operation);
    requireAlive(process);
    if (!outcome.ok) {
      throw outcome.error;
    }
    return outcome.value;
  }

  /** Ends the calls of a dying process. Each takes effect with probability 1/2. */
  abortPendingCalls(): void {
    for (const { applyEffect } of this.#pendingCalls) {
      if (this.#random.integer(0, 1) === 1) {
        applyEffect();
      }
    }
    this.#pendingCalls.clear();
  }

  /**
   * Plans a kill just before the `call`-th mutating disk call from now (1 is the next), counting
   * only those that `isCounted` accepts. That call and all later mutating calls have no effect.
   * `kill` must kill the process. Returns a function that cancels the plan.
   */
  killAtCall(call: number, kill: KillPoint['kill'], isCounted: KillPoint['isCounted'] = () => true): () => void {
    this.#killPoint = { callsLeft: call, callName: '', kill, isCounted };
    return () => {
      this.#killPoint = null;
    };
  }

  /** Ends a fault. If the disk is no longer slow, the calls that were slowed complete now. */
  heal(fault: string): void {
    this.faults.remove(fault);
    if (!this.faults.isSlow) {
      for (const { complete } of this.#slowedCalls()) {
        this.#clock.schedule(0, complete);
      }
    }
  }

  isWaitingForSlowCall(): boolean {
    return this.#slowedCalls().length > 0;
  }

  /** Whether an error, or any error in its chain of causes, comes from an injected disk fault. */
  isInjectedError(error: Error): boolean {
    for (let cause: unknown = error; cause instanceof Error; cause = cause.cause) {
      if (this.#injectedErrors.has(cause)) {
        return true;
      }
    }
    return false;
  }

  #slowedCalls(): readonly PendingCall[] {
    return [...this.#pendingCalls].filter(({ isSlowed }) => isSlowed);
  }

  /** Decides an operation's duration and error, but leaves its effect for later. */
  #startOperation<T>(operation: FileOperation<T>) {
    const decision = this.#decide(operation);
    if (isHarnessFile(operation.path)) {
      return { durationNs: decision.delayNs, isSlowed: false, applyEffect: () => runOperation(operation, null) };
    }

    const { extraNs, error } = this.faults.sampleEffect(operation.kind);
    this.counters.operations += 1;
    this.recorder?.beginCall(operation);
    // Count an injected error now, not when the call completes. The fault may be healed before
    // then, and the counters must already show that it took effect.
    const hasInjectedError = decision.error === null && error !== null;
    this.errorCounts.EIO += hasInjectedError ? 1 : 0;
    if (isSync(operation.kind)) {
      this.onSync?.();
    }

    const applyEffect = (): Outcome<T> => {
      const outcome = runOperation(operation, decision.error ?? error);
      this.recorder?.endCall(operation, outcome.ok);
      if (outcome.ok) {
        return outcome;
      }
      const { code } = outcome.error;
      if (code === 'ENOSPC' || code === 'EIO') {
        this.errorCounts[code] += hasInjectedError ? 0 : 1;
        if (decision.error === null) {
          this.#injectedErrors.add(outcome.error);
        }
      }
      return outcome;
    };
    return { durationNs: decision.delayNs + extraNs, isSlowed: extraNs > 0, applyEffect };
  }

  #recordLatency({ kind, path }: DiskOperation, isSlowed: boolean, ns: number): void {
    if (isSlowed) {
      this.counters.slowed += 1;
      this.counters.slowedNs += ns;
    } else if (isSync(kind) && !isHarnessFile(path)) {
      this.counters.normalSyncs += 1;
      this.counters.normalSyncsNs += ns;
    }
  }

  /**
   * Counts a mutating call, and returns true if it must have no effect because the call number set
   * by `killAtCall` has been reached.
   */
  #isPastKillPoint(operation: DiskOperation): boolean {
    const { kind, path } = operation;
    if (this.#killPoint === null || readOnlyKinds.includes(kind) || isHarnessFile(path)) {
      return false;
    }
    if (this.#killPoint.callsLeft > 0 && !this.#killPoint.isCounted(operation)) {
      return false;
    }

    this.#killPoint.callsLeft -= 1;
    if (this.#killPoint.callsLeft === 0) {
      this.#killPoint.callName = `${kind} of ${path}`;
      this.#clock.schedule(0, () => this.#killIfDue());
    }
    return this.#killPoint.callsLeft <= 0;
  }

  #killIfDue(): void {
    if (this.#killPoint === null || this.#killPoint.callsLeft > 0) {
      return;
    }
    const { callName, kill } = this.#killPoint;
    this.#killPoint = null;
    kill(callName);
  }
}

function runOperation<T>({ kind, path, effect, onError }: FileOperation<T>, error: string | null): Outcome<T> {
  if (error !== null) {
    onError?.();
    return failure(new ChaosError(error, `${kind} ${path}: ${error}`));
  }
  try {
    return success(effect());
  } catch (error) {
    if (!(error instanceof ChaosError)) {
      throw error;
    }
    const { code, message, remedy } = error;
    return failure(new ChaosError(code, `${kind} ${path}: ${message}`, { cause: error, remedy }));
  }
}

function requireAlive(process: VirtualProcess): void {
  if (!process.alive) {
    throw new ProcessExitError('the process has exited');
  }
}
