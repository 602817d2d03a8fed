// The state that the phases of a run share: its clients, its workload, and the monitors that watch
// the cluster and the history. Every operation passes through `Run.record`, so each monitor sees
// the history in the order in which it is written.

import { present } from '../base/assert.ts';
import { type ChaosError, UsageError } from '../base/errors.ts';
import type { Interrupt } from '../base/interrupt.ts';
import type { Deadline } from '../base/ports/clock.ts';
import { type SeekableRandom, seekableRandom } from '../base/random.ts';
import { isTimeoutExpected } from '../checker/health/failed-requests.ts';
import { type Cluster, keyPrefixOf, servingNodes } from '../cluster/cluster.ts';
import { recordEvent } from '../history/events.ts';
import type { NewOperation, Operation, RecordOperation } from '../history/operation.ts';
import { TraitTable } from '../history/operation-traits.ts';
import {
  type Client,
  type LoggedRequest,
  type NodeAccess,
  startingClients,
  TestedNode,
} from '../system/tested-node.ts';
import { clientBugCode, detectClientBug, WorkingOperations } from '../workload/client-bugs.ts';
import { guardedRun } from '../workload/guarded-run.ts';
import { typedClient } from '../workload/typed-client.ts';
import type { Perform, Workload, WorkloadRun } from '../workload/workload.ts';
import { clientOpener, namesClientKeys } from '../workload/workloads.ts';
import { simulatedTraceCheck } from './check/check-traces.ts';
import { Bursts } from './clients/bursts.ts';
import { Clients, type ClientsDeps } from './clients/clients.ts';
import { CallMonitor } from './monitors/call-monitor.ts';
import { CrashMonitor } from './monitors/crash-monitor.ts';
import { FaultMonitor } from './monitors/fault-monitor.ts';
import { GroupMonitors } from './monitors/group-monitors.ts';
import { GroupRecorder } from './monitors/group-recorder.ts';
import { DeadKeys } from './monitors/key-monitor.ts';
import { delayToleranceOf, LoadMonitor } from './monitors/load-monitor.ts';
import { SuccessMonitor } from './monitors/success-monitor.ts';
import { UnservedKey } from './monitors/unserved-key.ts';
import { RecentWrites } from './monitors/write-monitor.ts';
import type { ClockOffsets, RunContext, RunStart } from './run-context.ts';
import { type Ending, fullEnding } from './shrunk-run.ts';
import { workloadOf } from './spec/definitions.ts';
import { failoverMsOf, type RunSpec } from './spec/run-spec.ts';

export class Run {
  readonly context: RunContext;
  readonly options: RunSpec;
  readonly cluster: Cluster;
  readonly interrupt: Interrupt;
  readonly random: SeekableRandom;
  /** Which final phases the run has. Only a shrunk run omits any. */
  readonly ending: Ending;
  /** The nodes that serve clients, except those that failed the latest recovery. */
  recoveredNodes: readonly string[];

  readonly workloadDefinition: Workload;
  /** Describes each kind of operation, such as whether it only reads. */
  readonly traits: TraitTable;
  readonly workload: WorkloadRun;
  /** Rejects if the workload's own code throws. It never resolves. */
  readonly workloadFailure: Promise<never>;
  readonly clients: Clients;

  /** Measures how busy the host machine is. */
  readonly machine: LoadMonitor;
  readonly crashes: CrashMonitor;
  /** Tells whether enough operations have succeeded for a verdict. */
  readonly successes = new SuccessMonitor();
  /** Pairs the clients' invocations with their completions. */
  readonly calls: CallMonitor;
  /** Checks the statuses of each group's members against each other. */
  readonly groupMonitors: GroupMonitors;
  readonly deadKeys = new DeadKeys();
  readonly groupRecorder: GroupRecorder;
  readonly faults = new FaultMonitor();
  readonly writes: RecentWrites;
  /** The keys on which an operation failed in the closing phase. The workload keeps using them. */
  readonly failingKeys = new Set<string>();
  /** Whether the load was ended early, because the verdict was certain. */
  isDecided = false;
  /** Whether the faults have ended, because the cluster did not recover from one. */
  isStuck = false;
  /** Whether a leader has been seen to wait for a write before it commits its log. */
  needsWriteToCommit = false;
  /** Called after each operation has been recorded. */
  onRecord: (() => void) | undefined;
  /** Set when the history begins, if simulated programs write their own traces. */
  checkTraces: ReturnType<typeof simulatedTraceCheck> | undefined;

  /** Crashes and rule violations during startup wait here. Null once the history has begun. */
  #earlyOperations: NewOperation[] | null = [];
  #offsets: ClockOffsets | undefined;
  /** The kinds of operation that have succeeded. They help to tell client bugs from system bugs. */
  readonly #working = new WorkingOperations();
  /** The client that was last opened for each node. */
  readonly #openedClients = new Map<string, object>();
  readonly #unserved: UnservedKey;
  #hasWorkloadFailed = false;
  #rejectWorkload: (error: ChaosError) => void = () => {};
  readonly #cleanups: (() => Promise<void>)[] = [];

  constructor(context: RunContext) {
    const { options, cluster } = context;
    this.context = context;
    this.options = options;
    this.cluster = cluster;
    this.interrupt = context.interrupt;
    this.random = seekableRandom(options.seed);
    this.ending = options.ending ?? fullEnding;
    this.recoveredNodes = servingNodes(cluster);
    this.workloadDefinition = workloadOf(options, context.definitions);
    this.traits = new TraitTable(this.workloadDefinition.traits);

    this.machine = new LoadMonitor(cluster, delayToleranceOf(options));
    this.crashes = new CrashMonitor(cluster);
    this.calls = new CallMonitor(cluster.clock, this.traits, this.faults);
    this.groupMonitors = new GroupMonitors(this);
    this.writes = new RecentWrites(this.calls, servingNodes(cluster), options.recoveryTimeoutMs);
    this.#unserved = new UnservedKey(failoverMsOf(options));
    this.calls.observers.push(this.writes, this.successes, this.#unserved, this.deadKeys);
    this.groupRecorder = new GroupRecorder(cluster.groups, this.record);

    this.workloadFailure = cluster.clock.promise<never>((_, reject) => {
      this.#rejectWorkload = reject;
    });
    // Prevents an unhandled rejection if the workload fails before anything awaits this promise.
    this.workloadFailure.catch(() => {});
    cluster.readiness.onError = (node, thrown) => this.#failIfHookBug(node, thrown);
    cluster.groups.onMalformed = (error) => this.#failWorkload(error);

    // A burst is a group of operations that start at the same instant, to provoke races.
    const bursts = new Bursts(this.random.fork('workload'));
    this.workload = this.#startWorkload(bursts.random);
    this.clients = this.#createClients(bursts);
  }

  /** Converts cluster and trace timestamps to history times. Available after `beginHistory`. */
  get offsets(): ClockOffsets {
    return present(this.#offsets, 'the history has not begun');
  }

  get history(): readonly Operation[] {
    return this.context.history();
  }

  get hasWorkloadFailed(): boolean {
    return this.#hasWorkloadFailed;
  }

  /** Whether a crash or a rule violation is waiting for the history to begin. */
  get hasEarlyEvents(): boolean {
    return this.#earlyOperations !== null && this.#earlyOperations.length > 0;
  }

  /** The crashes and rule violations during startup, in the form of a history. */
  get earlyEvents(): readonly Operation[] {
    return (this.#earlyOperations ?? []).map((operation, index) => ({ ...operation, index, time: 0 }));
  }

  /** The nodes whose disks a fault has filled up, made fail or corrupted. */
  get damagedNodes(): ReadonlySet<string> {
    return this.faults.damagedNodes;
  }

  /** The nodes that must recover. The others may refuse to run, as after damage to their files. */
  get requiredNodes(): readonly string[] {
    return servingNodes(this.cluster).filter((node) => this.cluster.maintenance?.mayExit.has(node) !== true);
  }

  /** Rejects with the error that the workload's own code has thrown, if there is one. */
  async rethrowWorkloadFailure(): Promise<void> {
    if (this.#hasWorkloadFailed) {
      await this.workloadFailure;
    }
  }

  /** Returns the deadline of a recovery timeout that starts now. */
  recoveryDeadline(): Deadline {
    return this.crashes.shortenIfDead(this.machine.deadline(this.options.recoveryTimeoutMs));
  }

  /** Appends an operation to the history, or holds it back until `beginHistory`. */
  readonly record: RecordOperation = (operation) => {
    if (this.#earlyOperations !== null) {
      this.#earlyOperations.push(operation);
      return;
    }

    if (operation.type === 'invoke' && operation.process !== 'nemesis' && namesClientKeys(this.workloadDefinition)) {
      this.groupRecorder.use(this.traits.keysOf(operation));
    }
    this.faults.observe(operation);
    this.calls.observe(operation);
    this.context.record(operation);
    this.onRecord?.();
  };

  /** Performs one operation outside the load, such as a test of recovery or a final read. */
  readonly perform: Perform = (node, invocation, client) => this.clients.perform(node, invocation, client);

  /** Begins the history with the events that happened during startup. */
  beginHistory(start: RunStart): void {
    this.#offsets = start;
    if (this.cluster.inspector !== null && this.cluster.system.observer?.traceFile !== undefined) {
      const test = { options: this.options, ...this.offsets };
      const traced = { record: this.record, test, damagedNodes: () => this.damagedNodes };
      this.checkTraces = simulatedTraceCheck(this.cluster, traced);
    }
    this.context.onStart(start);

    const early = this.#earlyOperations ?? [];
    this.#earlyOperations = null;
    recordEvent(this.record, 'operation-traits', this.traits.toEventValue());
    for (const operation of early) {
      this.record(operation);
    }
  }

  /** Registers a function that `close` calls and awaits. */
  onClose(cleanup: () => Promise<void>): void {
    this.#cleanups.push(cleanup);
  }

  /** Closes the clients and stops the monitors. The cluster keeps running. */
  async close(): Promise<void> {
    this.clients.close();
    this.groupMonitors.stop();
    await Promise.all([this.machine.stop(), ...this.#cleanups.map((cleanup) => cleanup())]);
  }

  #startWorkload(random: SeekableRandom): WorkloadRun {
    const { cluster, options, workloadDefinition } = this;
    const environment = {
      keyPrefix: keyPrefixOf(cluster),
      nodes: servingNodes(cluster),
      clock: cluster.clock,
      timeScale: cluster.timeScale,
      random,
      options: { ...workloadDefinition.options, ...options.workload.options },
      optionalGuarantees: options.system.optionalGuarantees,
      isKeyFailing: (key: string) => this.failingKeys.has(key) || key === this.#unserved.key,
      aimedShard: () => {
        const group = cluster.groups.isSharded ? cluster.groups.aimed : undefined;
        return group?.holds && { name: group.name, holds: group.holds };
      },
      clientLacks: (method: string) =>
        [...this.#openedClients.values()].some((client) => Reflect.get(client, method) === undefined),
    };
    return guardedRun(workloadDefinition, environment, (error) => this.#failWorkload(error));
  }

  /** A ReferenceError ends the run as it does in a client, before the node is blamed for it. */
  #failIfHookBug(node: string, thrown: unknown): void {
    const bug = detectClientBug(thrown);
    if (bug?.code === clientBugCode) {
      const remedy = "Fix it in the system's module.";
      this.#failWorkload(new UsageError(clientBugCode, `bug in \`ready.node\` on ${node}: ${bug.message}`, { remedy }));
    }
  }

  #failWorkload(error: ChaosError): void {
    this.#hasWorkloadFailed = true;
    this.#rejectWorkload(error);
  }

  #createClients(bursts: Bursts): Clients {
    const { cluster, options } = this;
    const [shortTimeoutMs, longTimeoutMs] = options.opTimeoutMs;
    const ports: ClientsDeps = {
      clock: cluster.clock,
      timeScale: cluster.timeScale,
      random: this.random.fork('clients'),
      record: this.record,
      workload: this.workload,
      traits: this.traits,
      bursts,
      openClient: (node, hasLongTimeout) => this.#openClient(node, hasLongTimeout ? longTimeoutMs : shortTimeoutMs),
      describeNodes: () => cluster.plan.nodes,
      onOperation: this.context.onOperation,
    };
    return new Clients(ports, { ...options, nodes: servingNodes(cluster) });
  }

  #openClient(node: string, timeoutMs: number): Client {
    const { cluster, workloadDefinition } = this;
    const { clock, plan, system } = cluster;
    const clientFactory = present(clientOpener(workloadDefinition, system), 'the system lacks this workload');

    // Real nodes get twice the timeout, in case the host is busy. `cluster.machine` is null in a
    // simulation.
    const requestTimeoutMs = cluster.machine === null ? timeoutMs : 2 * timeoutMs;
    const requests: LoggedRequest[] = [];
    let mayHang = false;
    const { exec }: NodeAccess = cluster;
    const access: NodeAccess = {
      nodes: cluster.nodes,
      clock,
      clientAddress: (name) => cluster.clientAddress(name, { isClient: true }),
      reachableAddress: (name, port) => cluster.reachableAddress(name, port, { isClient: true }),
      call: (name, request, limitMs, done, route) =>
        cluster.call(name, request, limitMs, done, { ...route, isClient: true, mayHang }),
      exec: exec?.bind(cluster),
    };
    const testedNode = new TestedNode(node, access, requestTimeoutMs, requests);

    return typedClient(workloadDefinition, {
      clock,
      node,
      timeoutMs,
      requests,
      working: this.#working,
      lostMs: () => this.machine.lostMs,
      open: () => clientFactory(testedNode, plan),
      onOpen: (client, f) => {
        this.#openedClients.set(node, client);
        mayHang = isTimeoutExpected(f, this.options.system.expectedErrors);
      },
      isStarting: () => startingClients.has(testedNode),
    });
  }
}
