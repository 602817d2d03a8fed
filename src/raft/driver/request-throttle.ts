import type { ClientRequest } from '../protocol/messages.ts';
import { maxQueuedBytes } from '../transport/limits.ts';

/**
 * The maximum total size, in bytes, of unanswered client messages that a follower has forwarded to
 * its leader. This is half of a peer's send queue, which leaves the other half for other traffic.
 */
const maxForwardedBytes = maxQueuedBytes / 2;

/**
 * Applies backpressure to requests from this node's clients. A follower forwards each request to
 * its leader, and too many at once would overflow the send queue or delay Raft's own messages. This
 * class therefore tracks the total size of unanswered requests, and holds back new ones that would
 * exceed a limit.
 */
export class RequestThrottle {
  #queued: ClientRequest[] = [];
  /**
   * The size of each message that has been passed to the protocol but not yet answered, keyed by
   * request ID.
   */
  readonly #inFlight = new Map<number, number>();
  #bytes = 0;

  push(request: ClientRequest): void {
    this.#queued.push(request);
  }

  get queuedCount(): number {
    return this.#queued.length;
  }

  /**
   * Removes and returns the held-back requests that may proceed, oldest first. A leader takes all
   * of them. A follower takes only as many as fit within the limit on forwarded bytes. Requests for
   * which `isAwaited` returns false are discarded, because their clients have stopped waiting.
   */
  take(isLeader: boolean, isAwaited: (requestId: number) => boolean): readonly ClientRequest[] {
    const admitted: ClientRequest[] = [];
    let consumed = 0;
    for (const clientRequest of this.#queued) {
      const { requestId, request } = clientRequest;
      const bytes = request.type === 'broadcast' ? request.payload.length : 0;
      if (!isLeader && this.#bytes > 0 && this.#bytes + bytes > maxForwardedBytes) {
        break;
      }
      consumed++;
      if (!isAwaited(requestId)) {
        continue;
      }
      admitted.push(clientRequest);
      this.#inFlight.set(requestId, bytes);
      this.#bytes += bytes;
    }
    this.#queued = this.#queued.slice(consumed);
    return admitted;
  }

  isInFlight(requestId: number): boolean {
    return this.#inFlight.has(requestId);
  }

  /** Forgets a request that has been answered or whose client has stopped waiting. */
  end(requestId: number): void {
    this.#bytes -= this.#inFlight.get(requestId) ?? 0;
    this.#inFlight.delete(requestId);
  }
}
