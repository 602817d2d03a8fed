import { present } from '../base/assert.ts';
import { asChaosError, ChaosError } from '../base/errors.ts';
import type { Interrupt } from '../base/interrupt.ts';
import { type Clock, cancellableSleep, sleep } from '../base/ports/clock.ts';
import { type Random, type SeekableRandom, seekableRandom } from '../base/random.ts';
import { connectionsOpName, notTriedOpName } from '../checker/health/fault-coverage.ts';
import { firstOperations } from '../checker/health/healthy-windows.ts';
import type { NodeLogsValue } from '../checker/health/log-patterns.ts';
import { convergenceOpName } from '../checker/invariants/convergence.ts';
import { type Cluster, type ClusterMetadata, servingNodes } from '../cluster/cluster.ts';
import { crashedAtStart } from '../cluster/startup.ts';
import type { NewOperation, Operation } from '../history/operation.ts';
import type { FailoverTrial, WriteWatch } from '../nemesis/rounds.ts';
import { faultsAsked } from '../nemesis/spec.ts';
import { isProject } from '../system/definition.ts';
import { type Client, type LoggedRequest, startingPrograms, TestedNode } from '../system/tested-node.ts';
import { finishWorkload } from '../workload/final-reads.ts';
import { guardedRun } from '../workload/guarded-run.ts';
import { typedClient } from '../workload/typed-client.ts';
import type { Workload, WorkloadRun } from '../workload/workload.ts';
import { openerOf } from '../workload/workloads.ts';
import { searchNodeLogs } from './check/failing-lines.ts';
import { Clients, type OperationAsked, type RecordOperation } from './clients.ts';
import { awaitConvergence } from './convergence.ts';
import { CrashWatch } from './crash-watch.ts';
import { failoverTrial } from './failover-trial.ts';
import { type ClockReadings, hasNoLeader, noLeader, synchronize } from './first-contact.ts';
import { stopped } from './harness-failure.ts';
import { MachineWatch, toleranceOf } from './machine-watch.ts';
import { type FaultContext, requireInjectable, startedNemeses } from './nemeses.ts';
import { awaitRecovery, requireWorkingClients } from './recovery.ts';
import { watchRoles } from './role-watch.ts';
import { damagedBy } from './run-tally.ts';
import { wholeEnding } from './script.ts';
import { workloadOf } from './spec/definitions.ts';
import { writeWatch } from './write-watch.ts';

export interface RunContext extends FaultContext {
  /** The random number generator for clients and nemeses. By default it is seeded from the options. */
  readonly random?: SeekableRandom;
  /** Signals that the run should stop early. An interrupted run heals all faults, performs its final reads and returns. */
  readonly interrupt: Interrupt;
  readonly enter: (phase: Phase) => void;
  /** Called once the cluster is up and history recording begins. */
  readonly begun: (start: RunStart) => void;
  /** Called whenever a client asks the workload for its next operation. */
  readonly operationAsked?: OperationAsked;
}

interface TriedContext extends RunContext {
  /**
   * Tests the failover time that the system guarantees, by keeping the first fault active until clients are served again or that time has clearly
   * passed. Undefined for systems that state no failover time.
   */
  readonly trial: FailoverTrial | undefined;
  readonly writes: WriteWatch;
  /** The history so far, without times. It is kept only for a workload that waits for convergence. */
  readonly history: readonly Operation[];
}

export type Phase =
  | 'starting the cluster'
  | 'running'
  | 'healing'
  | 'recovering'
  | 'quiet time'
  | 'final reads'
  | 'collecting logs'
  | 'judging';

export interface RunStart extends ClockReadings {
  readonly facts: ClusterMetadata;
}

/**
 * Executes a run, from cluster startup through the final reads. The caller is responsible for stopping the cluster and judging the history. Rejects
 * if the cluster cannot be started or a fault cannot be injected or healed. Such errors are failures of the harness, not of the system under test.
 */
export async function executeRun(given: RunContext): Promise<void> {
  requireInjectable(given);
  const { options, cluster, interrupt, enter, random = seekableRandom(options.seed) } = given;
  const { failoverMs } = options.system;
  const trial = failoverMs === null ? undefined : failoverTrial(cluster.clock, failoverMs);
  const nodes = servingNodes(cluster);
  const writes = writeWatch(nodes, options.recoveryTimeoutMs);
  const damagedNodes = new Set<string>();
  const workload = workloadOf(options, given.definitions);
  const history: Operation[] = [];
  const record: RecordOperation = (operation) => {
    for (const node of damagedBy(operation)) damagedNodes.add(node);
    if (workload.converges === true) history.push({ ...operation, index: history.length });
    trial?.take(operation);
    writes.take(operation);
    given.record(operation);
  };
  const context: TriedContext = { ...given, record, trial, writes, history };
  const { clock } = cluster;
  const workloadRandom = random.fork('workload');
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
    cluster.backend === 'docker' && isProject(cluster.system.image) ? `${cluster.plan.id.slice(0, 8)}-` : '';
  const ofWorkload = { ...workload.options, ...options.workload.options };
  const load = guardedRun(workload, { keyPrefix, nodes, clock, random: workloadRandom, options: ofWorkload }, fail);
  const [shortTimeoutMs, longTimeoutMs] = options.opTimeoutMs;
  const open = (node: string, isPatient: boolean) =>
    openClient(cluster, workload, node, isPatient ? longTimeoutMs : shortTimeoutMs, () => machine.lostMs);
  const clients = new Clients(
    {
      ...{ clock, random: random.fork('clients'), record, workload: load, workloadRandom, open },
      asked: given.operationAsked,
    },
    { ...options, nodes },
  );

  /**
   * Node crashes and rule violations seen before the history begins, while waiting for the first leader. They are buffered here and recorded once it
   * begins.
   */
  let early: NewOperation[] | null = [];
  const observed = (f: string, about: unknown, value: unknown): void => {
    for (const operation of [
      { type: 'invoke', process: 'nemesis', f, value: about },
      { type: 'info', process: 'nemesis', f, value },
    ] as const) {
      if (early === null) record(operation);
      else early.push(operation);
    }
  };
  const crashes = new CrashWatch(cluster);
  cluster.onCrash((crash) => observed('node-crash', { node: crash.node }, crash));
  cluster.onRuleViolation?.((broken) => observed('broken-rule', { rule: broken.rule }, broken));

  enter('starting the cluster');
  const facts = await startUnlessStopped(context).catch((error: unknown) => {
    if (error instanceof ChaosError && error.code === crashedAtStart) return null;
    throw error;
  });
  if (facts === null) {
    // The crash decides the verdict, so the history has nothing else.
    await sleep(clock, 0);
    context.begun({ facts: {}, originNs: clock.nowNs(), traceOffsetsNs: {} });
    for (const operation of early) record(operation);
    return;
  }
  const machine = new MachineWatch(cluster, toleranceOf(options));
  let stopWatching = async (): Promise<void> => {};
  try {
    if (cluster.system.status !== undefined) {
      const isLeaderless = await hasNoLeader(cluster, machine, options.recoveryTimeoutMs, interrupt);
      // Having no leader normally aborts the run with a harness error. If a node has already crashed or violated a rule, continue instead, so that
      // the verdict reports that problem.
      if (isLeaderless && early.length === 0) throw await noLeader(cluster);
    }
    if (interrupt.requested) return;
    const synchronized = await synchronize(cluster);
    context.begun({ facts, ...synchronized });
    for (const operation of early) record(operation);
    early = null;
    machine.recordTo(record);
    const isTraced = cluster.backend === 'sim' && cluster.system.observer?.traces !== undefined;
    if (cluster.system.status !== undefined && !isTraced) stopWatching = watchRoles(cluster, record);
    // A script comes from a run that has already passed this check.
    if (cluster.system.tuning?.skipSetupChecks !== true && options.script === null) {
      const limit = machine.deadline(options.recoveryTimeoutMs);
      const deadline = { isExpired: () => hasFailed || interrupt.requested || limit.isExpired() };
      record({ type: 'invoke', process: 'nemesis', f: firstOperations });
      await requireWorkingClients(cluster, load, clients.perform.bind(clients), deadline, crashes).catch(
        (error: unknown) => {
          if (!interrupt.requested) throw error;
        },
      );
      record({ type: 'info', process: 'nemesis', f: firstOperations });
    }
    await loadAndHurt(context, clients, random, synchronized.originNs, failed);
    if (options.script?.ending.kind !== 'cut-off') await recoverAndRead(context, clients, load, machine, crashes);
    await Promise.race([failed, null]);
    const failing = failingOutput(cluster, damagedNodes);
    if (failing !== null) observed('node-logs', null, failing);
  } finally {
    clients.close();
    await Promise.all([machine.stop(), stopWatching()]);
  }
}

/**
 * Searches the output of simulated nodes for failing lines. Returns null if there is none, so that mere logging does not change a history, and for
 * containers, whose output is searched once it is collected.
 */
function failingOutput(cluster: Cluster, damagedNodes: ReadonlySet<string>): NodeLogsValue | null {
  const logs = cluster.nodes.map((node) => ({
    node,
    source: 'stdout.log',
    lines: cluster.output?.(node).split('\n') ?? [],
  }));
  const found = searchNodeLogs(logs, cluster.system, damagedNodes, true);
  return found.failing.length === 0 ? null : found;
}

/** Starts the cluster. Rejects immediately if interrupted, since there is nothing to heal or judge yet. */
function startUnlessStopped({ cluster, interrupt }: RunContext): Promise<ClusterMetadata> {
  return cluster.clock.promise((resolve, reject) => {
    const forget = interrupt.onRequest(() => reject(stopped('before the cluster was up')));
    cluster.start().then(resolve, reject).finally(forget);
  });
}

function openClient(
  cluster: Cluster,
  workload: Workload,
  node: string,
  timeoutMs: number,
  lostMs: () => number,
): Client {
  const { clock, plan, system } = cluster;
  const open = present(openerOf(workload, system), 'a run has a workload that its system takes');
  const requests: LoggedRequest[] = [];
  // Allow real nodes twice the operation timeout to respond, because the machine may be busy.
  const tested = new TestedNode(node, cluster, cluster.machine === null ? timeoutMs : 2 * timeoutMs, requests);
  return typedClient(workload, {
    ...{ clock, node, timeoutMs, lostMs, requests },
    open: () => open(tested, plan),
    isStarting: () => startingPrograms.has(tested),
  });
}

/** Runs clients and nemeses until time is up and all faults are healed. */
async function loadAndHurt(
  context: TriedContext,
  clients: Clients,
  random: Random,
  originNs: number,
  failed: Promise<never>,
): Promise<void> {
  const { options, cluster, interrupt, enter } = context;
  const { script } = options;
  const isCutOff = script?.ending.kind === 'cut-off';
  enter('running');
  if (script === null) clients.start();
  else clients.follow(script.operations);
  const nemeses = startedNemeses(context, random, originNs);
  const faultsOver = nemeses.map((nemesis) => nemesis.run());
  try {
    // Nemeses keep to the time limit by themselves. If they count their faults, the run does not go on after the last one.
    const leastMs = script === null && faultsAsked(options.nemeses) !== null ? 0 : options.timeLimitMs;
    await mainPhase(cluster.clock, leastMs, interrupt, isCutOff, Promise.all(faultsOver), failed);
    if (isCutOff) return;
    enter('healing');
    for (const nemesis of nemeses) nemesis.stop();
    await Promise.all(faultsOver);
    await cluster.healAll();
  } catch (error) {
    for (const nemesis of nemeses) nemesis.stop();
    await clients.stop();
    throw error;
  }
}

async function recoverAndRead(
  { options, definitions, cluster, record, enter, interrupt, history }: TriedContext,
  clients: Clients,
  workload: WorkloadRun,
  machine: MachineWatch,
  crashes: CrashWatch,
): Promise<void> {
  // Stop generating load, but do not wait for pending operations yet. Recovery is tested with new operations, so pending ones that succeed do not
  // count as recovery.
  enter('recovering');
  const ended = clients.stop();
  const perform = clients.perform.bind(clients);
  const { recoveryTimeoutMs: timeoutMs, script } = options;
  const ending = script?.ending ?? wholeEnding;
  // Skip the final reads on nodes that did not recover, since they would just time out.
  let nodes = servingNodes(cluster);
  if (ending.kind !== 'reads') {
    nodes = await awaitRecovery(cluster, workload, perform, record, {
      timeoutMs,
      deadline: machine.deadline(timeoutMs),
      restoresMembership: cluster.system.administration?.changeMembers !== undefined,
      crashes,
    });
  }
  // Record which network connections each node has opened. This is a good time, because every node has just served a client and so has opened all
  // that it needs.
  if (cluster.system.tuning?.skipSetupChecks !== true) {
    record({ type: 'invoke', process: 'nemesis', f: connectionsOpName });
    const value = await cluster.connections().catch(() => []);
    record({ type: 'info', process: 'nemesis', f: connectionsOpName, value });
  }
  if (cluster.skippedFaults.length > 0) {
    record({ type: 'invoke', process: 'nemesis', f: notTriedOpName });
    record({ type: 'info', process: 'nemesis', f: notTriedOpName, value: cluster.skippedFaults });
  }
  await ended;
  if (ending.kind === 'recovery') return;
  const { quietTimeMs = 0 } = options;
  if (quietTimeMs > 0 && nodes.length > 0 && !interrupt.requested) {
    enter('quiet time');
    const sleeper = cancellableSleep(cluster.clock);
    const forget = interrupt.onRequest(() => sleeper.cancel());
    await sleeper.sleep(quietTimeMs);
    forget();
  }
  enter('final reads');
  const only = ending.kind === 'reads' ? ending.only : null;
  const [run, { clock }] = [withFinalReads(workload, only), cluster];
  const definition = workloadOf(options, definitions);
  if (definition.converges !== true || nodes.length === 0)
    return finishWorkload(run, { nodes, clock }, perform, machine.deadline(timeoutMs));
  record({ type: 'invoke', process: 'nemesis', f: convergenceOpName });
  const ports = { clock, perform, history, interrupt, deadlineAfter: machine.deadline.bind(machine) };
  const value = await awaitConvergence(options, definition, run, nodes, ports);
  record({ type: 'info', process: 'nemesis', f: convergenceOpName, value });
}

/** Restricts the workload's final reads to the indexes listed in `only`. If `only` is null, all final reads are kept. */
function withFinalReads(workload: WorkloadRun, only: readonly number[] | null): WorkloadRun {
  if (only === null) return workload;
  return {
    ...workload,
    finalReads: (nodes) => (workload.finalReads?.(nodes) ?? []).filter((_, place) => only.includes(place)),
  };
}

/**
 * Waits until the time limit is reached and all faults are healed. Stops waiting early if the run is interrupted, or if a nemesis or the workload
 * fails. If `isCutOff` is set, stops at the time limit even if faults are still active.
 */
function mainPhase(
  clock: Clock,
  limitMs: number,
  interrupt: Interrupt,
  isCutOff: boolean,
  faultsOver: Promise<unknown>,
  failed: Promise<never>,
): Promise<void> {
  return clock.promise((resolve, reject) => {
    if (interrupt.requested) {
      resolve();
      return;
    }
    const end = (settle: () => void): void => {
      timer.cancel();
      forget();
      settle();
    };
    // Track the two conditions (time is up, faults are healed) with flags rather than by combining promises. The timer callback can then end the
    // phase directly. Waiting for one more promise to settle would let virtual time advance.
    let [isTimeUp, areFaultsOver] = [false, isCutOff];
    const endIfOver = (): void => {
      if (isTimeUp && areFaultsOver) end(resolve);
    };
    const timer = clock.setTimer(limitMs, () => {
      isTimeUp = true;
      endIfOver();
    });
    const forget = interrupt.onRequest(() => end(resolve));
    failed.catch((error: unknown) => end(() => reject(error)));
    faultsOver.then(
      () => {
        areFaultsOver = true;
        endIfOver();
      },
      (error: unknown) => end(() => reject(asChaosError(error, 'nemesis'))),
    );
  });
}
