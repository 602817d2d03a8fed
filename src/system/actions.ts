import type { ClusterInfo, NodeDescriptor } from './cluster-info.ts';
import type { TestedNode } from './tested-node.ts';

/**
 * Something that an operator does to one node, such as a compaction. The function resolves when the
 * action is done. Its time limit is 10 seconds, or the system's `failoverMs` if that is longer. It
 * must be safe at any time and on any node, but may reject, for example on a follower.
 *
 * A run warns about an action that never succeeds. An action that has succeeded once must succeed
 * again after the faults are healed, or throw `new Refused(reason, 'declined')` to show that the
 * refusal is a normal result.
 */
export type Action<Options extends string = string> = (
  node: TestedNode,
  cluster: ClusterInfo<Options>,
) => Promise<unknown>;

/**
 * An operator's actions by name. Apart from the `ClusterChanges`, each is an `Action`, which the
 * nemesis `action` runs and interrupts with faults.
 */
export interface Actions<Options extends string = string> extends ClusterChanges<Options> {
  // `CallableFunction` allows the signatures of `ClusterChanges`, while TypeScript still infers the
  // parameter types of other actions from `Action`.
  readonly [name: string]: Action<Options> | CallableFunction | undefined;
}

/** The actions that the `membership` and `transfer` nemeses call, with further arguments. */
export interface ClusterChanges<Options extends string = string> {
  /**
   * Changes the cluster's membership to `members`. `node` is the node that receives the request:
   * the leader if it is known, otherwise any running node. Each call has 3 seconds, and a failed
   * call is usually repeated, so the function must be able to finish what an earlier call has
   * begun.
   */
  readonly changeMembers?: (
    node: TestedNode,
    members: { readonly voters: readonly NodeDescriptor[]; readonly learners: readonly NodeDescriptor[] },
    cluster: ClusterInfo<Options>,
  ) => Promise<unknown>;
  /**
   * Removes `member` by a request to `node`, which is the leader if the system's `status` function
   * reports a leader. With this action, the `membership` nemesis replaces nodes: it removes a
   * member, calls `addMember`, wipes its disk, and starts the member with `NodeDescriptor.joins`
   * set, which tells it to join the existing cluster.
   *
   * The member may be running or down. Each call has 3 seconds and may be retried, so the function
   * must also resolve if the member is already gone. It must not resolve before the removal is
   * committed.
   */
  readonly removeMember?: (node: TestedNode, member: NodeDescriptor, cluster: ClusterInfo<Options>) => Promise<unknown>;
  /**
   * Adds a removed `member`, which starts afterwards. Calls may be retried, so the function must
   * also resolve if the member has already been added. Omit this action if new nodes join by
   * themselves.
   */
  readonly addMember?: (node: TestedNode, member: NodeDescriptor, cluster: ClusterInfo<Options>) => Promise<unknown>;
  /** `group` is the name of the group that `leader` leads, or empty if `status` has no `groups`. */
  readonly transferLeadership?: (
    leader: TestedNode,
    to: NodeDescriptor,
    cluster: ClusterInfo<Options>,
    group: string,
  ) => Promise<unknown>;
}

/** The names of the actions that take further arguments, and have nemeses of their own. */
export const clusterChangeNames = ['changeMembers', 'transferLeadership', 'removeMember', 'addMember'];

/** Returns the actions that need only a node, by name. */
export function nodeActionsOf({ actions = {} }: { readonly actions?: Actions }): ReadonlyMap<string, Action> {
  const entries = Object.entries(actions).filter(([name, action]) => action && !clusterChangeNames.includes(name));
  return new Map(entries as [string, Action][]);
}
