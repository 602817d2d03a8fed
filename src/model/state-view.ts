/**
 * A structured view of a state in the model checker, which a web page can draw instead of showing
 * the state as text.
 */
export interface StateView {
  /** One entry per node, in the order of the model's sequence diagram. Each is drawn as a card. */
  readonly nodes: readonly NodeCard[];
  readonly messages: readonly InFlightMessage[];
  /** Lines of text describing the parts of the state that do not belong to any node or message. */
  readonly notes: readonly string[];
}

export interface NodeCard {
  readonly name: string;
  /** One or two words, such as `leader` or `down`. */
  readonly status: string;
  /**
   * How prominently the status is displayed: `plain` for a follower, `busy` for a candidate,
   * `active` for a leader.
   */
  readonly tone: 'plain' | 'busy' | 'active' | 'down';
  /**
   * A few short values, such as the term, vote and commit index. The order is the same for every
   * node.
   */
  readonly fields: readonly { readonly name: string; readonly value: string }[];
  /** The names of the timers that are set. */
  readonly timers: readonly string[];
  /** The node's log entries, or null if it has no log. */
  readonly log: readonly LogBox[] | null;
  /** The number of entries before `log`, which a snapshot has replaced. The default is 0. */
  readonly logOffset?: number;
  /** Further details about the node, one line each. */
  readonly details: readonly string[];
}

/** A log entry, which is drawn as a box. */
export interface LogBox {
  readonly term: number;
  readonly label: string;
  readonly committed: boolean;
  readonly durable: boolean;
}

/** An in-flight message. Identical messages are listed once, with a count. */
export interface InFlightMessage {
  /** The sender and the receiver, as indexes into the participants of the sequence diagram. */
  readonly from: number;
  readonly to: number;
  readonly label: string;
  readonly count: number;
}
