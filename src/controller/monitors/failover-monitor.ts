import { getOrCreate } from '../../base/multimap.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { NewOperation } from '../../history/operation.ts';
import { isServed, type TraitTable } from '../../history/operation-traits.ts';
import type { ServiceMonitor } from '../../nemesis/ports.ts';

/**
 * A run's first fault tests the system's guaranteed failover time. If clients are still not served
 * when that time has passed, the fault stays active for up to this many more milliseconds.
 * Operations that fail meanwhile prove to the progress checker that the guarantee was violated.
 */
const marginMs = 5000;
/**
 * How recent a successful operation must be to show that clients are currently being served, in
 * milliseconds.
 */
const recentMs = 2000;

/**
 * The start times of the last operation of one kind at one node, and of the last one that got a
 * response.
 */
interface Attempts {
  readonly f: string;
  readonly node: string;
  startNs: number;
  answeredStartNs: number;
}

/**
 * Watches client operations during a fault to determine whether the system keeps serving them.
 * Local operations, which involve only one node, are ignored. "Service" here means serving clients,
 * whatever the kind of system.
 */
export function createServiceMonitor(
  clock: Clock,
  failoverMs: number,
  traits: TraitTable,
): ServiceMonitor & { readonly observe: (operation: NewOperation) => void } {
  const latest = new Map<string, Attempts>();
  const inFlight = new Map<NewOperation['process'], { readonly attempts: Attempts; readonly startNs: number }>();

  return {
    timeoutMs: failoverMs + marginMs,

    observe: (operation) => {
      const { process, type, f, node = '' } = operation;
      if (process === 'nemesis' || traits.isLocal(operation)) {
        return;
      }
      if (type === 'invoke') {
        const attempts = getOrCreate(latest, `${f} ${node}`, () => ({ f, node, startNs: 0, answeredStartNs: 0 }));
        attempts.startNs = clock.nowNs();
        inFlight.set(process, { attempts, startNs: attempts.startNs });
      } else {
        const pending = inFlight.get(process);
        if (pending !== undefined && isServed(traits.outcomeOf(operation))) {
          pending.attempts.answeredStartNs = Math.max(pending.attempts.answeredStartNs, pending.startNs);
        }
        inFlight.delete(process);
      }
    },

    // Each kind of operation that was sent to the healthy nodes needs a recent response.
    isServed: (sinceNs, faultyNodes) => {
      const requests = [...latest.values()].filter(
        ({ startNs, node }) => startNs > sinceNs && !faultyNodes.includes(node),
      );
      const recentNs = Math.max(sinceNs, clock.nowNs() - recentMs * 1e6);
      const responses = requests.filter(({ answeredStartNs }) => answeredStartNs > recentNs);
      return requests.length > 0 && requests.every((attempts) => responses.some(({ f }) => f === attempts.f));
    },
  };
}
