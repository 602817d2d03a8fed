import type { ClientRequest } from './protocol/messages.ts';
import { maxWaitingBytes } from './transport/limits.ts';

/**
 * The maximum total size, in bytes, of unanswered client messages that a follower has forwarded to its leader. This is half of a peer's send queue,
 * which leaves the other half for other traffic.
 */
const maxForwardedBytes = maxWaitingBytes / 2;

/**
 * Tracks unanswered requests from this node's clients. A follower forwards each request to its leader. This class holds back requests that would
 * overflow the send queue to the leader or delay other messages in that queue.
 */
export class AskedRequests {
  #heldBack: ClientRequest[] = [];
  /** The size of each message that has been passed to the protocol but not yet answered, keyed by request ID. */
  readonly #underWay = new Map<number, number>();
  #bytes = 0;

  push(request: ClientRequest): void {
    this.#heldBack.push(request);
  }

  get isEmpty(): boolean {
    return this.#heldBack.length === 0;
  }

  /**
   * Returns the held-back requests that the protocol can handle now. `isAwaited` reports whether a client is still waiting for a request's response.
   */
  take(isLeader: boolean, isAwaited: (requestId: number) => boolean): readonly ClientRequest[] {
    const taken: ClientRequest[] = [];
    let seen = 0;
    for (const asked of this.#heldBack) {
      const { requestId, request } = asked;
      const bytes = request.type === 'broadcast' ? request.payload.length : 0;
      if (!isLeader && this.#bytes > 0 && this.#bytes + bytes > maxForwardedBytes) break;
      seen++;
      if (!isAwaited(requestId)) continue;
      taken.push(asked);
      this.#underWay.set(requestId, bytes);
      this.#bytes += bytes;
    }
    this.#heldBack = this.#heldBack.slice(seen);
    return taken;
  }

  /** Forgets a request that has been answered or whose client has stopped waiting. */
  end(requestId: number): void {
    this.#bytes -= this.#underWay.get(requestId) ?? 0;
    this.#underWay.delete(requestId);
  }
}
