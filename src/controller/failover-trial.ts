import type { Clock } from '../base/ports/clock.ts';
import { attemptOutcome, isResponse } from '../checker/health/progress.ts';
import { isLocal } from '../checker/overview.ts';
import type { NewOperation } from '../history/operation.ts';
import type { FailoverTrial } from '../nemesis/rounds.ts';

/**
 * Extra time for the first fault, in milliseconds. If clients are still not served when the system's promised failover time has passed, the fault
 * stays active for up to this much longer. Operations that fail during this time prove to the progress checker that the promise was broken.
 */
const marginMs = 5000;
/** How recent a successful operation must be to show that clients are currently being served, in milliseconds. */
const latelyMs = 2000;

interface Attempt {
  readonly f: string;
  readonly node: string | undefined;
  readonly beginNs: number;
  isAnswered: boolean;
}

/** Watches client operations during a fault to determine whether the system keeps serving them. */
export function failoverTrial(
  clock: Clock,
  failoverMs: number,
): FailoverTrial & { readonly take: (operation: NewOperation) => void } {
  const attempts: Attempt[] = [];
  const underWay = new Map<NewOperation['process'], Attempt>();
  const trial = {
    patienceMs: failoverMs + marginMs,
    isOver: false,
    take: (operation: NewOperation) => {
      const { process, type, f, node } = operation;
      if (trial.isOver || process === 'nemesis' || isLocal(operation)) return;
      if (type === 'invoke') {
        const attempt = { f, node, beginNs: clock.nowNs(), isAnswered: false };
        attempts.push(attempt);
        underWay.set(process, attempt);
      } else {
        const attempt = underWay.get(process);
        if (attempt !== undefined) attempt.isAnswered = isResponse(attemptOutcome(operation));
        underWay.delete(process);
      }
    },
    isServed: (sinceNs: number, hit: readonly string[]) => {
      const asked = attempts.filter(({ beginNs, node = '' }) => beginNs > sinceNs && !hit.includes(node));
      const latelyNs = clock.nowNs() - latelyMs * 1e6;
      const answered = asked.filter(({ beginNs, isAnswered }) => isAnswered && beginNs > latelyNs);
      return asked.length > 0 && asked.every((attempt) => answered.some(({ f }) => f === attempt.f));
    },
  };
  return trial;
}
