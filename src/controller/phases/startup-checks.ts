// The requests that a run sends to its nodes before its load begins.

import { asChaosError, UsageError } from '../../base/errors.ts';
import { asSentence, formatList } from '../../base/format.ts';
import { pollUntil } from '../../base/ports/clock.ts';
import { redact } from '../../base/secrets/secrets.ts';
import { severalLeadersTopic } from '../../checker/health/two-leaders.ts';
import { lastOutputLine } from '../../checker/verdict.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import { recordEvent } from '../../history/events.ts';
import { fetchSetup, requireProbeable } from '../../system/raft-library.ts';
import { TestedNode } from '../../system/tested-node.ts';
import type { ClockOffsets } from '../run-context.ts';
import type { Run } from '../run-state.ts';
import { nameGroups } from '../settle/each-group.ts';
import type { Condition } from '../settle/settle.ts';

/** Generous enough for a busy machine. It matters only if a probe does not respond. */
const probeTimeoutMs = 5000;
const probePollMs = 50;
/** Without faults, a deposed leader hears of its successor well within this time. */
const lastingClaimMs = 2000;
const claimPollMs = 100;

/**
 * Waits for each node's probe, the code that reports the status of a program on the Raft library.
 * Throws a UsageError if the probe cannot work.
 */
export async function requireProbes(run: Run): Promise<void> {
  const { cluster, machine, options, interrupt } = run;
  const timeout = machine.deadline(options.recoveryTimeoutMs);
  // Stop waiting after a crash or a protocol violation (`hasEarlyEvents`). The node may then never
  // respond, which is not the probe's fault, and the verdict reports the real problem.
  const isExcused = () => interrupt.requested || run.hasEarlyEvents;
  const deadline = { isExpired: () => isExcused() || timeout.isExpired() };

  const nodes = servingNodes(cluster);
  for (const node of nodes) {
    const tested = new TestedNode(node, cluster, probeTimeoutMs);
    const setup = await pollUntil(cluster.clock, probePollMs, deadline, () => fetchSetup(tested).catch(() => null));
    if (setup !== null || !isExcused()) {
      requireProbeable(cluster.system, node, nodes, setup);
    }
  }
}

/** Throws a UsageError if the system states `noOpEntry`, and its `status` cannot show that. */
export async function requireLogIndexes({ system, groups }: Cluster): Promise<void> {
  if (system.noOpEntry !== true) {
    return;
  }
  const views = groups.all.filter(({ isCoordinator }) => !isCoordinator).map(({ name }) => groups.view(name));
  const statuses = (await Promise.all(views.map((view) => view.statuses()))).flat().filter((each) => !each.isOutside);
  const lacksIndex = statuses.some((status) => status.commitIndex === undefined || status.lastIndex === undefined);
  if (system.status === undefined || lacksIndex) {
    throw new UsageError('bad-system', `the system ${system.name} states noOpEntry, which cannot be checked`, {
      remedy: 'Report `commitIndex` and `lastIndex` in its `status`, or remove `noOpEntry`.',
    });
  }
}

/**
 * Waits for the first leader of each group. Resolves to false if there are these, or if the run is
 * interrupted. It gives up on a malformed status.
 */
export async function electionTimesOut(run: Run): Promise<boolean> {
  const { cluster, machine, options, interrupt } = run;
  const timeout = machine.deadline(options.recoveryTimeoutMs);
  const areLed = await cluster.groups.awaitFirstLeaders({
    isExpired: () => interrupt.requested || run.hasWorkloadFailed || timeout.isExpired(),
  });
  return !areLed && !interrupt.requested;
}

/**
 * Follows a wait for the first leader that has timed out, and waits once more if the host was
 * overloaded. As with a crash at the start, only the built-in system is blamed, because a user's
 * may just be misconfigured.
 */
export function leaderIsElected({ cluster, options, machine, interrupt }: Run): Condition {
  const timeoutMs = options.recoveryTimeoutMs;
  const isLast = !machine.wasOverloaded;
  const poll: Condition['poll'] = async (deadline) => {
    const isExpired = () => interrupt.requested || deadline.isExpired();
    if (!isLast && (await cluster.groups.awaitFirstLeaders({ isExpired }))) {
      return { gaps: [] };
    }
    const { unformed, all, isSharded } = cluster.groups;
    const hasNoShard = isSharded && all.every(({ isCoordinator }) => isCoordinator);
    const isWhole = hasNoShard || unformed.length === 0 || unformed[0]!.name === wholeCluster;
    const named = unformed.filter(({ name }) => name !== wholeCluster);
    const nodes = [...new Set([...(isWhole ? servingNodes(cluster) : []), ...named.flatMap(({ members }) => members)])];
    const states = await Promise.all(nodes.map((node) => describeNode(cluster, node, isSharded && !hasNoShard)));
    const lack = named.some(({ hasLeader }) => !hasLeader) ? 'no leader or quorum was found' : 'no leader was elected';
    const where = isWhole ? '' : ` in ${nameGroups(named.map(({ name }) => name))}`;
    const summary = `${hasNoShard ? 'no node reported a group' : lack + where} within ${timeoutMs / 1000} s of the start`;
    const gaps = [{ kind: 'no-leader', sentence: `${asSentence(summary)} ${states.join('. ')}.`, nodes }];
    const advice =
      "the setup may be wrong: check the system's `status` and the peers' addresses, or raise --recovery-timeout";
    const doubt = options.system.module === null ? undefined : [advice, ...states].join('. ');
    return { gaps, summary, doubt, isLast };
  };
  return { name: 'first-leader', check: 'startup', timeoutMs, poll };
}

/**
 * Follows a poll in which several nodes claimed to lead the whole cluster. If they keep doing so,
 * the run stops inferring elections from `status`, and says what to add to it.
 */
export async function checkForSeveralLeaders({ cluster, machine, record, groupMonitors }: Run): Promise<void> {
  const view = cluster.groups.view(wholeCluster);
  let claimants = cluster.groups.claimantsOf(wholeCluster);
  const isResolved = await pollUntil(cluster.clock, claimPollMs, machine.deadline(lastingClaimMs), async () => {
    claimants = (await view.statuses(claimants)).filter(({ isLeader }) => isLeader).map(({ node }) => node);
    return claimants.length < 2 || null;
  });
  // In a Raft, a second leader is a defect, which its rules and hard cases are there to show.
  if (isResolved === null && !groupMonitors.of(wholeCluster).isRaft) {
    view.hasSeveralLeaders = true;
    const sentence = `${formatList(claimants)} all claimed to lead before any fault, so elections and hard cases were not tested; if each leads a shard, report its state under \`groups\` in \`status\``;
    recordEvent(record, 'not-tried', [{ sentence, topic: severalLeadersTopic }]);
  }
}

async function describeNode(cluster: Cluster, node: string, mayLeadOthers: boolean): Promise<string> {
  const state = await cluster.groups
    .view(wholeCluster)
    .request(node)
    .then(
      () => `${node} ${mayLeadOthers ? 'responded' : 'did not lead'}`,
      (thrown: unknown) => asChaosError(thrown, node).message,
    );
  const line = lastOutputLine(await cluster.lastOutput(node).catch(() => ''));
  return redact(`${state}; ${line === null ? 'it printed nothing' : `its last output: ${line}`}`);
}

/**
 * Measures the offset between each node's clock and the run's clock, because traces are timestamped
 * with node clocks. The error is up to half the round-trip time of a status request, so the fastest
 * of three requests is used.
 *
 * Returns `originNs`, the time on the run's clock at which the history begins, and for each node
 * the offset to add to a trace's timestamp to get a time in the history.
 */
export async function measureClockOffsets(cluster: Cluster): Promise<ClockOffsets> {
  const { clock } = cluster;
  // Simulated nodes already timestamp their traces with the simulation clock.
  const skews =
    cluster.backend === 'sim'
      ? cluster.nodes.map((node) => ({ node, skewNs: 0 }))
      : (await Promise.all(servingNodes(cluster).map((node) => measureSkew(cluster, node)))).filter(
          (skew) => skew !== undefined,
        );

  const originNs = clock.nowNs();
  const offsets =
    cluster.system.observer?.traceFile?.clock === 'wall'
      ? cluster.nodes.map((node) => [node, -clock.wallMs() * 1e6])
      : skews.map(({ node, skewNs }) => [node, skewNs - originNs]);
  return { originNs, traceOffsetsNs: Object.fromEntries(offsets) };
}

/** How far a node's clock is behind the run's. Undefined if the node does not report its time. */
async function measureSkew({ clock, groups }: Cluster, node: string) {
  const view = groups.view(wholeCluster);
  const samples = [];
  for (let attempt = 0; attempt < 3; attempt++) {
    const startNs = clock.nowNs();
    const status = await view.request(node).catch(() => null);
    const roundTripNs = clock.nowNs() - startNs;
    if (status?.nowNs !== undefined) {
      samples.push({ node, roundTripNs, skewNs: Math.round(startNs + roundTripNs / 2 - status.nowNs) });
    }
  }
  return samples.sort((a, b) => a.roundTripNs - b.roundTripNs)[0];
}
