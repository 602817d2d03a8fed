import {
  isConfigurationCommitted,
  isJoint,
  latestConfiguration,
  sameConfiguration,
  sortById,
} from '../protocol/configuration.ts';
import type { Configuration, NodeId } from '../protocol/messages.ts';
import { leaderOf, type State } from '../protocol/state.ts';

/**
 * A cluster change, such as a new leader, that a node can detect from its own state. This lets the node notice the change even if the response to its
 * request was lost.
 */
export interface ClusterGoal {
  readonly isReached: (state: State) => boolean;
  /**
   * Whether this node's state shows a change still in progress, such as an uncommitted or joint configuration. A later leader may complete such a
   * change even if the request failed.
   */
  readonly isInProgress: (state: State) => boolean;
  /** Whether a successful response is enough to prove that the change happened. If not, this node must also observe the change in its own state. */
  readonly isProvedByReply: boolean;
  /** The error message to use if this node does not observe the change in time, such as `n2 did not become leader`. */
  readonly timeoutMessage: string;
}

export function leadershipGoal(node: NodeId): ClusterGoal {
  return {
    isReached: (state) => leaderOf(state) === node,
    isInProgress: () => false,
    isProvedByReply: false,
    timeoutMessage: `${node} did not become leader`,
  };
}

/** Creates the goal for a membership change. The goal is reached when the committed configuration has exactly these members. */
export function membershipGoal(members: Configuration): ClusterGoal {
  const target = sortById(members);
  return {
    isReached: (state) => isConfigurationCommitted(state) && sameConfiguration(latestConfiguration(state), target),
    isInProgress: (state) => state.configurations.length > 1 || isJoint(latestConfiguration(state)),
    isProvedByReply: true,
    timeoutMessage: 'this node did not see the new membership commit',
  };
}
