import type { Clock } from '../base/ports/clock.ts';
import type { Completion } from '../system/tested-node.ts';

const shortestPauseMs = 100;
const longestPauseMs = 1000;

interface Pause {
  readonly untilNs: number;
  readonly lengthMs: number;
}

/**
 * Tracks the nodes that clients temporarily avoid because they did not respond. Without this backoff, dead nodes would receive most operations: they
 * refuse connections immediately, which frees their clients for the next operation.
 */
export class AvoidedNodes {
  readonly #clock: Clock;
  readonly #avoided = new Map<string, Pause>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  has(node: string): boolean {
    return (this.#avoided.get(node)?.untilNs ?? 0) > this.#clock.nowNs();
  }

  /**
   * Records an operation's outcome. If the node did not respond, it is avoided for a backoff period measured from the start of the operation. The
   * period doubles with each consecutive failure.
   */
  ended(node: string, startNs: number, hasResponded: boolean): void {
    if (hasResponded) {
      this.#avoided.delete(node);
      return;
    }
    const lengthMs = Math.min(longestPauseMs, 2 * (this.#avoided.get(node)?.lengthMs ?? shortestPauseMs / 2));
    this.#avoided.set(node, { lengthMs, untilNs: startNs + lengthMs * 1e6 });
  }
}

/**
 * Whether the node responded, even if only to reject the operation. Codes such as ECONNREFUSED come from the driver and mean that there was no
 * response. Some drivers say so only in their message.
 */
export function isAnswered({ type, error }: Completion): boolean {
  if (type !== 'fail') return type === 'ok';
  const { code = '', message = '' } = error ?? {};
  return !/^(connection-refused|E[A-Z]+)$/.test(code) && !/ECONNREFUSED|connection refused/i.test(message);
}
