import { isPlainAction } from '../../checker/health/actions.ts';
import { declarationOf, evidenceOf, faultEventOf, nodesWith } from '../../history/fault-events.ts';
import type { NewOperation } from '../../history/operation.ts';

/**
 * A network delay up to this long is *mild*. Healthy networks have such delays too, so they are no
 * excuse for a cluster that stops making progress.
 */
const maxMildDelayMs = 20;

/**
 * Tracks the faults that have not been healed. Mild network delays do not count, and neither do
 * operator actions, such as a snapshot, although the history records them like faults. An action
 * counts only if it is combined with a fault that interrupts it.
 */
export class ActiveFaults {
  readonly #nodesByFault = new Map<string, readonly string[]>();
  #startCount = 0;

  affects(node: string): boolean {
    return [...this.#nodesByFault.values()].some((nodes) => nodes.includes(node));
  }

  /** Returns a function that says whether any fault has been active since this call. */
  track(): () => boolean {
    const wasActive = this.#nodesByFault.size > 0;
    const startCount = this.#startCount;
    return () => wasActive || this.#startCount > startCount;
  }

  observe(operation: NewOperation): void {
    const event = faultEventOf(operation);
    if (event === null) {
      return;
    }
    const declared = declarationOf(operation);
    const { fault, delayMs } = declared.target ?? {};
    const isMildDelay = event.nemesis === 'network' && fault === 'delay' && Number(delayMs) <= maxMildDelayMs;
    if (event.phase === 'injecting' && !isPlainAction(declared) && !isMildDelay) {
      const slowed = nodesWith(declared, 'slow-disk', 'degraded', 'paused', 'custom');
      this.#nodesByFault.set(event.fault, [...(declared.hit ?? []), ...slowed]);
      this.#startCount++;
    } else if (event.phase === 'healed' && !evidenceOf(operation).stillActive) {
      this.#nodesByFault.delete(event.fault);
    }
  }
}
