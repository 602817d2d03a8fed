import { isJoint, latestConfiguration } from '../protocol/configuration.ts';
import type { Configuration, NodeId } from '../protocol/messages.ts';
import { leaderOf, type State } from '../protocol/state.ts';

/**
 * A cluster change, such as a new leader, that a node can detect from its own state. This lets the node notice the change even if the response to its
 * request was lost.
 */
export interface Goal {
  readonly isReached: (state: State) => boolean;
  /**
   * Whether this node's state shows a change still in progress, such as an uncommitted or joint configuration. A later leader may complete such a
   * change even if the request failed.
   */
  readonly isOpen: (state: State) => boolean;
  /** Whether a successful response is enough to prove that the change happened. If not, this node must also observe the change in its own state. */
  readonly isProvedByAnswer: boolean;
  /** The error message to use if this node does not observe the change in time, such as `n2 was not seen to lead`. */
  readonly missed: string;
}

export function leadershipOf(node: NodeId): Goal {
  return {
    isReached: (state) => leaderOf(state) === node,
    isOpen: () => false,
    isProvedByAnswer: false,
    missed: `${node} was not seen to lead`,
  };
}

/** Creates the goal for a membership change. The goal is reached when the committed configuration has exactly these members. */
export function membershipOf(members: Configuration): Goal {
  const wanted = new Map(members.map((member) => [member.id, member]));
  return {
    isReached: (state) => {
      const latest = latestConfiguration(state);
      return (
        state.configurations.length === 1 &&
        latest.length === wanted.size &&
        latest.every(({ id, address, standing }) => {
          const member = wanted.get(id);
          return member?.address === address && member.standing === standing;
        })
      );
    },
    isOpen: (state) => state.configurations.length > 1 || isJoint(latestConfiguration(state)),
    isProvedByAnswer: true,
    missed: 'the new membership was not seen to be committed',
  };
}
