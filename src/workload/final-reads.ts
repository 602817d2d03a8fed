import { type Clock, type Deadline, sleep } from '../base/ports/clock.ts';
import { minFailures } from '../checker/health/liveness.ts';
import type { Invocation } from '../system/tested-node.ts';
import type { FinalRead, Perform, WorkloadRun } from './workload.ts';

const retryDelayMs = 100;

/** Reports what the run is waiting for: which read must be retried, and why. */
type OnWait = (subject: string) => void;

/**
 * Finishes the workload after all faults are healed: calls its `settle`, which completes tasks such
 * as emptying a queue, and then performs the final reads. Resolves to whether both succeeded.
 */
export async function finishWorkload(
  run: WorkloadRun,
  { nodes, clock }: { readonly nodes: readonly string[]; readonly clock: Clock },
  perform: Perform,
  deadline: Deadline,
  onWait?: OnWait,
): Promise<boolean> {
  if (nodes.length === 0) {
    return false;
  }
  const isSettled = (await run.settle?.(perform, deadline, nodes)) !== false;
  return (await readAll(run.finalReads?.(nodes) ?? [], clock, perform, deadline, onWait)) && isSettled;
}

/**
 * Retries each read until it succeeds. Gives up as soon as any read fails after the deadline.
 * Resolves to whether all succeeded.
 */
export async function readAll(
  reads: readonly FinalRead[],
  clock: Clock,
  perform: Perform,
  deadline: Deadline,
  onWait?: OnWait,
) {
  // Failed reads are retried only after all other reads have been attempted.
  let remaining = reads;
  for (let pass = 1; remaining.length > 0; pass++) {
    const failed: FinalRead[] = [];
    for (const read of remaining) {
      const { type, error } = await perform(read.node, read.invocation);
      if (type !== 'ok' && deadline.isExpired()) {
        // If many reads hang, each may have had only one attempt by the deadline. Retry one of
        // them, so that it reaches `minFailures`.
        const [first = read] = failed;
        for (let attempt = pass; attempt < minFailures; attempt++) {
          await perform(first.node, first.invocation);
        }
        return false;
      }
      if (type !== 'ok') {
        failed.push(read);
        onWait?.(`a read on ${read.node} to succeed${error === undefined ? '' : ` (${error.message})`}`);
      }
    }
    remaining = failed;
    if (remaining.length > 0) {
      await sleep(clock, retryDelayMs);
    }
  }
  return true;
}

export function readAt(nodes: readonly string[], invocation: Invocation): readonly FinalRead[] {
  return nodes.map((node) => ({ node, invocation }));
}
