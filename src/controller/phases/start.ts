// The phases before the first fault. They establish that the cluster and its clients work, so that
// a mistake in the setup is an error of the run, and is not blamed on the system.

import { ChaosError, UsageError } from '../../base/errors.ts';
import { sleep } from '../../base/ports/clock.ts';
import { redactData } from '../../base/secrets/secrets.ts';
import { checkCrashes } from '../../checker/health/crashes.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { ClusterMetadata } from '../../cluster/cluster.ts';
import { crashedAtStart } from '../../cluster/startup.ts';
import { beginEvent, endEvent, eventsOf, recordEvent } from '../../history/events.ts';
import { formatNemesis, isInjectable } from '../../nemesis/spec.ts';
import { suggestBackend } from '../../system/backends.ts';
import { coordinatorsOf, workersOf } from '../../system/dependencies.ts';
import { interruptedError } from '../harness-failure.ts';
import { rulesOf } from '../kinds.ts';
import { watchRoles, watchTriggers } from '../monitors/role-monitor.ts';
import type { RunContext } from '../run-context.ts';
import type { Run } from '../run-state.ts';
import { requireWorkingClients } from '../settle/nodes-serve.ts';
import { settle } from '../settle/settle.ts';
import { crashSignaturesOf } from '../signature.ts';
import { StartupCrashError } from '../startup-crash.ts';
import { collectEvidence } from './evidence.ts';
import {
  electionTimesOut,
  leaderIsElected,
  measureClockOffsets,
  requireLogIndexes,
  requireProbes,
} from './startup-checks.ts';

/** Throws `cannot-inject` if the cluster does not support one of the faults. */
export function requireInjectable({
  options,
  cluster,
  definitions,
}: Pick<RunContext, 'options' | 'cluster' | 'definitions'>): void {
  const unsupported = options.nemeses.filter((spec) => !isInjectable(spec, cluster, definitions.userNemeses));
  const names = [...new Set(unsupported.map(formatNemesis))];
  if (names.length === 0) {
    return;
  }
  throw new ChaosError('cannot-inject', `the ${cluster.backend} backend cannot inject: ${names.join(', ')}`, {
    remedy: `Remove these nemeses.${suggestBackend('sim', cluster.system)}`,
  });
}

/**
 * Starts the nodes, waits for a leader, and begins the history. Resolves to false if the run is
 * already over, because a node crashed at its start, none became the leader, or the user
 * interrupted it.
 */
export async function startCluster(run: Run): Promise<boolean> {
  const { cluster, options, interrupt, machine } = run;
  cluster.onCrash((crash) => recordEvent(run.record, 'node-crash', crash, { node: crash.node }));
  cluster.inspector?.onRuleViolation((violation) => recordViolation(run, violation));
  rulesOf(options.system.kind).watch?.(run);

  run.context.onPhase('starting the cluster');
  const metadata = await startNodes(run);
  if (metadata === null) {
    // The crash determines the verdict, so nothing else is recorded.
    await sleep(cluster.clock, 0);
    run.beginHistory({ metadata: {}, originNs: cluster.clock.nowNs(), traceOffsetsNs: {} });
    return false;
  }
  machine.start();

  if (cluster.system.raftLibrary !== undefined) {
    // Wait for the probe (node/probe) in each node, which reports the node's status.
    await requireProbes(run);
  }
  const isLeaderless = hasAnyStatus(cluster.system) && (await electionTimesOut(run));
  if (run.hasWorkloadFailed) {
    return run.workloadFailure;
  }
  await requireLogIndexes(cluster);
  if (interrupt.requested) {
    return false;
  }

  // Traces use the nodes' clocks, so measure how far each is from the run's clock.
  const offsets = await measureClockOffsets(cluster);
  run.beginHistory({ metadata, ...offsets });
  if (isLeaderless && (await settle(run, [leaderIsElected(run)])).outcome !== 'settled') {
    await collectEvidence(run);
    return false;
  }
  return true;
}

/**
 * Resolves to null if a node crashed. Rejects immediately if interrupted, since there is nothing to
 * heal or check yet.
 */
function startNodes(run: Run): Promise<ClusterMetadata | null> {
  const { cluster, interrupt } = run;
  const started = cluster.clock.promise<ClusterMetadata>((resolve, reject) => {
    const unsubscribe = interrupt.onRequest(() => reject(interruptedError('before the cluster was up')));
    cluster.start().then(resolve, reject).finally(unsubscribe);
  });
  return started.catch((error: unknown) => {
    if (error instanceof ChaosError && error.code === crashedAtStart) {
      return null;
    }
    if (error instanceof UsageError && error.code === 'node-not-up') {
      return handleStartupExit(run, error);
    }
    throw error;
  });
}

/**
 * Handles a node that did not come up. A crash of the built-in system is a bug, so this resolves to
 * null and lets the checkers report it. A user's system may just be misconfigured, so this rejects
 * instead. The error is a `StartupCrashError` if the crash has a *signature*, by which the same
 * crash is recognized in other runs.
 */
async function handleStartupExit(run: Run, error: UsageError): Promise<null> {
  const { cluster, options } = run;
  // Yield, because a simulated node reports its crash asynchronously.
  await sleep(cluster.clock, 0);
  const history = run.earlyEvents;
  // If only a dependency crashed, the likely cause is this machine and not the system. Background
  // workers run the system's own code, so they count as nodes here.
  const ownNodes = [...options.nodes, ...workersOf(cluster.system)];
  if (!eventsOf(history, 'node-crash').some(({ value }) => ownNodes.includes(value.node))) {
    throw error;
  }

  const signatures = crashSignaturesOf(redactData(checkCrashes(history).anomalies));
  if (signatures.length === 0) {
    throw error;
  }
  if (options.system.module !== null) {
    throw new StartupCrashError(error, signatures);
  }
  return null;
}

/** Starts to record the machine's load and the nodes' roles. */
export function startMonitors(run: Run): void {
  const { cluster } = run;
  const { observer } = cluster.system;
  run.machine.recordTo(run.record);

  // Poll the nodes' status for their roles, unless they have no status or the simulator traces them
  // directly. Without polling, `watchTriggers` records what simulated nodes do, such as elections.
  const areRolesTraced =
    capabilitiesOf(cluster).seesEvents && observer?.traces !== undefined && observer.traceFile === undefined;
  if (hasAnyStatus(cluster.system) && !areRolesTraced) {
    run.onClose(watchRoles(run));
  } else {
    run.onClose(watchTriggers(cluster, run.record));
  }
}

function recordViolation({ record }: Run, violation: RuleViolation): void {
  recordEvent(record, 'broken-rule', violation, { rule: violation.rule });
}

/**
 * Rejects with `no-operation-succeeds` unless every node serves a client while there is no fault.
 */
export async function verifyClients(run: Run): Promise<void> {
  const { interrupt, record } = run;
  const timeout = run.machine.deadline(run.options.recoveryTimeoutMs);
  const deadline = { isExpired: () => run.hasWorkloadFailed || interrupt.requested || timeout.isExpired() };

  beginEvent(record, 'first-operations');
  try {
    await requireWorkingClients(run, deadline);
  } catch (error) {
    if (!interrupt.requested) {
      // A malformed status may have ended the wait.
      await run.rethrowWorkloadFailure();
      throw error;
    }
  }
  endEvent(record, 'first-operations', undefined);
}

function hasAnyStatus(system: Run['cluster']['system']): boolean {
  return system.status !== undefined || coordinatorsOf(system).size > 0;
}
