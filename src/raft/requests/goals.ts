import {
  isConfigurationCommitted,
  isJoint,
  latestConfiguration,
  sameConfiguration,
} from '../protocol/configuration.ts';
import type { Configuration, NodeId } from '../protocol/messages.ts';
import { leaderOf, type State } from '../protocol/state.ts';

/**
 * A cluster change, such as a new leader, that a node can detect from its own state. This lets the
 * node notice the change even if the response to its request was lost.
 */
export interface ClusterCondition {
  readonly isReached: (state: State) => boolean;
  /**
   * Whether this node's state shows a change still in progress, such as an uncommitted or joint
   * configuration. A later leader may complete such a change even if the request failed.
   */
  readonly isInProgress: (state: State) => boolean;
  /**
   * Whether a successful response is enough to prove that the change happened. If not, this node
   * must also observe the change in its own state.
   */
  readonly isConfirmedByReply: boolean;
  /**
   * The error message to use if this node does not observe the change in time, such as
   * `n2 did not become leader`.
   */
  readonly timeoutMessage: string;
}

/** Returns the completion condition for a leadership transfer: this node sees `node` lead. */
export function leaderCondition(node: NodeId): ClusterCondition {
  return {
    isReached: (state) => leaderOf(state) === node,
    isInProgress: () => false,
    isConfirmedByReply: false,
    timeoutMessage: `${node} did not become leader`,
  };
}

/**
 * Returns the completion condition for a membership change: the committed configuration has become
 * `target`.
 *
 * `current` is the configuration before the request. It must come from a linearizable read, so that
 * this node has caught up. Otherwise the node might replay an old configuration that equals
 * `target`, and mistake that for the change. If `current` already equals `target`, the state cannot
 * show whether the request succeeded, so only the response counts.
 */
export function membershipCondition(current: Configuration, target: Configuration): ClusterCondition {
  const isObservable = !sameConfiguration(current, target);
  return {
    isReached: (state) =>
      isObservable && isConfigurationCommitted(state) && sameConfiguration(latestConfiguration(state), target),
    // `configurations` holds the last committed configuration, followed by any uncommitted ones.
    isInProgress: (state) => state.configurations.length > 1 || isJoint(latestConfiguration(state)),
    isConfirmedByReply: true,
    timeoutMessage: 'this node did not see the new membership commit',
  };
}
