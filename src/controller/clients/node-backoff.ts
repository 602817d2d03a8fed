import type { Clock } from '../../base/ports/clock.ts';
import type { Completion } from '../../system/tested-node.ts';

const minBackoffMs = 100;
const maxBackoffMs = 1000;

interface Backoff {
  readonly untilNs: number;
  readonly durationMs: number;
}

/**
 * Tracks the nodes that clients temporarily avoid because they did not respond. Without this
 * backoff, dead nodes would receive most operations: they refuse connections immediately, which
 * frees their clients for the next operation.
 */
export class NodeBackoff {
  readonly #clock: Clock;
  readonly #timeScale: number;
  readonly #backoffs = new Map<string, Backoff>();

  /** `timeScale` shortens the backoff in simulations of a system with a short election timeout. */
  constructor(clock: Clock, timeScale = 1) {
    this.#timeScale = timeScale;
    this.#clock = clock;
  }

  isBackingOff(node: string): boolean {
    const backoff = this.#backoffs.get(node);
    return backoff !== undefined && backoff.untilNs > this.#clock.nowNs();
  }

  /**
   * Records an operation's outcome. If the node did not respond, it is avoided for a backoff period
   * measured from the start of the operation. The period doubles with each consecutive failure.
   */
  recordOutcome(node: string, startNs: number, hasResponded: boolean): void {
    if (hasResponded) {
      this.#backoffs.delete(node);
      return;
    }
    const durationMs = Math.min(maxBackoffMs, 2 * (this.#backoffs.get(node)?.durationMs ?? minBackoffMs / 2));
    this.#backoffs.set(node, { durationMs, untilNs: startNs + durationMs * this.#timeScale * 1e6 });
  }
}

/**
 * Whether the node responded, even if only to reject the operation. Codes such as ECONNREFUSED come
 * from the client library and mean that there was no response. Some libraries say so only in their
 * message.
 */
export function isNodeResponse({ type, error }: Completion): boolean {
  if (type !== 'fail') {
    return type === 'ok';
  }
  const { code = '', message = '' } = error ?? {};
  return !/^(connection-refused|E[A-Z]+)$/.test(code) && !/ECONNREFUSED|connection refused/i.test(message);
}
