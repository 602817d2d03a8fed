// The watchdog's own thread (see watchdog.ts). Ten times a second it looks at the watched thread's
// heartbeat and at the memory in use, and kills the process if user code spins or leaks.

import { Session } from 'node:inspector/promises';
import { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { getHeapStatistics } from 'node:v8';
import { workerData } from 'node:worker_threads';
import { AbortedError } from '../errors.ts';
import { loadFactor } from '../real/load-scaling.ts';
import { type Activity, reportAbort, slots, type WatchdogData, yieldRemedy } from './watchdog.ts';

const { counters, timeoutMs, parentFd, canInspect } = workerData as WatchdogData;
const tickMs = 100;
/**
 * While the watched thread is blocked, every fifth tick checks whether it is compiling TypeScript,
 * which does not count as a hang.
 */
const ticksPerInspection = 5;
/** The maximum factor by which the watchdog's timeout is extended on an overloaded machine. */
const maxSlowdown = 3;
/** How long the watched thread may stay blocked after the user has asked to stop. */
const graceMs = 2000;
/**
 * The maximum memory growth, in bytes, while the watched thread is blocked. If memory kept
 * growing, V8 would soon abort the process without a stack trace.
 */
const maxBurstBytes = 2 ** 30;
/** The maximum memory growth during a run, in bytes. V8 limits only its heap, not buffers. */
const maxGrowthBytes = getHeapStatistics().heap_size_limit;

const kill = (): void => void process.kill(process.pid, 'SIGKILL');

/**
 * The parent writes a byte for each request to stop, and closes the socket when this process must
 * end.
 */
let stopRequests = 0;
if (parentFd !== null) {
  const killSoon = (): void => void setTimeout(kill, graceMs);
  new Socket({ fd: parentFd, allowHalfOpen: true })
    .on('data', (bytes) => {
      stopRequests += bytes.length;
    })
    .on('end', killSoon)
    .on('error', killSoon);
}

/**
 * Interrupts the watched thread to see what it executes. Native code, such as `execSync`, cannot be
 * interrupted.
 */
async function inspect(): Promise<Activity> {
  const unknown = { actor: 'a program or client', location: '', isCompiling: false };
  if (!canInspect) {
    return unknown;
  }
  const session = new Session();
  session.connectToMainThread();
  const expression = 'globalThis[Symbol.for("raft-chaos.activity")]()';
  const response = session.post('Runtime.evaluate', { expression, returnByValue: true }).catch(() => null);
  const activity = (await Promise.race([response, sleep(graceMs, null)]))?.result.value as Activity | undefined;
  session.disconnect();
  return activity ?? unknown;
}

async function abort(code: string, problem: string, remedy: string): Promise<void> {
  const { actor, location } = await inspect();
  reportAbort(new AbortedError(code, `${actor} ${problem}${location}`, { remedy }), parentFd);
  kill();
}

let previousHeartbeats: number | null = null;
/**
 * The time since the watched thread's last heartbeat. Counted in timer ticks, so a suspended or
 * starved process is not mistaken for an infinite loop. `scaledMs` is that time divided by the
 * factor by which the machine is overloaded, and `rss` is the memory that was in use at that
 * heartbeat.
 */
let sinceHeartbeat = { ticks: 0, scaledMs: 0, rss: 0 };
/** The memory in use before the watched code began. */
let idleRss = process.memoryUsage.rss();

for (;;) {
  await sleep(tickMs);
  const rss = process.memoryUsage.rss();
  const currentHeartbeats = Atomics.load(counters, slots.heartbeats);

  // `watchedCalls` counts the pending calls of `withWatchdog`, in which user code runs. Do not
  // watch while the inspector is open, because a debugger's breakpoint also blocks the thread.
  const isWatching =
    Atomics.load(counters, slots.watchedCalls) > 0 && Atomics.load(counters, slots.openInspectors) === 0;
  const isInspectionDue = isWatching && (sinceHeartbeat.ticks + 1) % ticksPerInspection === 0;
  const isCompiling = isInspectionDue && (await inspect()).isCompiling;
  if (currentHeartbeats !== previousHeartbeats || isCompiling) {
    sinceHeartbeat = { ticks: 0, scaledMs: 0, rss };
  } else {
    sinceHeartbeat.ticks++;
    sinceHeartbeat.scaledMs += tickMs / Math.min(maxSlowdown, loadFactor());
  }
  previousHeartbeats = currentHeartbeats;

  // The first stop request (Ctrl-C) aborts blocked user code. Blocked harness code is aborted only
  // by a second request.
  const mustStop = stopRequests >= (isWatching ? 1 : 2);
  if (mustStop && sinceHeartbeat.ticks * tickMs >= graceMs) {
    await abort('interrupted', 'was interrupted while it blocked the event loop', yieldRemedy);
  }

  const isLeaking = rss - sinceHeartbeat.rss > maxBurstBytes || rss - idleRss > maxGrowthBytes;
  // A heartbeat may have come during the inspection above.
  const isStillBlocked = Atomics.load(counters, slots.heartbeats) === currentHeartbeats;
  if (!isWatching) {
    idleRss = rss;
  } else if (isLeaking) {
    await abort(
      'out-of-memory',
      `was running when the process ran out of memory (${Math.round(rss / 2 ** 20)} MiB)`,
      'Look for a collection that grows without bound.',
    );
  } else if (sinceHeartbeat.scaledMs >= timeoutMs && isStillBlocked) {
    await abort('did-not-yield', `did not yield for ${timeoutMs / 1000} s`, yieldRemedy);
  }
}
