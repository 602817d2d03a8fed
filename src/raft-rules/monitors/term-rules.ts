// Applies the rule `current-term` to traces (section 5.1 of the Raft paper). A node may drop any
// message that it has received, as the network could have. So only its reactions are evidence.

import { getOrCreate } from '../../base/multimap.ts';
import { checkMessageIgnored, staleTermViolation } from '../invariants.ts';
import type { MessageTrace, RoleTrace } from '../trace.ts';
import type { TracedNode } from './traced-node.ts';

/**
 * A leader ignores a later term if it goes on sending to a follower for this long, and after this
 * many rejections. Less than that may be a thread that has not noticed the new term yet.
 */
const ignoredAfter = { rejections: 5, ns: 500e6 };

interface Peer {
  /** The terms of the peer's messages, except those that were stale when they arrived. */
  readonly terms: Set<number>;
  /** The last request for a vote, and the last request with entries or a snapshot. */
  voteRequest?: MessageTrace;
  logRequest?: MessageTrace;
}

interface Rejections {
  readonly first: MessageTrace;
  count: number;
  isAnswered: boolean;
}

/** Checks that one node adopts later terms, and does not act on messages of earlier ones. */
export class TermRules {
  readonly #node: TracedNode;
  readonly #peers = new Map<string, Peer>();
  /** By follower, its rejections with a later term since the node's last `role` line. */
  readonly #rejections = new Map<string, Rejections>();
  #staleMessage: MessageTrace | null = null;
  /** Whether heartbeats have no log check. A leader need not read the responses to those. */
  #hasBareHeartbeats = false;

  constructor(node: TracedNode) {
    this.#node = node;
  }

  reset(): void {
    this.#rejections.clear();
    this.#staleMessage = null;
  }

  /** Checks a `role` line before it is applied to the node. */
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
    const peer = getOrCreate(this.#peers, from, (): Peer => ({ terms: new Set() }));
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
      getOrCreate(this.#rejections, from, () => ({ first: message, count: 0, isAnswered: false })).isAnswered = false;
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
      // A snapshot has only committed entries, so a node may accept one from a former leader.
      this.#checkConsent(message, peer.logRequest, peer);
    }
  }

  /** A node may consent only to a request of its own term. */
  #checkConsent(response: MessageTrace, request: MessageTrace, peer: Peer): void {
    if (peer.terms.has(response.term)) {
      return;
    }
    const { name, term, cluster } = this.#node;
    if (request.term > response.term) {
      cluster.findings.report(staleTermViolation(name, response.term, request.from, request));
    } else if (response.kind === 'vote' || (response.index ?? 0) > 0) {
      // Accepting no entry is no consent. That is how etcd tells a former leader of the new term.
      const violation = checkMessageIgnored(name, Math.max(term, response.term), request.from, request, true);
      cluster.findings.report(violation, 'recovered');
    }
  }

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
