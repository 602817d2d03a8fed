// Follows a run's verdict during the load, and ends the load once that is certain to be invalid.
// Crashes, violated invariants and stuck nodes are events of the history. For all other anomalies,
// a long run checks its history so far (`check/check-prefix.ts`), at growing intervals.

import { formatElapsed } from '../../base/format.ts';
import type { Timer } from '../../base/ports/clock.ts';
import { builtModule } from '../../base/real/built-module.ts';
import { Subprocess } from '../../base/subprocess/subprocess.ts';
import { type LiveAnomaly, liveAnomalyOf } from '../../checker/health/live-anomalies.ts';
import { recordEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { checkPrefix, type PrefixResult, type PrefixTask } from '../check/check-prefix.ts';
import type { Run } from '../run-state.ts';

/** How long the faults go on after the first anomaly, so that its consequences can show. */
const aftermathMs = 15_000;
/** A run with at least this time limit checks prefixes. So does a shorter one that overruns it. */
export const longRunMs = 60_000;
const minIntervalMs = 10_000;
/**
 * A simulation cannot go by CPU time, which differs between replays. It checks again when its
 * history has grown by this factor, so that all checks cost at most four times the last one.
 */
const growthFactor = 4 / 3;
/** In containers, the checks may use this share of the controller's CPU time. */
const maxCpuShare = 0.1;
/** Sending this many operations to the subprocess blocks the clients for about a millisecond. */
const operationsPerMessage = 500;

/** Starts to follow the verdict, and returns a function that stops it. */
export function followVerdict(run: Run, endLoad: () => void): () => void {
  const { cluster, options, context, history } = run;
  const elapsedMs = (): number => (cluster.clock.nowNs() - run.offsets.originNs) / 1e6;
  const mayEnd = options.keepGoing !== true;
  let timer: Timer | undefined;
  let readCount = 0;
  let nextCheckMs = options.timeLimitMs >= longRunMs ? minIntervalMs : longRunMs;

  const onFound = (anomaly: LiveAnomaly): void => {
    nextCheckMs = Infinity;
    recordEvent(run.record, 'anomaly', anomaly);
  };
  const checker = cluster.backend === 'sim' ? checkInPlace(run, onFound) : checkInSubprocess(run, onFound);

  const endEarly = (topic: string, reason: string): void => {
    run.onRecord = undefined;
    const sentence = `the load ended early, after ${formatElapsed(elapsedMs() * 1e6)}, because ${reason}`;
    recordEvent(run.record, 'not-tried', [{ sentence, topic }]);
    endLoad();
  };
  const endAfter = ({ timeNs }: LiveAnomaly): void => {
    timer ??= cluster.clock.setTimer(Math.max(0, timeNs / 1e6 + aftermathMs - elapsedMs()), () => {
      run.isDecided = true;
      run.noteCall({ kind: 'end-early' });
      endEarly('decided', 'the verdict was certain; only the final reads followed (--keep-going runs on)');
    });
  };
  // The history drives this function, because a timer would be one more event in a simulation.
  const onRecord = (): void => {
    while (readCount < history.length) {
      const anomaly = liveAnomalyOf(history[readCount++]!);
      if (anomaly !== undefined && mayEnd) {
        endAfter(anomaly);
      }
    }
    // Record nothing between the two operations of another event.
    if (history.at(-1)?.type === 'invoke') {
      return;
    }
    // A pause of the load looks like an outage, until its end is recorded.
    if (elapsedMs() >= nextCheckMs && !run.clients.isRestricted) {
      nextCheckMs = elapsedMs() + minIntervalMs;
      checker.checkIfDue();
    }
    const shortage = context.findShortage?.();
    if (shortage !== undefined) {
      endEarly('shortage', shortage);
    } else if (run.isStuck && timer === undefined && mayEnd && options.timeLimitMs - elapsedMs() > longRunMs) {
      // The final phases tell whether that is an anomaly.
      endEarly('stuck', 'no more faults would follow');
    }
  };

  run.onRecord = onRecord;
  return () => {
    run.onRecord = undefined;
    timer?.cancel();
    checker.stop?.();
  };
}

interface PrefixChecker {
  checkIfDue(): void;
  stop?(): void;
}

function checkInPlace({ options, history }: Run, onFound: (anomaly: LiveAnomaly) => void): PrefixChecker {
  let dueLength = 0;
  const checkIfDue = (): void => {
    if (history.length >= dueLength) {
      dueLength = growthFactor * history.length;
      const anomaly = checkPrefix(options, history);
      if (anomaly !== undefined) {
        onFound(anomaly);
      }
    }
  };
  return { checkIfDue };
}

/** If the subprocess fails, as for lack of memory, the run goes on without these checks. */
function checkInSubprocess(run: Run, onFound: (anomaly: LiveAnomaly) => void): PrefixChecker {
  const { options, history } = run;
  const module = new URL('../check/check-prefix.js', builtModule(import.meta.url));
  const startUsage = process.cpuUsage();
  let subprocess: Subprocess | undefined;
  let state: 'idle' | 'checking' | 'stopped' = 'idle';
  let sentCount = 0;
  let loadingCpuUs: number | undefined;
  let spentCpuUs = 0;

  const send = (task: PrefixTask): Promise<PrefixResult> => {
    subprocess ??= new Subprocess({ detached: true, silent: true, execArgv: [] });
    return subprocess.child.connected ? subprocess.call(module, task) : Promise.reject('its checker had exited');
  };
  const check = async (unsent: Operation[]): Promise<void> => {
    loadingCpuUs ??= (await send({ operations: [] })).cpuUs;
    for (let start = 0; start < unsent.length; start += operationsPerMessage) {
      await send({ operations: unsent.slice(start, start + operationsPerMessage) });
    }
    const { anomaly, cpuUs } = await send({ operations: [], spec: options });
    spentCpuUs = cpuUs - loadingCpuUs;
    if (state === 'checking') {
      state = 'idle';
      if (anomaly !== undefined) {
        onFound(anomaly);
      }
    }
  };
  const onError = (error: unknown): void => {
    if (state !== 'stopped') {
      recordEvent(run.record, 'not-tried', [`the history was checked only at the end: ${String(error)}`]);
    }
  };

  return {
    checkIfDue: () => {
      const { user, system } = process.cpuUsage(startUsage);
      if (state === 'idle' && spentCpuUs <= maxCpuShare * (user + system)) {
        state = 'checking';
        check(history.slice(sentCount)).catch(onError);
        sentCount = history.length;
      }
    },
    stop: () => {
      state = 'stopped';
      subprocess?.child.kill('SIGKILL');
    },
  };
}
