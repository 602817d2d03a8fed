// The requests that a run sends to its nodes before its history begins.

import { asChaosError, UsageError } from '../../base/errors.ts';
import { asSentence } from '../../base/format.ts';
import type { Interrupt } from '../../base/interrupt.ts';
import { pollUntil } from '../../base/ports/clock.ts';
import { redact } from '../../base/secrets/secrets.ts';
import { lastOutputLine } from '../../checker/verdict.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { fetchSetup, requireProbeable } from '../../system/raft-library.ts';
import { TestedNode } from '../../system/tested-node.ts';
import type { LoadMonitor } from '../monitors/load-monitor.ts';
import type { ClockOffsets } from '../run-context.ts';
import type { Run } from '../run-state.ts';
import type { Condition } from '../settle/settle.ts';

/** Generous enough for a busy machine. It matters only if a probe does not respond. */
const probeTimeoutMs = 5000;
const probePollMs = 50;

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
export async function requireLogIndexes({ system, view }: Cluster): Promise<void> {
  const statuses = system.noOpEntry === true ? await view.statuses() : [];
  const lacksIndex = statuses.some((status) => status.commitIndex === undefined || status.lastIndex === undefined);
  if (system.noOpEntry === true && (!view.hasStatus || lacksIndex)) {
    throw new UsageError('bad-system', `the system ${system.name} states noOpEntry, which cannot be checked`, {
      remedy: 'Report `commitIndex` and `lastIndex` in its `status`, or remove `noOpEntry`.',
    });
  }
}

/** Waits for the first leader. Resolves to false if there is one, or if the run is interrupted. */
export async function electionTimesOut(
  cluster: Cluster,
  machine: LoadMonitor,
  timeoutMs: number,
  interrupt: Interrupt,
): Promise<boolean> {
  const timeout = machine.deadline(timeoutMs);
  const areLed = await cluster.groups.awaitFirstLeaders({
    isExpired: () => interrupt.requested || timeout.isExpired(),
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
    const nodes = servingNodes(cluster);
    const states = await Promise.all(nodes.map((node) => describeNode(cluster, node)));
    const summary = `no leader was elected within ${timeoutMs / 1000} s of the start`;
    const gaps = [{ kind: 'no-leader', sentence: `${asSentence(summary)} ${states.join('. ')}.`, nodes }];
    const advice =
      "the setup may be wrong: check the system's `status` and the peers' addresses, or raise --recovery-timeout";
    const doubt = options.system.module === null ? undefined : [advice, ...states].join('. ');
    return { gaps, summary, doubt, isLast };
  };
  return { name: 'first-leader', check: 'startup', timeoutMs, poll };
}

async function describeNode(cluster: Cluster, node: string): Promise<string> {
  const state = await cluster.view.request(node).then(
    () => `${node} did not lead`,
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
async function measureSkew({ clock, view }: Cluster, node: string) {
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
