import { enumeration } from '../../checker/verdict.ts';
import type { CitedEntries } from './cited-entries.ts';
import type { ClusterView, NodeView } from './cluster-view.ts';

/** A story's state at one point in time: the nodes and the log entries involved in the anomaly. */
export class Scene {
  readonly view: ClusterView;
  readonly cited: CitedEntries;
  /** The time at which each index was first committed. */
  readonly committedNs = new Map<number, number>();
  /** The time at which each node last started. */
  readonly startedNs = new Map<string, number>();
  readonly #told = new Set<string>();
  /**
   * The log entries that were durable on a majority at some point, keyed by index and term. They stay in this set even if the membership changes
   * later.
   */
  readonly #held = new Set<string>();

  constructor(view: ClusterView, cited: CitedEntries) {
    this.view = view;
    this.cited = cited;
  }

  /** Returns true only the first time it is called with a given string. This keeps the story from repeating itself. */
  isNews(what: string): boolean {
    if (this.#told.has(what)) return false;
    this.#told.add(what);
    return true;
  }

  /**
   * Returns a clause saying that too few nodes have stored an entry, such as `, although only n1 has entry 7 on disk`. Returns an empty string if a
   * majority has stored it. Nodes may disagree about who the voters are, and a majority according to any one node is enough.
   */
  unlessHeld(index: number, term: number): string {
    const holders = this.view.holders(index, term);
    if (this.view.nodes.some((node) => this.view.isMajority(holders, node))) this.#held.add(`${index} ${term}`);
    if (this.#held.has(`${index} ${term}`)) return '';
    const who = holders.length === 0 ? 'nobody' : `only ${enumeration(holders)}`;
    return `, although ${who} ${holders.length > 1 ? 'have' : 'has'} entry ${index} on disk`;
  }

  /**
   * Returns a clause, starting with `, although`, that explains why a read on this node is stale. A read is stale if the node has not yet committed
   * an entry that was committed elsewhere before the read began at `sinceNs`. Returns an empty string otherwise.
   */
  unlessCurrent(node: NodeView, sinceNs: number): string {
    // Do not call the read stale if the node has restarted since the read began. It may have responded before the restart, so its current commit
    // index proves nothing.
    if ((this.startedNs.get(node.name) ?? 0) > sinceNs) return '';
    const missing = this.cited.found.find(
      ({ index }) => index > node.commit && (this.committedNs.get(index) ?? Number.POSITIVE_INFINITY) < sinceNs,
    );
    if (missing === undefined) return '';
    const newest = this.view.nodes.reduce(
      (first, one) => (one.role === 'leader' && one.term > first.term ? one : first),
      node,
    );
    const belief =
      node.role === 'leader'
        ? `; it still takes itself for the leader, though ${newest.name} leads term ${newest.term}`
        : '';
    return `, although it knows of no commit after entry ${node.commit}, and entry ${missing.index} was committed before it was asked${belief}`;
  }
}
