// Decides whether a node with an empty log may help to form a new cluster. Nodes that have lost
// their directories look just like new ones, so a majority of them proves nothing. The rule is
// therefore: each peer must itself have told this node that it is new.
//
// A peer says so with a hello that has no log id, and that this node admits. A member of an earlier
// cluster cannot: it has a log id, or remembers another directory for this node. The node stores
// the incarnation of each admitted peer anyway, so the word outlasts a restart of either.
//
// The rule holds back only elections among empty logs. A node whose first start is late follows a
// leader, and votes for a candidate that has entries, without waiting for anyone.

import type { Message, NodeId } from '../protocol/messages.ts';
import type { ConnectionProblem } from './outage.ts';
import type { PeerIdentities } from './peer-identities.ts';
import { formatName, type Hello } from './roster.ts';

/** Whether a message asks for a vote or prevote, on behalf of a node whose log is empty. */
export function isFoundingRequest(message: Message): boolean {
  return (message.kind === 'request-prevote' || message.kind === 'request-vote') && message.lastLogIndex === 0;
}

export class Formation {
  readonly #identities: PeerIdentities;
  readonly #assumedNew: readonly NodeId[];
  /**
   * The peers whose latest hello had a log id. That overrides their earlier word, and `assumeNew`.
   */
  readonly #established = new Set<NodeId>();

  /** `assumedNew` are the peers for which the operator has given the word. */
  constructor(identities: PeerIdentities, assumedNew: readonly NodeId[]) {
    this.#identities = identities;
    this.#assumedNew = assumedNew;
  }

  /** Takes note of a peer's hello, even if this node goes on to reject it. */
  onHello({ from, directoryId, logId }: Hello): void {
    // Another directory than the known one is an outsider that only has the peer's name.
    if (this.#identities.checkDirectoryId(from, directoryId) !== null) {
      return;
    }
    if (logId === null) {
      this.#established.delete(from);
    } else {
      this.#established.add(from);
    }
  }

  /** Returns why this node must not form a cluster with `peers`, or null if it may. */
  obstacle(peers: readonly NodeId[]): ConnectionProblem | null {
    const established = peers.filter((id) => this.#established.has(id));
    if (established.length > 0) {
      return {
        message: `forms no new cluster, because one exists on ${formatNames(established)}`,
        remedy:
          'If this node has run before, check `path` and its volume. Otherwise start the other members. ' +
          'If most directories are lost, keep the others, and see "Recovering from permanent quorum loss" in docs/raft/operations.md.',
      };
    }

    const awaited = peers.filter((id) => !this.#identities.hasMet(id) && !this.#assumedNew.includes(id));
    if (awaited.length === 0) {
      return null;
    }
    const names = formatNames(awaited);
    return {
      message: `forms no new cluster until it has heard from ${names}`,
      remedy:
        `Start ${names}. Only if this cluster has never run, you can instead set ` +
        `\`assumeNew: ${JSON.stringify(awaited)}\` on the other nodes, until it has formed.`,
    };
  }
}

function formatNames(ids: readonly NodeId[]): string {
  return ids.map(formatName).join(' and ');
}
