// Calls a function of the system's module that an operator would run against one node.

import { present } from '../../base/assert.ts';
import { shortenError } from '../../base/error-text.ts';
import { messageOf } from '../../base/errors.ts';
import { deadlineAfter, withTimeout } from '../../base/ports/clock.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { type Action, nodeActionsOf } from '../../system/actions.ts';
import { isRefused, TestedNode } from '../../system/tested-node.ts';

const minTimeoutMs = 10_000;

/** `isDeclined` marks a refusal that the system declares normal. */
interface CallFailure {
  readonly message: string;
  readonly isDeclined: boolean;
  readonly hasTimedOut: boolean;
}

/** Resolves to null on success. */
export function callAction(action: string, node: string, cluster: Cluster): Promise<CallFailure | null> {
  return callOnNode(present(nodeActionsOf(cluster.system).get(action), 'the system has this action'), node, cluster);
}

/** Resolves to null on success, and never rejects. */
export async function callOnNode(run: Action, node: string, cluster: Cluster): Promise<CallFailure | null> {
  const timeoutMs = Math.max(minTimeoutMs, cluster.system.failoverMs ?? 0);
  const call = async () => run(new TestedNode(node, cluster, timeoutMs), cluster.plan);
  // A real timer may fire slightly early.
  const deadline = deadlineAfter(cluster.clock, 0.99 * timeoutMs);
  try {
    await withTimeout(cluster.clock, timeoutMs, call());
    return null;
  } catch (thrown) {
    const message = shortenError(messageOf(thrown));
    return { message, isDeclined: isRefused(thrown) && thrown.code === 'declined', hasTimedOut: deadline.isExpired() };
  }
}
