// Detects subscriptions, such as watches, that have silently stopped delivering events. The final
// reads cannot, because they open new subscriptions. So this phase makes one last ordinary write to
// each key, the *marker*. Every open subscription must deliver its markers, or report an error.
//
// The phase comes after all checks of the final state, because a marker could hide a bug: it may
// make a stuck replica catch up, or fill the log position of a lost write. The timeout starts only
// when a repetition of the final reads has found the markers on every node, so that no subscription
// is blamed for the lag of its node.

import { plural } from '../../base/format.ts';
import { sleep } from '../../base/ports/clock.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import type { ConvergenceOutcome } from '../../history/event-values.ts';
import { recordEvent } from '../../history/events.ts';
import type { Invocation } from '../../system/tested-node.ts';
import { idlePausesMs } from '../../workload/log-scans.ts';
import { type Subscription, spareClient } from '../../workload/workload.ts';
import type { Run } from '../run-state.ts';
import { repeatWhileBehind } from './convergence.ts';

const retryDelayMs = 100;

/**
 * Records a `subscriptions` event. `readNodes` repeats the final reads. Resolves to false if a node
 * or a subscription stays behind.
 */
export async function awaitSubscriptions(run: Run, readNodes: () => Promise<ConvergenceOutcome>): Promise<boolean> {
  const markers = new Map(openSubscriptions(run).flatMap((each) => Object.entries(each.markers)));
  let problem: string | undefined;
  for (const [key, create] of markers) {
    problem ??= await writeMarker(run, key, create);
  }
  const isRead = markers.size === 0 || (await readNodes()) === 'converged';
  if (problem !== undefined || !isRead) {
    recordEvent(run.record, 'subscriptions', { problem: problem ?? 'the last writes did not reach every node' });
    return isRead;
  }

  const findBehind = () => openSubscriptions(run).filter(({ remaining }) => remaining > 0);
  const due = new Set(findBehind().map(({ client }) => client));
  const timeoutMs = run.options.recoveryTimeoutMs;
  const describeWait = () => `${plural(findBehind().length, 'subscription')} to deliver the last write`;
  const outcome = await repeatWhileBehind(run, timeoutMs, describeWait, async () => {
    const problems = await Promise.all(findBehind().map((subscription) => readUntilIdle(run, subscription)));
    problem ??= problems.find((each) => each !== undefined);
    const missing = findBehind().reduce((sum, { remaining }) => sum + remaining, 0);
    return { missing, progress: -missing };
  });

  if (outcome === 'converged' && problem !== undefined) {
    recordEvent(run.record, 'subscriptions', { problem });
    return true;
  }

  const open = openSubscriptions(run).filter(({ client }) => due.has(client));
  recordEvent(run.record, 'subscriptions', {
    outcome,
    timeoutMs,
    reached: open.filter(({ remaining }) => remaining === 0).length,
    ended: due.size - open.length,
    behind: findBehind().map(({ node, description, idleMs }) => ({ node, description, idleMs })),
  });
  return outcome === 'converged';
}

function openSubscriptions({ workload }: Run): readonly Subscription[] {
  return workload.subscriptions?.() ?? [];
}

/** Tries the nodes in turn. Resolves to the problem if none acknowledges a write in time. */
async function writeMarker(run: Run, key: string, create: () => Invocation): Promise<string | undefined> {
  const nodes = servingNodes(run.cluster);
  const deadline = run.crashes.shortenIfDead(run.machine.deadline(run.options.recoveryTimeoutMs));
  for (let attempt = 0; ; attempt++) {
    // The harness closes a client whose operation times out, which would end its subscription. So
    // use the spare client, which has none.
    const { type, error } = await run.perform(nodes[attempt % nodes.length]!, create(), spareClient);
    if (type === 'ok') {
      return undefined;
    }
    if (deadline.isExpired() || run.interrupt.requested) {
      return `no last write to "${key}" succeeded (${error?.message})`;
    }
    await sleep(run.cluster.clock, retryDelayMs);
  }
}

/**
 * Reads until the subscription has caught up, has ended or stays idle. Normally resolves to
 * undefined. If a read times out, the harness closes the client, and its subscription can no longer
 * be checked. The result is then a message that says so.
 */
async function readUntilIdle(run: Run, { client, node, read, remaining }: Subscription): Promise<string | undefined> {
  const deadline = run.machine.deadline(run.options.recoveryTimeoutMs);
  let minRemaining = remaining;
  let idleCount = 0;
  for (;;) {
    const { error } = await run.perform(node, read, client);
    if (error?.code === 'timeout') {
      return `a reader on ${node} timed out before it got the last write; if it is only slow, raise --op-timeout`;
    }
    const left = openSubscriptions(run).find((each) => each.client === client)?.remaining ?? 0;
    if (left === 0 || idleCount === idlePausesMs.length || deadline.isExpired() || run.interrupt.requested) {
      return undefined;
    }
    if (left < minRemaining) {
      minRemaining = left;
      idleCount = 0;
    } else {
      await sleep(run.cluster.clock, idlePausesMs[idleCount++]!);
    }
  }
}
