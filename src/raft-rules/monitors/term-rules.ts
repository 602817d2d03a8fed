// Checks in traces that nodes adopt later terms and ignore messages of earlier terms (the rule
// `current-term`, section 5.1 of the Raft paper). A node may drop any message that it has received,
// just as the network could have. So only what a node does in response counts as evidence.
//
// A `role` line in a trace reports a node's new role or term. A system may trace only some kinds of
// events. The second argument of `findings.report` names a kind without which the violation is not
// proven: `recovered` (the state that a node loaded at startup) or `append`.

import { checkMessageIgnored, staleTermViolation } from '../invariants.ts';
import type { MessageTrace, RoleTrace } from '../trace.ts';
import type { TracedNode } from './traced-node.ts';

/**
 * A leader is reported for ignoring a later term if it keeps sending entries to a follower after
 * this many rejections with that term, and for this long. A shorter delay may come from a
 * replication thread that has not noticed the new term yet.
 */
const ignoredAfter = { rejections: 5, ns: 500e6 };

interface Peer {
  /** The terms of the peer's messages, except those that were stale when they arrived. */
  readonly terms: Set<number>;
  /** The last request for a vote, and the last request with entries or a snapshot. */
  voteRequest?: MessageTrace;
  logRequest?: MessageTrace;
}

/** One follower's rejections of AppendEntries that carry a later term than this node's. */
interface Rejections {
  readonly first: MessageTrace;
  count: number;
  /** Whether this node has sent the follower another AppendEntries since the latest rejection. */
  isAnswered: boolean;
}

/** Checks that one node adopts later terms, and does not act on messages of earlier ones. */
export class TermRules {
  readonly #node: TracedNode;
  readonly #peers = new Map<string, Peer>();
  /**
   * For each follower, the rejections with a later term that it has sent since this node's last
   * `role` line. `count` is how many of them this node answered with another AppendEntries.
   */
  readonly #rejections = new Map<string, Rejections>();
  /** The latest message of an earlier term that has arrived since the last `role` line. */
  #staleMessage: MessageTrace | null = null;
  /**
   * Whether the node sends heartbeats without a previous log index. Such a leader need not read the
   * responses to its heartbeats, so it is not reported for ignoring rejections.
   */
  #hasBareHeartbeats = false;

  constructor(node: TracedNode) {
    this.#node = node;
  }

  reset(): void {
    this.#rejections.clear();
    this.#staleMessage = null;
  }

  /**
   * Checks that the node has not gone back to the term of a stale message. Must be called before
   * the `role` line updates `#node`.
   */
  onRole({ term }: RoleTrace): void {
    const { name, term: before, cluster } = this.#node;
    const stale = this.#staleMessage;
    if (stale !== null) {
      cluster.findings.report(checkMessageIgnored(name, before, stale.from, stale, term === stale.term), 'recovered');
    }
    this.reset();
  }

  onReceive(message: MessageTrace): void {
    const { kind, from, term } = message;
    const peer = this.#peers.getOrInsertComputed(from, (): Peer => ({ terms: new Set() }));
    if (term < this.#node.term) {
      this.#staleMessage = message;
    } else {
      peer.terms.add(term);
    }

    if (kind === 'request-vote') {
      peer.voteRequest = message;
    } else if (kind === 'append-entries' || kind === 'install-snapshot') {
      peer.logRequest = message;
    } else if (kind === 'append-rejected' && term > this.#node.term) {
      this.#rejections.getOrInsertComputed(from, () => ({
        first: message,
        count: 0,
        isAnswered: false,
      })).isAnswered = false;
    }
  }

  onSend(message: MessageTrace): void {
    const { kind, to, granted } = message;
    const peer = this.#peers.get(to);
    if (kind === 'append-entries') {
      this.#checkStepsDown(message);
    } else if (kind === 'vote' && granted === true && peer?.voteRequest !== undefined) {
      this.#checkConsent(message, peer.voteRequest, peer);
    } else if (kind === 'append-accepted' && peer?.logRequest?.kind === 'append-entries') {
      // Snapshots are not checked. They hold only committed entries, so a node may accept one from
      // a former leader.
      this.#checkConsent(message, peer.logRequest, peer);
    }
  }

  /** Checks that a node grants a vote or accepts entries only for a request of its own term. */
  #checkConsent(response: MessageTrace, request: MessageTrace, peer: Peer): void {
    // The response may answer an earlier request of the right term, rather than the last request.
    if (peer.terms.has(response.term)) {
      return;
    }
    const { name, term, cluster } = this.#node;
    if (request.term > response.term) {
      cluster.findings.report(staleTermViolation(name, response.term, request.from, request));
    } else if (response.kind === 'vote' || (response.index ?? 0) > 0) {
      // An `append-accepted` with index 0 is exempt, because it accepts nothing. etcd sends one to
      // tell a former leader about the new term.
      const violation = checkMessageIgnored(name, Math.max(term, response.term), request.from, request, true);
      cluster.findings.report(violation, 'recovered');
    }
  }

  /** Reports a leader that keeps sending AppendEntries to a follower that is in a later term. */
  #checkStepsDown({ to, term, index, time }: MessageTrace): void {
    this.#hasBareHeartbeats ||= index === null || (index === 0 && this.#node.log.last > 0);
    const rejections = this.#rejections.get(to);
    if (rejections === undefined || rejections.isAnswered || term >= rejections.first.term || !index) {
      return;
    }
    rejections.isAnswered = true;
    rejections.count++;
    const isIgnored = rejections.count >= ignoredAfter.rejections && time - rejections.first.time >= ignoredAfter.ns;
    if (isIgnored && !this.#hasBareHeartbeats) {
      this.#node.cluster.findings.report(staleTermViolation(this.#node.name, term, to, rejections.first), 'append');
    }
  }
}
