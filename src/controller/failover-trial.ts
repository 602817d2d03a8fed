import type { Clock } from '../base/ports/clock.ts';
import { attemptOutcome, isResponse } from '../checker/health/progress.ts';
import { isLocal } from '../checker/overview.ts';
import type { NewOperation } from '../history/operation.ts';
import type { FailoverTest } from '../nemesis/rounds.ts';

/**
 * Extra time for the first fault, in milliseconds. If clients are still not served when the system's guaranteed failover time has passed, the fault
 * stays active for up to this much longer. Operations that fail during this time prove to the progress checker that the guarantee was violated.
 */
const marginMs = 5000;
/** How recent a successful operation must be to show that clients are currently being served, in milliseconds. */
const recentMs = 2000;

interface Attempt {
  readonly f: string;
  readonly node: string | undefined;
  readonly startNs: number;
  hasResponse: boolean;
}

/** Watches client operations during a fault to determine whether the system keeps serving them. */
export function createFailoverTest(
  clock: Clock,
  failoverMs: number,
): FailoverTest & { readonly observe: (operation: NewOperation) => void } {
  const attempts: Attempt[] = [];
  const inFlight = new Map<NewOperation['process'], Attempt>();
  const trial = {
    timeoutMs: failoverMs + marginMs,
    isDone: false,
    observe: (operation: NewOperation) => {
      const { process, type, f, node } = operation;
      if (trial.isDone || process === 'nemesis' || isLocal(operation)) return;
      if (type === 'invoke') {
        const attempt = { f, node, startNs: clock.nowNs(), hasResponse: false };
        attempts.push(attempt);
        inFlight.set(process, attempt);
      } else {
        const attempt = inFlight.get(process);
        if (attempt !== undefined) attempt.hasResponse = isResponse(attemptOutcome(operation));
        inFlight.delete(process);
      }
    },
    isServed: (sinceNs: number, faultyNodes: readonly string[]) => {
      const requests = attempts.filter(({ startNs, node = '' }) => startNs > sinceNs && !faultyNodes.includes(node));
      const recentNs = clock.nowNs() - recentMs * 1e6;
      const responses = requests.filter(({ startNs, hasResponse }) => hasResponse && startNs > recentNs);
      return requests.length > 0 && requests.every((attempt) => responses.some(({ f }) => f === attempt.f));
    },
  };
  return trial;
}
