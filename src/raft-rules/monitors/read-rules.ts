// Applies the rules about linearizable reads to traces (section 8 of the Raft paper). They find a
// read that could have been stale, even if it was not in this run.

import { checkReadIndex, checkReadQuorum } from '../guarantees.ts';
import type { MessageTrace, TracedMember } from '../trace.ts';
import type { TracedNode } from './traced-node.ts';

interface PendingRead {
  /** The number of messages that the node had sent when the read arrived. */
  readonly sentCount: number;
  readonly members: readonly TracedMember[];
}

/** These messages concern clients' requests, and confirm nobody's leadership. */
const clientKinds = ['forward', 'forward-responses', 'forward-read', 'read-index'];

/** Checks the reads that one node serves as leader, for its own clients or for its followers. */
export class ReadRules {
  /**
   * Whether the leader may serve forwarded reads under a lease. This is assumed unless the trace's
   * `start` line says otherwise.
   */
  hasLeases = true;
  readonly #node: TracedNode;
  readonly #reads = new Map<string, PendingRead>();
  #sentCount = 0;
  /**
   * Sent messages are numbered. For each follower, `#asked` holds the number of the last message
   * sent to it, and `#answered` holds what that number was when the follower last responded. A
   * response can confirm a read only if the follower was sent a message after the read arrived.
   */
  readonly #asked = new Map<string, number>();
  readonly #answered = new Map<string, number>();

  constructor(node: TracedNode) {
    this.#node = node;
  }

  onReceive({ kind, from, term, requestId }: MessageTrace): void {
    if (kind === 'forward-read') {
      this.onStart(`${from} ${requestId}`);
    } else if (!clientKinds.includes(kind) && term <= this.#node.term) {
      this.#answered.set(from, this.#asked.get(from) ?? 0);
    }
  }

  onSend({ kind, to, term, index, requestId }: MessageTrace): void {
    if (kind === 'read-index' && index !== null && requestId !== undefined) {
      this.onServe(`${to} ${requestId}`, term, index, this.hasLeases);
    } else if (!clientKinds.includes(kind)) {
      this.#asked.set(to, ++this.#sentCount);
    }
  }

  /** Records that a read has arrived at this node. */
  onStart(id: string): void {
    this.#reads.getOrInsertComputed(id, () => ({ sentCount: this.#sentCount, members: this.#node.members }));
  }

  /**
   * Checks a read that the leader of `term` serves at the read index `index`. That index must cover
   * all entries committed in earlier terms. Unless the leader has a lease, a majority must also
   * have confirmed its leadership since the read arrived.
   */
  onServe(id: string, term: number, index: number, hasLease: boolean): void {
    const node = this.#node;
    const { name, members, cluster } = node;
    const read = this.#reads.get(id);
    this.#reads.delete(id);
    if (read === undefined || node.role !== 'leader' || node.term !== term) {
      return;
    }
    // `note` reports no violation. It only records that the trace contained such an event.
    cluster.findings.note('read');
    const committed = cluster.highestCommits.findLast((commit) => commit.term < term);
    cluster.findings.report(committed === undefined ? null : checkReadIndex(name, term, index, committed));

    // If the members have changed meanwhile, it is unknown whose majority was needed.
    if (!hasLease && read.members === members) {
      cluster.findings.note('read without a lease');
      const responders = [...this.#answered].filter(([, count]) => count > read.sentCount).map(([peer]) => peer);
      cluster.findings.report(node.withAssumedMembers(checkReadQuorum(name, term, [name, ...responders], [members])));
    }
  }
}
