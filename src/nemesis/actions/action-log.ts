// Remembers which of the operator's actions have worked in a run. At the end of the run, only these
// actions are required to work again.

import type { Cluster } from '../../cluster/cluster.ts';

export interface ActionCall {
  readonly node: string;
  readonly role: 'leader' | 'follower';
  readonly hasSucceeded: boolean;
}

interface ActionLog {
  /** The calls of each single-node action, such as a snapshot, in order of completion. */
  readonly calls: Map<string, ActionCall[]>;
  /**
   * The attempted membership changes. `hasLearners` says whether the requested membership included
   * learners. A change counts as a success only if the nodes confirmed it.
   */
  readonly changes: { readonly hasLearners: boolean; readonly hasSucceeded: boolean }[];
  /** The group of the latest leadership transfer that the nodes have confirmed. */
  transferredGroup?: string | undefined;
}

const logs = new WeakMap<Cluster, ActionLog>();

export function actionLogOf(cluster: Cluster): ActionLog {
  return logs.getOrInsertComputed(cluster, () => ({ calls: new Map(), changes: [] }));
}
