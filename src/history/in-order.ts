import type { Operation } from './operation.ts';
import { type DraftOperation, matchCompletion } from './pairing.ts';

/**
 * Checks whether a history file can be processed in line order: time never goes backwards, each
 * process has at most one pending call, and completions match their invocations. The nemesis is
 * exempt, because it may inject several faults concurrently. Notes (`info` operations with no
 * invocation) are also exempt.
 */
export class OrderCheck {
  /** Each process's pending invocation, or null while it is idle. */
  readonly #pending = new Map<Operation['process'], DraftOperation | null>();
  #time = 0;
  #calls = 0;
  #pendingCount = 0;
  #overlaps = false;
  #lastCompletion: DraftOperation | null = null;
  #hasTiedCalls = false;

  /**
   * Whether the file has several processes but no overlapping calls. This suggests that the program
   * logs each invocation only when the call returns, which hides the real concurrency.
   */
  get isSuspiciouslySequential(): boolean {
    return !this.#overlaps && this.#calls >= minSuspiciousCalls && this.#pending.size > 1;
  }

  /**
   * Whether no calls overlap in line order, but one starts at the same timestamp at which another
   * process's call ends. Those two calls may really have overlapped, if the program logs each
   * invocation only when the call returns.
   */
  get isSequentialByLinesOnly(): boolean {
    return !this.#overlaps && this.#hasTiedCalls;
  }

  /**
   * Replaces the last operation's timestamp. The reader calls this when it finds that it has
   * assumed the wrong time unit, and converts the timestamps that it has read so far.
   */
  changeTime(last: number): void {
    this.#time = last;
  }

  /**
   * Returns whether the next operation is consistent with line order being time order. Also fills
   * in a completion's missing fields from its invocation.
   */
  accept(operation: DraftOperation): boolean {
    const { time, process, type } = operation;
    if (time !== undefined) {
      if (time < this.#time) {
        return false;
      }
      this.#time = time;
    }
    if (process === 'nemesis') {
      return true;
    }
    return type === 'invoke' ? this.#acceptInvocation(operation) : this.#acceptCompletion(operation);
  }

  #acceptInvocation(operation: DraftOperation): boolean {
    const { time, process } = operation;
    const wasIdle = !this.#pending.get(process);
    this.#pending.set(process, operation);
    this.#calls++;
    this.#pendingCount++;

    this.#overlaps ||= this.#pendingCount > 1;
    const last = this.#lastCompletion;
    this.#hasTiedCalls ||= last !== null && time !== undefined && last.time === time && last.process !== process;
    return wasIdle;
  }

  #acceptCompletion(operation: DraftOperation): boolean {
    const { process, type } = operation;
    const invocation = this.#pending.get(process);
    if (!invocation) {
      // Only a note needs no invocation.
      if (type !== 'info') {
        return false;
      }
      // An empty `f` means that the line has no such field. The default is a transaction.
      operation.f ||= 'txn';
      return true;
    }

    this.#pendingCount--;
    this.#lastCompletion = operation;
    // A process usually makes no further calls after `info`, so stop tracking it.
    if (type === 'info') {
      this.#pending.delete(process);
    } else {
      this.#pending.set(process, null);
    }
    return matchCompletion(invocation, operation) === null;
  }
}

/** Fewer calls than this may well be sequential by chance. */
const minSuspiciousCalls = 20;
