import { present } from '../base/assert.ts';
import { asChaosError, ChaosError } from '../base/errors.ts';
import type { Interrupt } from '../base/interrupt.ts';
import { type Clock, cancellableSleep, sleep } from '../base/ports/clock.ts';
import { type Random, type SeekableRandom, seekableRandom } from '../base/random.ts';
import { connectionsOpName, notTriedOpName } from '../checker/health/fault-coverage.ts';
import { finalRestartOpName, unreadOpName } from '../checker/health/final-restart.ts';
import { firstOperations } from '../checker/health/healthy-windows.ts';
import type { NodeLogsValue } from '../checker/health/log-patterns.ts';
import { convergenceOpName } from '../checker/invariants/convergence.ts';
import type { RuleViolation } from '../checker/protocol.ts';
import { type Cluster, type ClusterMetadata, servingNodes } from '../cluster/cluster.ts';
import { crashedAtStart } from '../cluster/startup.ts';
import type { NewOperation, Operation } from '../history/operation.ts';
import type { FailoverTest, WriteMonitor } from '../nemesis/rounds.ts';
import { isModule, requestedFaultCount } from '../nemesis/spec.ts';
import { existingNodesOf } from '../system/definition.ts';
import { unknownHostWarning } from '../system/stubs.ts';
import { type Client, type LoggedRequest, startingClients, TestedNode } from '../system/tested-node.ts';
import { finishWorkload } from '../workload/final-reads.ts';
import { guardedRun } from '../workload/guarded-run.ts';
import { typedClient } from '../workload/typed-client.ts';
import type { Workload, WorkloadRun } from '../workload/workload.ts';
import { clientOpener } from '../workload/workloads.ts';
import { searchNodeLogs } from './check/check-logs.ts';
import { recordRuleViolations } from './check/check-traces.ts';
import { Bursts } from './clients/bursts.ts';
import { Clients, type OperationListener, type RecordOperation, recordNemesisOp } from './clients/clients.ts';
import { interruptedError } from './harness-failure.ts';
import { CrashMonitor } from './monitors/crash-monitor.ts';
import { createFailoverTest } from './monitors/failover-monitor.ts';
import { delayToleranceOf, LoadMonitor } from './monitors/load-monitor.ts';
import { watchRoles } from './monitors/role-monitor.ts';
import { StatusRules } from './monitors/status-rules.ts';
import { createWriteMonitor } from './monitors/write-monitor.ts';
import { type FaultContext, requireInjectable, startNemeses } from './nemeses.ts';
import { awaitConvergence } from './phases/convergence.ts';
import { runFinalChecks } from './phases/final-checks.ts';
import { awaitRecovery, requireWorkingClients } from './phases/recovery.ts';
import { type ClockOffsets, electionTimesOut, measureClockOffsets, noLeaderError } from './phases/startup-checks.ts';
import { nodesDamagedBy } from './run-counters.ts';
import { fullEnding } from './script.ts';
import { workloadOf } from './spec/definitions.ts';

export interface RunContext extends FaultContext {
  /**
   * The random number generator for clients and nemeses. By default it is seeded from the options.
   */
  readonly random?: SeekableRandom;
  /**
   * Signals that the run should stop early. An interrupted run heals all faults, performs its final
   * reads and returns.
   */
  readonly interrupt: Interrupt;
  readonly onPhase: (phase: Phase) => void;
  /** Called once the cluster is up and history recording begins. */
  readonly onStart: (start: RunStart) => void;
  /** Called whenever a client asks the workload for its next operation. */
  readonly onNextOperation?: OperationListener | undefined;
}

interface ExecutionContext extends RunContext {
  /**
   * Tests the failover time that the system guarantees, by keeping the first fault active until
   * clients are served again or that time has clearly passed. Undefined for systems that state no
   * failover time.
   */
  readonly failoverTest: FailoverTest | undefined;
  readonly writes: WriteMonitor;
  /**
   * The history so far, without times. It is kept only for a workload that waits for convergence.
   */
  readonly history: readonly Operation[];
  readonly damagedNodes: ReadonlySet<string>;
}

export type Phase =
  | 'starting the cluster'
  | 'running'
  | 'healing'
  | 'recovering'
  | 'quiet time'
  | 'final reads'
  | 'final restart'
  | 'collecting logs'
  | 'checking';

export interface RunStart extends ClockOffsets {
  readonly metadata: ClusterMetadata;
}

/**
 * Executes a run, from cluster startup through the final reads. The caller is responsible for
 * stopping the cluster and checking the history. Rejects if the cluster cannot be started or a
 * fault cannot be injected or healed. Such errors are failures of the harness, not of the system
 * under test.
 */
export async function executeRun(baseContext: RunContext): Promise<void> {
  requireInjectable(baseContext);
  const { options, cluster, interrupt, onPhase, onNextOperation, random = seekableRandom(options.seed) } = baseContext;
  const { failoverMs, optionalGuarantees } = options.system;
  const failoverTest = failoverMs === null ? undefined : createFailoverTest(cluster.clock, failoverMs);
  const nodes = servingNodes(cluster);
  const writes = createWriteMonitor(nodes, options.recoveryTimeoutMs);
  const damagedNodes = new Set<string>();
  const workload = workloadOf(options, baseContext.definitions);
  const history: Operation[] = [];
  const record: RecordOperation = (operation) => {
    for (const node of nodesDamagedBy(operation)) {
      damagedNodes.add(node);
    }
    if (workload.converges === true) {
      history.push({ ...operation, index: history.length });
    }
    failoverTest?.observe(operation);
    writes.observe(operation);
    baseContext.record(operation);
  };
  const context: ExecutionContext = { ...baseContext, record, failoverTest, writes, history, damagedNodes };
  const { clock } = cluster;
  const bursts = new Bursts(random.fork('workload'));
  let hasFailed = false;
  let fail = (_error: ChaosError): void => {};
  const failed = clock.promise<never>((_, reject) => {
    fail = (error) => {
      hasFailed = true;
      reject(error);
    };
  });
  // Prevents an unhandled rejection if the workload fails before anything awaits this promise.
  failed.catch(() => {});
  const keyPrefix =
    cluster.backend === 'docker' && existingNodesOf(cluster.system) !== null ? `${cluster.plan.id.slice(0, 8)}-` : '';
  const workloadOptions = { ...workload.options, ...options.workload.options };
  const workloadRun = guardedRun(
    workload,
    { keyPrefix, nodes, clock, random: bursts.random, options: workloadOptions, optionalGuarantees },
    fail,
  );
  const [shortTimeoutMs, longTimeoutMs] = options.opTimeoutMs;
  const open = (node: string, hasLongTimeout: boolean) =>
    openClient(cluster, workload, node, hasLongTimeout ? longTimeoutMs : shortTimeoutMs, () => machine.lostMs);
  const ports = {
    clock,
    random: random.fork('clients'),
    record,
    workload: workloadRun,
    bursts,
    openClient: open,
    describeNodes: () => cluster.plan.nodes,
  };
  const clients = new Clients({ ...ports, onNextOperation }, { ...options, nodes });

  /**
   * Node crashes and rule violations seen before the history begins, while waiting for the first
   * leader. They are buffered here and recorded once it begins.
   */
  let buffered: NewOperation[] | null = [];
  const recordEvent = (f: string, invokeValue: unknown, value: unknown): void => {
    if (buffered === null) {
      recordNemesisOp(record, f, invokeValue, value);
    } else {
      recordNemesisOp((operation) => buffered?.push(operation), f, invokeValue, value);
    }
  };
  const crashes = new CrashMonitor(cluster);
  cluster.onCrash((crash) => recordEvent('node-crash', { node: crash.node }, crash));
  const onViolation = (violation: RuleViolation) => recordEvent('broken-rule', { rule: violation.rule }, violation);
  cluster.onRuleViolation?.(onViolation);

  onPhase('starting the cluster');
  const metadata = await startCluster(context).catch((error: unknown) => {
    if (error instanceof ChaosError && error.code === crashedAtStart) {
      return null;
    }
    throw error;
  });
  if (metadata === null) {
    // The crash determines the verdict, so nothing else is recorded.
    await sleep(clock, 0);
    context.onStart({ metadata: {}, originNs: clock.nowNs(), traceOffsetsNs: {} });
    for (const operation of buffered) {
      record(operation);
    }
    return;
  }
  const machine = new LoadMonitor(cluster, delayToleranceOf(options));
  let stopWatching = async (): Promise<void> => {};
  try {
    if (cluster.system.status !== undefined) {
      const isLeaderless = await electionTimesOut(cluster, machine, options.recoveryTimeoutMs, interrupt);
      // Having no leader normally aborts the run with a harness error. If a node has already
      // crashed or violated a rule, continue instead, so that the verdict reports that problem.
      if (isLeaderless && buffered.length === 0) {
        throw await noLeaderError(cluster);
      }
    }
    if (interrupt.requested) {
      return;
    }
    const offsets = await measureClockOffsets(cluster);
    context.onStart({ metadata, ...offsets });
    for (const operation of buffered) {
      record(operation);
    }
    buffered = null;
    machine.recordTo(record);
    const { observer, survives = ['kill'] } = cluster.system;
    const isTraced = cluster.backend === 'sim' && observer?.traces !== undefined && observer.traceFile === undefined;
    // A membership change or a nemesis of the user may wipe a node.
    const mayWipe = options.nemeses.some(({ name }) => name === 'membership' || isModule(name));
    const keepsTerms = () => survives.includes('kill') && !mayWipe && damagedNodes.size === 0;
    const rules = observer?.createMonitor === undefined ? new StatusRules(onViolation, keepsTerms) : null;
    if (cluster.system.status !== undefined && !isTraced) {
      stopWatching = watchRoles(cluster, record, rules);
    }
    // Check that the clients work before injecting faults. Skip this for a scripted run, because
    // the run it was recorded from has already passed.
    if (cluster.system.tuning?.skipSetupChecks !== true && options.script === null) {
      const timeout = machine.deadline(options.recoveryTimeoutMs);
      const deadline = { isExpired: () => hasFailed || interrupt.requested || timeout.isExpired() };
      record({ type: 'invoke', process: 'nemesis', f: firstOperations });
      await requireWorkingClients(cluster, workloadRun, clients.perform.bind(clients), deadline, crashes).catch(
        (error: unknown) => {
          if (!interrupt.requested) {
            throw error;
          }
        },
      );
      record({ type: 'info', process: 'nemesis', f: firstOperations });
    }
    await runWorkloadWithFaults(context, clients, random, offsets.originNs, failed);
    if (options.script?.ending.kind !== 'cut-off') {
      await recoverAndRead(context, clients, workloadRun, machine, crashes);
      const unknownHosts = (await cluster.unknownHosts?.()) ?? [];
      const skipped = [...cluster.skippedFaults, ...unknownHosts.map(unknownHostWarning)];
      if (skipped.length > 0) {
        recordNemesisOp(record, notTriedOpName, undefined, skipped);
      }
    }
    await Promise.race([failed, null]);
    const logMatches = searchSimulatedLogs(cluster, damagedNodes);
    if (logMatches !== null) {
      recordEvent('node-logs', null, logMatches);
    }
    // A swarm stores no files, so simulated traces are checked in memory.
    if (cluster.trace !== undefined && observer?.traceFile !== undefined) {
      await recordRuleViolations(record, cluster.trace.bind(cluster), { options, ...offsets }, observer);
    }
  } finally {
    clients.close();
    await Promise.all([machine.stop(), stopWatching()]);
  }
}

/**
 * Searches the output of simulated nodes for failing lines. Returns null if there is none, so that
 * mere logging does not change a history, and for containers, whose output is searched once it is
 * collected.
 */
function searchSimulatedLogs(cluster: Cluster, damagedNodes: ReadonlySet<string>): NodeLogsValue | null {
  const logs = cluster.nodes.map((node) => ({
    node,
    source: 'stdout.log',
    lines: cluster.output?.(node).split('\n') ?? [],
  }));
  const matches = searchNodeLogs(logs, cluster.system, damagedNodes, true);
  return matches.failing.length === 0 ? null : matches;
}

/**
 * Starts the cluster. Rejects immediately if interrupted, since there is nothing to heal or check
 * yet.
 */
function startCluster({ cluster, interrupt }: RunContext): Promise<ClusterMetadata> {
  return cluster.clock.promise((resolve, reject) => {
    const unsubscribe = interrupt.onRequest(() => reject(interruptedError('before the cluster was up')));
    cluster.start().then(resolve, reject).finally(unsubscribe);
  });
}

function openClient(
  cluster: Cluster,
  workload: Workload,
  node: string,
  timeoutMs: number,
  stalledMs: () => number,
): Client {
  const { clock, plan, system } = cluster;
  const clientFactory = present(clientOpener(workload, system), 'the system lacks this workload');
  const requests: LoggedRequest[] = [];
  // Allow real nodes twice the operation timeout to respond, because the machine may be busy.
  const testedNode = new TestedNode(node, cluster, cluster.machine === null ? timeoutMs : 2 * timeoutMs, requests);
  const open = () => clientFactory(testedNode, plan);
  const isStarting = () => startingClients.has(testedNode);
  return typedClient(workload, { clock, node, timeoutMs, lostMs: stalledMs, requests, open, isStarting });
}

/** Runs clients and nemeses until time is up and all faults are healed. */
async function runWorkloadWithFaults(
  context: ExecutionContext,
  clients: Clients,
  random: Random,
  originNs: number,
  failed: Promise<never>,
): Promise<void> {
  const { options, cluster, interrupt, onPhase } = context;
  const { script } = options;
  const isCutOff = script?.ending.kind === 'cut-off';
  onPhase('running');
  if (script === null) {
    clients.start();
  } else {
    clients.runScript(script.operations);
  }
  const nemeses = startNemeses(context, clients, random, originNs);
  const faultsDone = nemeses.map((nemesis) => nemesis.run());
  try {
    // Nemeses enforce the time limit themselves. If they have a fixed number of faults, the run
    // ends after the last one.
    const minDurationMs = script === null && requestedFaultCount(options.nemeses) !== null ? 0 : options.timeLimitMs;
    await awaitMainPhase(cluster.clock, minDurationMs, interrupt, isCutOff, Promise.all(faultsDone), failed);
    if (isCutOff) {
      return;
    }
    onPhase('healing');
    for (const nemesis of nemeses) {
      nemesis.stop();
    }
    await Promise.all(faultsDone);
    await cluster.healAll();
  } catch (error) {
    for (const nemesis of nemeses) {
      nemesis.stop();
    }
    await clients.stop();
    throw error;
  }
}

async function recoverAndRead(
  { options, definitions, cluster, record, onPhase, interrupt, history, damagedNodes }: ExecutionContext,
  clients: Clients,
  workload: WorkloadRun,
  machine: LoadMonitor,
  crashes: CrashMonitor,
): Promise<void> {
  // Stop generating load, but do not wait for pending operations yet. Recovery is tested with new
  // operations, so pending ones that succeed do not count as recovery.
  onPhase('recovering');
  const clientsStopped = clients.stop();
  const perform = clients.perform.bind(clients);
  const { recoveryTimeoutMs: timeoutMs, script } = options;
  const ending = script?.ending ?? fullEnding;
  const recover = () =>
    awaitRecovery(cluster, workload, perform, record, {
      timeoutMs,
      deadline: machine.deadline(timeoutMs),
      restoresMembership: cluster.system.administration?.changeMembers !== undefined,
      crashes,
    });
  // Skip the final reads on nodes that did not recover, since they would just time out.
  const nodes = ending.kind === 'reads' ? servingNodes(cluster) : await recover();
  // Record which network connections each node has opened. Every node has just served a client, so
  // all its connections are open.
  if (cluster.system.tuning?.skipSetupChecks !== true) {
    record({ type: 'invoke', process: 'nemesis', f: connectionsOpName });
    const value = await cluster.connections().catch(() => []);
    record({ type: 'info', process: 'nemesis', f: connectionsOpName, value });
  }
  await clientsStopped;
  if (ending.kind === 'recovery') {
    return;
  }
  const { quietTimeMs = 0 } = options;
  if (quietTimeMs > 0 && nodes.length > 0 && !interrupt.requested) {
    onPhase('quiet time');
    const sleeper = cancellableSleep(cluster.clock);
    const unsubscribe = interrupt.onRequest(() => sleeper.cancel());
    await sleeper.sleep(quietTimeMs);
    unsubscribe();
  }
  onPhase('final reads');
  const readIndexes = ending.kind === 'reads' ? ending.readIndexes : null;
  const run = withFinalReads(workload, readIndexes);
  const { clock } = cluster;
  const definition = workloadOf(options, definitions);
  const read = async (from: readonly string[]): Promise<boolean> => {
    if (definition.converges !== true || from.length === 0) {
      return finishWorkload(run, { nodes: from, clock }, perform, machine.deadline(timeoutMs));
    }
    record({ type: 'invoke', process: 'nemesis', f: convergenceOpName });
    const ports = { clock, perform, history, interrupt, deadlineAfter: machine.deadline.bind(machine) };
    const value = await awaitConvergence(options, definition, run, from, ports);
    record({ type: 'info', process: 'nemesis', f: convergenceOpName, value });
    return value === 'converged';
  };
  const readAndCheck = async (from: readonly string[]): Promise<boolean> => {
    const isRead = await read(from);
    // An invariant may depend on work that a node which has not recovered still has to do.
    if (options.system.hasFinalChecks && from.length === servingNodes(cluster).length) {
      await runFinalChecks(options, cluster, record, machine, interrupt);
    }
    return isRead;
  };
  const isHealthy =
    (await readAndCheck(nodes)) && nodes.length === servingNodes(cluster).length && !interrupt.requested;
  // A node whose files a fault has damaged may rightly refuse to start.
  if (!isHealthy || ending.kind !== 'whole' || options.finalRestart !== 'all' || damagedNodes.size > 0) {
    return;
  }
  // A node that serves from memory hides what is wrong with its files. Dependencies keep running: a
  // service need not start without its database.
  onPhase('final restart');
  record({ type: 'invoke', process: 'nemesis', f: finalRestartOpName, value: nodes });
  await Promise.all(nodes.map((node) => cluster.kill(node)));
  await Promise.all(nodes.map((node) => cluster.restart(node)));
  record({ type: 'info', process: 'nemesis', f: finalRestartOpName, value: nodes });
  // The check of convergence reports missing reads itself.
  if (!(await readAndCheck(await recover())) && definition.converges !== true) {
    recordNemesisOp(record, unreadOpName, null, null);
  }
}

/**
 * Restricts the workload's final reads to the indexes listed in `readIndexes`. If `readIndexes` is
 * null, all final reads are kept.
 */
function withFinalReads(workload: WorkloadRun, readIndexes: readonly number[] | null): WorkloadRun {
  if (readIndexes === null) {
    return workload;
  }
  return {
    ...workload,
    finalReads: (nodes) => (workload.finalReads?.(nodes) ?? []).filter((_, index) => readIndexes.includes(index)),
  };
}

/**
 * Waits until the time limit is reached and all faults are healed. Stops waiting early if the run
 * is interrupted, or if a nemesis or the workload fails. If `isCutOff` is set, stops at the time
 * limit even if faults are still active.
 */
function awaitMainPhase(
  clock: Clock,
  limitMs: number,
  interrupt: Interrupt,
  isCutOff: boolean,
  faultsDone: Promise<unknown>,
  failed: Promise<never>,
): Promise<void> {
  return clock.promise((resolve, reject) => {
    if (interrupt.requested) {
      resolve();
      return;
    }
    const end = (settle: () => void): void => {
      timer.cancel();
      unsubscribe();
      settle();
    };
    // Track the two conditions (time is up, faults are healed) with flags rather than by combining
    // promises. The timer callback can then end the phase directly. Waiting for one more promise to
    // settle would let virtual time advance.
    let isTimeUp = false;
    let areFaultsDone = isCutOff;
    const endIfDone = (): void => {
      if (isTimeUp && areFaultsDone) {
        end(resolve);
      }
    };
    const timer = clock.setTimer(limitMs, () => {
      isTimeUp = true;
      endIfDone();
    });
    const unsubscribe = interrupt.onRequest(() => end(resolve));
    failed.catch((error: unknown) => end(() => reject(error)));
    faultsDone.then(
      () => {
        areFaultsDone = true;
        endIfDone();
      },
      (error: unknown) => end(() => reject(asChaosError(error, 'nemesis'))),
    );
  });
}
