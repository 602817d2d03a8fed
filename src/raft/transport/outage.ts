// Tracks why a peer is disconnected, and explains it in notices to the operator and in errors.

import type { ChaosError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/ports/clock.ts';
import { descriptorRemedies } from '../errors.ts';
import type { NoticeCode } from '../notices.ts';
import { outageNoticeMs } from './limits.ts';

/** The reason why this node has no connection to a peer. */
export interface ConnectionProblem {
  /**
   * A sentence about this node with the subject omitted, such as "cannot reach n2 at 10.0.0.2:7000:
   * connection refused".
   */
  readonly message: string;
  /** Advice for the operator. Null if a notice has already reported this problem. */
  readonly remedy: string | null;
}

interface FailureReason {
  readonly description: string;
  readonly remedy: string;
}

const networkRemedy = 'Check that the host is up, the address is correct and no firewall blocks it.';
const dnsRemedy = 'Check DNS, or use an IP address.';

/** The reasons reported while a connection attempt is still in progress. */
export const pendingReasons = {
  lookingUp: { description: 'DNS lookup in progress', remedy: dnsRemedy },
  connecting: { description: 'still connecting', remedy: networkRemedy },
} satisfies Record<string, FailureReason>;

const reasonsByCode: Readonly<Record<string, FailureReason>> = {
  ECONNREFUSED: { description: 'connection refused', remedy: 'Start that node, or correct its address.' },
  ENOTFOUND: { description: 'host not found', remedy: 'Correct the name, or add it to the DNS.' },
  EAI_AGAIN: { description: 'DNS lookup timed out', remedy: dnsRemedy },
  EHOSTUNREACH: { description: 'no route to host', remedy: networkRemedy },
  ENETUNREACH: { description: 'network unreachable', remedy: networkRemedy },
  EMFILE: { description: 'this process has no free file descriptor', remedy: descriptorRemedies.EMFILE },
  ENFILE: { description: 'this machine has no free file descriptor', remedy: descriptorRemedies.ENFILE },
};

/**
 * Explains why a connection closed. If this node closed it because the peer was silent,
 * `expiredTimeoutMs` is the timeout that expired. Otherwise, `expiredTimeoutMs` is null.
 */
export function explainClose({
  isConnected,
  expiredTimeoutMs,
  error,
}: {
  readonly isConnected: boolean;
  readonly expiredTimeoutMs: number | null;
  readonly error: ChaosError | null;
}): FailureReason {
  if (expiredTimeoutMs !== null && !isConnected) {
    const remedy = `${networkRemedy} If the nodes are far apart, raise \`params.electionTimeoutMs\`.`;
    return { description: `connection timed out after ${expiredTimeoutMs} ms`, remedy };
  }
  if (expiredTimeoutMs !== null) {
    const remedy = 'Check whether that node is hung, or another program is listening on that port.';
    return { description: `connected, but no response for ${expiredTimeoutMs} ms`, remedy };
  }

  const remedy =
    'Check the `onNotice` output of that node, and whether another program is listening on that port. ' +
    '`tls` must be set on all nodes or none.';
  if (error === null) {
    return { description: 'connection closed', remedy };
  }
  return reasonsByCode[error.code] ?? { description: `connection closed with ${error.code}`, remedy };
}

/**
 * A period during which a peer is disconnected. A long outage triggers one notice with the reasons,
 * and another when it ends.
 */
export class OutageTracker {
  readonly #clock: Clock;
  readonly #peer: string;
  readonly #notify: (message: string, code: NoticeCode) => void;
  /**
   * The reason the current connection attempt has not succeeded yet; null if no attempt has been
   * made.
   */
  #attempt: ConnectionProblem | null = null;
  /** The last failure at each address. */
  readonly #failures = new Map<string, ConnectionProblem>();
  /**
   * Whether the current attempt was rejected. The connection then closes, and that failure must not
   * overwrite the reason for the rejection.
   */
  #isRejected = false;
  #timer: Timer | null = null;
  /** Whether the outage has lasted long enough to be reported to the operator. */
  #isReported = false;

  constructor(clock: Clock, peer: string, notify: (message: string, code: NoticeCode) => void) {
    this.#clock = clock;
    this.#peer = peer;
    this.#notify = notify;
  }

  get problems(): readonly ConnectionProblem[] {
    if (this.#failures.size > 0) {
      return [...this.#failures.values()];
    }
    return this.#attempt === null ? [] : [this.#attempt];
  }

  /** Records a connection attempt. An outage's first attempt starts the timer for the notice. */
  onAttempt(address: string, reason: FailureReason): void {
    this.#attempt = this.#toProblem(address, reason);
    this.#isRejected = false;
    this.#timer ??= this.#clock.setTimer(outageNoticeMs, () => {
      this.#isReported = true;
      for (const { message, remedy } of this.problems) {
        if (remedy !== null) {
          this.#notify(`${message}. ${remedy}`, 'unreachable');
        }
      }
    });
  }

  onFailure(address: string, reason: FailureReason): void {
    if (!this.#isRejected) {
      this.#failures.set(address, this.#toProblem(address, reason));
    }
  }

  /**
   * Records that this node or the peer rejected the other after connecting. The rejection is
   * reported in a separate notice.
   */
  onRejected(address: string, message: string): void {
    this.#isRejected = true;
    this.#failures.set(address, { message, remedy: null });
  }

  #toProblem(address: string, { description, remedy }: FailureReason): ConnectionProblem {
    return { message: `cannot reach ${this.#peer} at ${address}: ${description}`, remedy };
  }

  /** Clears the recorded failures. Called when the peer's addresses change. */
  clearFailures(): void {
    this.#failures.clear();
  }

  /** Ends the outage. Called once the peer is connected. */
  end(): void {
    if (this.#isReported) {
      this.#notify(`reconnected to ${this.#peer}`, 'reachable');
    }
    this.stop();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#isReported = false;
    this.#attempt = null;
    this.clearFailures();
  }
}
