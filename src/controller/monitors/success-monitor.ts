import type { Clock } from '../../base/ports/clock.ts';
import { minFailures } from '../../checker/health/liveness.ts';
import { minFailedAttempts, neededSuccesses } from '../../checker/health/min-successes.ts';
import { isServed } from '../../history/operation-traits.ts';
import type { ServiceMonitor } from '../../nemesis/ports.ts';
import type { RunSpec } from '../spec/run-spec.ts';
import type { CallObserver, ClientCall, PendingClientCall } from './call-monitor.ts';

/**
 * A run's first fault tests the system's guaranteed failover time. If clients are still not served
 * when that time has passed, the fault stays active for up to this many more milliseconds.
 * Operations that fail meanwhile prove to the progress checker that the guarantee was violated.
 */
const marginMs = 5000;
/** How recent a served operation must be to show that clients are currently being served. */
const recentMs = 2000;
/** A failing key that is not used for this long has probably been replaced. */
const keyIdleMs = 5000;

/** How many calls there were, and when the latest one at each node began. */
interface Tally {
  count: number;
  readonly latestNs: Map<string, number>;
}

/**
 * Tells whether each kind of operation (`f`) is served. A call that a working system declines, such
 * as a compare-and-set that finds another value, counts as served.
 */
export class SuccessMonitor implements CallObserver {
  /** Whether any operation has completed with `ok`. */
  hasAny = false;
  readonly #attempted = new Map<string, Tally>();
  readonly #served = new Map<string, Tally>();
  /** For each key, the recent calls that have failed since it was last served. */
  readonly #failures = new Map<string, readonly Pick<ClientCall, 'node' | 'endNs'>[]>();

  onInvocation(call: PendingClientCall): void {
    addCall(this.#attempted, call);
  }

  onCompletion(call: ClientCall): void {
    if (isServed(call.outcome)) {
      addCall(this.#served, call);
      this.hasAny ||= call.outcome === 'succeeded';
    }
    const { keys, outcome, node, endNs } = call;
    for (const key of keys) {
      if (isServed(outcome)) {
        this.#failures.delete(key);
      } else if (outcome === 'failed') {
        const recent = this.#failures.get(key)?.filter((each) => each.endNs > endNs - keyIdleMs * 1e6) ?? [];
        this.#failures.set(key, [...recent, { node, endNs }]);
      }
    }
  }

  /** Whether enough operations were served for a verdict, including one of each frequent kind. */
  hasEnough({ timeLimitMs, rate }: RunSpec): boolean {
    const load = { seconds: timeLimitMs / 1000, rate, isMachineTooBusy: false };
    const total = (tallies: Map<string, Tally>) => [...tallies.values()].reduce((sum, { count }) => sum + count, 0);
    const hasEachKind = [...this.#attempted].every(
      ([f, { count }]) => count < minFailedAttempts || this.#served.has(f),
    );
    return hasEachKind && total(this.#served) >= neededSuccesses(total(this.#attempted), load);
  }

  /** Returns the monitor for the failover test of a system that guarantees `failoverMs`. */
  forFailover(clock: Clock, failoverMs: number): ServiceMonitor {
    return {
      timeoutMs: failoverMs + marginMs,
      // Each kind of operation that was sent to the healthy nodes needs a recent response.
      isServed: (sinceNs, hit) => {
        const hasCallAfter = (tally: Tally | undefined, timeNs: number): boolean =>
          [...(tally?.latestNs ?? [])].some(([node, beginNs]) => beginNs > timeNs && !hit.includes(node));
        const recentNs = Math.max(sinceNs, clock.nowNs() - recentMs * 1e6);
        const sent = [...this.#attempted].filter(([, tally]) => hasCallAfter(tally, sinceNs));
        return sent.length > 0 && sent.every(([f]) => hasCallAfter(this.#served.get(f), recentNs));
      },
      isKeyFailing: (hit) =>
        this.#failures.values().some((calls) => {
          const isInUse = calls.at(-1)!.endNs > clock.nowNs() - keyIdleMs * 1e6;
          return isInUse && calls.filter(({ node }) => !hit.includes(node)).length >= minFailures;
        }),
    };
  }
}

function addCall(tallies: Map<string, Tally>, { f, node, beginNs }: PendingClientCall): void {
  const tally = tallies.getOrInsertComputed(f, (): Tally => ({ count: 0, latestNs: new Map() }));
  tally.count++;
  tally.latestNs.set(node, Math.max(beginNs, tally.latestNs.get(node) ?? 0));
}
