import { formatList } from '../../base/format.ts';
import type { CitedEntries } from './cited-entries.ts';
import type { ClusterView, NodeView } from './cluster-view.ts';

/**
 * The state kept while traces are replayed to explain an anomaly: the nodes' current states and the
 * log entries involved.
 */
export class ExplanationContext {
  readonly view: ClusterView;
  /** The log entries that are involved in the anomaly. */
  readonly cited: CitedEntries;
  /** The time at which each index was first committed. */
  readonly committedNs = new Map<number, number>();
  /** The time at which each node last started. */
  readonly startedNs = new Map<string, number>();
  readonly #mentioned = new Set<string>();
  /**
   * The log entries that were durable on a majority at some point, keyed by index and term. They
   * stay in this set even if the membership changes later.
   */
  readonly #replicated = new Set<string>();

  constructor(view: ClusterView, cited: CitedEntries) {
    this.view = view;
    this.cited = cited;
  }

  /**
   * Returns true only the first time it is called with a given string. This keeps the explanation
   * from repeating itself.
   */
  isFirstMention(key: string): boolean {
    if (this.#mentioned.has(key)) {
      return false;
    }
    this.#mentioned.add(key);
    return true;
  }

  /**
   * Returns a clause saying that too few nodes have stored an entry, such as
   * `, although only n1 has entry 7 on disk`. Returns an empty string if a majority has stored it.
   * Nodes may disagree about who the voters are, and a majority according to any one node is
   * enough.
   */
  describeMissingQuorum(index: number, term: number): string {
    const replicas = this.view.replicasOf(index, term);
    if (this.view.nodes.some((node) => this.view.isMajority(replicas, node))) {
      this.#replicated.add(`${index} ${term}`);
    }
    if (this.#replicated.has(`${index} ${term}`)) {
      return '';
    }
    const subject = replicas.length === 0 ? 'no node' : `only ${formatList(replicas)}`;
    return `, although ${subject} ${replicas.length > 1 ? 'have' : 'has'} entry ${index} on disk`;
  }

  /**
   * Returns a clause, starting with `, although`, that explains why a read on this node is stale. A
   * read is stale if the node has not yet committed an entry that was committed elsewhere before
   * the read began at `sinceNs`. Returns an empty string otherwise.
   */
  describeStaleRead(node: NodeView, sinceNs: number): string {
    // Do not call the read stale if the node has restarted since the read began. It may have
    // responded before the restart, so its current commit index proves nothing.
    if ((this.startedNs.get(node.name) ?? 0) > sinceNs) {
      return '';
    }

    const missing = this.cited.all.find(({ index }) => {
      const committedNs = this.committedNs.get(index);
      return index > node.commit && committedNs !== undefined && committedNs < sinceNs;
    });
    if (missing === undefined) {
      return '';
    }

    const missed = `entry ${missing.index} was committed before the read began`;
    const clause = `, although its commit index is ${node.commit} and ${missed}`;
    if (node.role !== 'leader') {
      return clause;
    }

    let newest = node;
    for (const other of this.view.nodes) {
      if (other.role === 'leader' && other.term > newest.term) {
        newest = other;
      }
    }
    if (newest === node) {
      return clause;
    }
    return `${clause}; it still acts as leader, although ${newest.name} is leader of term ${newest.term}`;
  }
}
