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
import type { Invocation } from '../../system/tested-node.ts';
import { idlePausesMs } from '../../workload/log-scans.ts';
import { type Subscription, spareClient } from '../../workload/workload.ts';
import type { Run } from '../run-state.ts';
import { readNodes } from './reads.ts';
import { type Condition, type Poll, settle } from './settle.ts';

const retryDelayMs = 100;

/** Writes the markers, and waits for them. Resolves to false if a node or a subscription lags. */
export async function settleSubscriptions(run: Run): Promise<boolean> {
  const markers = new Map(openSubscriptions(run).flatMap((each) => Object.entries(each.markers)));
  let problem: string | undefined;
  for (const [key, create] of markers) {
    problem ??= await writeMarker(run, key, create);
  }
  const isRead = markers.size === 0 || (await readNodes(run)) === 'settled';
  problem ??= isRead ? undefined : 'the last writes did not reach every node';
  const { outcome } = await settle(run, [markersAreDelivered(run, problem)]);
  return isRead && outcome === 'settled';
}

/** `markerProblem` says why there are no markers to wait for. */
function markersAreDelivered(run: Run, markerProblem: string | undefined): Condition {
  const timeoutMs = run.options.recoveryTimeoutMs;
  const failure = `neither delivered the last write nor reported an error within ${timeoutMs / 1000} s`;
  const findBehind = () =>
    openSubscriptions(run).filter(({ remaining }) => remaining > 0 && markerProblem === undefined);
  const due = new Set(findBehind().map(({ client }) => client));
  let problem = markerProblem;

  const poll = async (): Promise<Poll> => {
    const problems = await Promise.all(findBehind().map((subscription) => readUntilIdle(run, subscription)));
    problem ??= problems.find((each) => each !== undefined);
    const behind = findBehind().sort((a, b) => b.idleMs - a.idleMs);
    if (behind.length > 0) {
      return {
        gaps: behind.map(({ node, description, idleMs }) => ({
          sentence: `On ${node}, ${description} ${failure}, although a new reader got that write.`,
          nodes: [node],
          silentMs: idleMs,
        })),
        summary: `${plural(behind.length, 'open subscription')} ${failure}`,
        awaited: `${plural(behind.length, 'subscription')} to deliver the last write`,
        progress: -behind.reduce((sum, { remaining }) => sum + remaining, 0),
      };
    }

    const reached = openSubscriptions(run).filter(({ client }) => due.has(client)).length;
    const ended = due.size - reached;
    const summary = `after the faults, ${plural(reached, 'open subscription')} delivered a new write, and ${ended} reported an error`;
    const doubt = problem && `open subscriptions could not be checked: ${problem}`;
    return { gaps: [], summary, doubt, untested: reached === 0, stats: { reached, ended } };
  };
  const doubtIfSlow = 'deliveries went on; raise --recovery-timeout or lower --rate';
  return { name: 'subscriptions', check: 'subscriptions', timeoutMs, doubtIfSlow, poll };
}

function openSubscriptions({ workload }: Run): readonly Subscription[] {
  return workload.subscriptions?.() ?? [];
}

/** Tries the nodes in turn. Resolves to the problem if none acknowledges a write in time. */
async function writeMarker(run: Run, key: string, create: () => Invocation): Promise<string | undefined> {
  const nodes = servingNodes(run.cluster);
  const deadline = run.recoveryDeadline();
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
