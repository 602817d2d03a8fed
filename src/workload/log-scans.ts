// After the faults, reads the data of the `log` workload (a Kafka-style log) or the `watch`
// workload (a stream of changes) to its end, through each node. A *reader* is a consumer or a
// watch. Opening and polling a reader takes several operations of the same client, which a
// workload's `finalReads` cannot express.
//
// A scan ends with a *final read*. Its flag `final` tells the checker that the node has had time to
// catch up, and must not lack any entries.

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
  /**
   * Moves the position past what `read` returned. Returns false if the result shows that the reader
   * was closed.
   */
  advance(result: unknown): boolean;
  /** How many positions remain up to the last entry that any response has shown. */
  remaining(): number;
  /**
   * The largest number of pauses (see `idlePausesMs`) that a reader of this scan has needed before
   * its first entry arrived. Set by `scanAll`.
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
  // All scans use the same client, which can have only one reader open, so they run one at a time.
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
    // Allow extra pauses before a reader's first entry, because connecting may be slow. But that
    // entry never comes if the system has lost the rest of the log. So limit the extra pauses to
    // the number that earlier readers needed or, if none has received an entry yet, by the
    // deadline.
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
