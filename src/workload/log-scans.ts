// Reads each node's log to its end after the faults, for the `log` and `watch` workloads. A
// *reader* is a consumer or a watch. Opening and polling it takes several operations of the same
// process, which a workload's `finalReads` cannot express.

import { type Clock, type Deadline, sleep } from '../base/ports/clock.ts';
import type { Invocation } from '../system/tested-node.ts';
import { type Perform, spareClient } from './workload.ts';

/** One pass through a node's log. It keeps its position, so that a new reader can continue it. */
export interface LogScan {
  readonly node: string;
  /** The operations that open a reader at the scan's position. */
  open(): readonly Invocation[];
  /** The operation that returns the reader's next entries. */
  readonly read: Invocation;
  /** Moves the position past what `read` returned. Returns false if that ended the reader. */
  advance(result: unknown): boolean;
  /** How many positions remain up to the last entry that any response has shown. */
  remaining(): number;
  /**
   * The most pauses that any reader of this scan needed before its first entry arrived. Set by
   * `scanAll`.
   */
  startPauses?: number;
}

/**
 * The pauses between reads that return nothing new, about 5 s in all. An empty response does not
 * mean the end of the log, because drivers fetch in the background.
 */
export const idlePausesMs = [10, 20, 40, 80, 160, 320, 640, 1280, 2560];
const retryDelayMs = 100;
/** The scan of each node is attempted this often, even if earlier nodes have used up the time. */
const minAttempts = 3;

/**
 * Continues each scan to the end of its node's log. Resolves to whether every scan ended with a
 * final read.
 */
export async function scanAll(
  scans: readonly LogScan[],
  clock: Clock,
  perform: Perform,
  deadline: Deadline,
): Promise<boolean> {
  let isComplete = true;
  // A client has one reader, so the nodes take turns.
  for (const scan of scans) {
    for (let attempt = 1; !(await readToEnd(scan, clock, perform, deadline)); attempt++) {
      if (attempt >= minAttempts && deadline.isExpired()) {
        isComplete = false;
        break;
      }
      await sleep(clock, retryDelayMs);
    }
  }
  return isComplete;
}

/** Reads until the node has caught up or stays idle. Resolves to false if the reader broke. */
async function readToEnd(scan: LogScan, clock: Clock, perform: Perform, deadline: Deadline): Promise<boolean> {
  const call = (invocation: Invocation) => perform(scan.node, invocation, spareClient);
  for (const invocation of scan.open()) {
    if ((await call(invocation)).type !== 'ok') {
      return false;
    }
  }

  let idleCount = 0;
  let hasStarted = false;
  for (;;) {
    const remaining = scan.remaining();
    // Allow extra pauses before a reader's first entry, because connecting may be slow. If the log
    // has lost its tail, no entry will come, so allow only as many as earlier readers needed. If no
    // reader has received an entry yet, wait until the deadline.
    const startPauses = hasStarted || deadline.isExpired() ? 0 : (scan.startPauses ?? Number.POSITIVE_INFINITY);
    const isIdle = idleCount >= idlePausesMs.length + startPauses;
    const isFinal = remaining === 0 || isIdle;
    const { type, value } = await call(isFinal ? { ...scan.read, final: true } : scan.read);
    if (type !== 'ok' || !scan.advance(value)) {
      return false;
    }

    // After any new entry, keep reading, even if this read was marked final. A later final read
    // supersedes it.
    if (scan.remaining() < remaining) {
      if (!hasStarted) {
        scan.startPauses = Math.max(scan.startPauses ?? 0, idleCount);
      }
      idleCount = 0;
      hasStarted = true;
    } else if (isFinal) {
      return true;
    } else {
      await sleep(clock, idlePausesMs[idleCount++] ?? idlePausesMs.at(-1)!);
    }
  }
}
