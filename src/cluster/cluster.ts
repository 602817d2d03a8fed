// The port through which the harness controls the nodes of a system and injects faults. Start with
// `Cluster`, near the end. The interfaces before it each inject one family of faults, and report
// the evidence that a fault took effect.
//
// A parameter `fault` is the name of one injected fault. Faults may overlap, and healing one leaves
// the others in place. sim/, docker/ and kubernetes/ implement the port, and
// test/cluster/conformance.ts tests that they agree.

import type { Callback } from '../base/errors.ts';
import type { HttpError, HttpErrorCounts } from '../base/http-errors.ts';
import type { Clock } from '../base/ports/clock.ts';
import type {
  ClockChange,
  DiscardedChange,
  DiskCounters,
  DiskFault,
  LinkCondition,
  LinkTraffic,
  LostWrite,
  PowerCutFiles,
  UnsyncedLoss,
} from '../base/ports/conditions.ts';
import type { Address, ApiRequest, ApiResponse } from '../base/ports/network.ts';
import type { ExitCause, MachineLoadValue, NodeConnection } from '../history/event-values.ts';
import type { ClusterInfo } from '../system/cluster-info.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { dependenciesOf, survives } from '../system/dependencies.ts';
import { existingNodesOf } from '../system/image.ts';
import type { WriteDelay } from '../system/machine-hooks.ts';
import type { FlippedBit } from '../system/observer.ts';
import type { Route } from '../system/tested-node.ts';
import type { Breakpoints } from './breakpoints.ts';
import type { Groups } from './groups.ts';
import type { Inspector } from './inspector.ts';
import type { LastOutput } from './last-lines.ts';
import type { Maintenance } from './maintenance.ts';
import type { NodeReadiness } from './readiness.ts';
import type { ClusterView } from './view.ts';

/** One direction of a connection: packets sent by `from` to `to`. */
export interface Link {
  readonly from: string;
  readonly to: string;
  /** If set, only the TCP and UDP packets that have this source or destination port. */
  readonly port?: number | undefined;
}

/**
 * The number of packets dropped on a cut link. In Docker, the count comes from the sender's or
 * receiver's kernel. In a simulation, each message counts as one packet.
 */
export interface LinkDropCount extends Link {
  readonly packets: number;
}

/**
 * How clients reach the nodes.
 *
 * - `container`: directly, at the container addresses.
 * - `loopback`: through ports on 127.0.0.1 that are forwarded to the containers.
 * - `auto`: `container` if this machine can reach the container addresses, otherwise `loopback`.
 */
export const clientAddressKinds = ['auto', 'container', 'loopback'] as const;
export type ClientAddressKind = (typeof clientAddressKinds)[number];

/**
 * The nodes that clients talk to. This excludes nodes that only run a service that the system
 * depends on, such as its database.
 */
export function servingNodes({ nodes, system }: Pick<Cluster, 'nodes' | 'system'>): readonly string[] {
  const dependencies = dependenciesOf(system);
  return nodes.filter((node) => !dependencies.has(node));
}

/**
 * The nodes that a nemesis may target. Nodes that serve clients are always included. A node that
 * runs a supporting service, such as a database, is included only if its `survives` list names this
 * nemesis.
 */
export function targetNodes({ nodes, system }: Cluster, nemesis: string): readonly string[] {
  const dependencies = dependenciesOf(system);
  return nodes.filter((node) => {
    const dependency = dependencies.get(node);
    return dependency === undefined || survives(dependency, nemesis);
  });
}

/**
 * The grace period in milliseconds between asking a node to exit and killing it. Matches
 * Kubernetes' default.
 */
export const terminationGraceMs = 30_000;

/**
 * `freezer` pauses a node with the kernel's cgroup freezer, like `docker pause`. `signal` sends
 * SIGSTOP, or stops it with ptrace in a Kubernetes pod.
 */
export type PauseMethod = 'freezer' | 'signal';

export interface NodeObservation {
  readonly state: 'running' | 'paused' | 'dead';
  /**
   * The state as reported by the kernel or the Docker engine, such as `S (sleeping)`,
   * `T (stopped)`, `frozen` or `exited with 137`.
   */
  readonly detail: string;
  /** Present if the node is dead, and its process has exited with a code. */
  readonly exitCode?: number | undefined;
  /**
   * The node's process ID inside its container. Changes on every restart, and is null while the
   * node is dead.
   */
  readonly pid: number | null;
  /** The number of times that the node's process has been started. */
  readonly startCount: number;
  /**
   * The result of connecting to the client port. The kernel still accepts connections for a paused
   * node.
   */
  readonly connection: 'accepted' | 'refused' | 'timeout';
}

/** Statistics for test messages sent over a link and echoed back by the receiver. */
export interface EchoStats {
  readonly sent: number;
  /**
   * The number of messages echoed in time (`received`) and the number echoed more than once
   * (`duplicated`).
   */
  readonly received: number;
  readonly duplicated: number;
  /** The number of messages whose echo arrived after that of a later message. */
  readonly reordered: number;
  /** Median round-trip time of the echoed messages in milliseconds. Null if none came back. */
  readonly medianMs: number | null;
}

/** Cuts links and verifies that the cuts took effect. */
export interface PartitionFaults {
  /**
   * Drops all packets on these links until `heal` is called for the same fault. A link stays cut
   * until all faults that cut it are healed.
   */
  cut(fault: string, links: readonly Link[]): Promise<void>;
  heal(fault: string): Promise<void>;
  /**
   * Whether a link exists between these nodes. Two docker-compose containers do not necessarily
   * share a network.
   */
  hasLink(link: Link): boolean;
  /** Packets dropped on each link that is currently cut, counted since it was cut. */
  dropped(): Promise<readonly LinkDropCount[]>;
  /**
   * Sends test packets over every link in both directions. Resolves to the links that delivered
   * them. Absent in simulations, where a cut cannot leak.
   */
  probe?(): Promise<readonly Link[]>;
}

/** Makes links slow or unreliable without cutting them. */
export interface NetworkFaults {
  /**
   * Applies the condition to the links until `restore` is called for the same fault. Conditions
   * from overlapping faults are cumulative.
   */
  degrade(fault: string, links: readonly Link[], condition: LinkCondition): Promise<void>;
  restore(fault: string): Promise<void>;
  /** Returns the link's message counts so far, broken down by outcome. */
  traffic(link: Link): Promise<LinkTraffic>;
  /**
   * Sends `count` test messages of `messageBytes` bytes each (at least 8) over a link, and measures
   * the echoes on the reverse link. Absent in simulations, whose `traffic` is exact.
   */
  echo?(link: Link, count: number, messageBytes: number): Promise<EchoStats>;
}

/**
 * What the clients of a node lose. With `requests`, nothing passes in either direction until the
 * fault is healed. With `responses`, requests arrive, and a connection reset replaces each
 * response.
 */
export const clientLosses = ['requests', 'responses'] as const;
export type ClientLoss = (typeof clientLosses)[number];

/**
 * Cuts the workload's clients off from nodes. The harness's other requests, such as those for
 * `status`, are neither affected nor counted.
 */
export interface ClientFaults {
  disconnect(fault: string, nodes: readonly string[], loss: ClientLoss): Promise<void>;
  /** Resolves to the number of transmissions that the fault has stopped. */
  heal(fault: string): Promise<number>;
}

/** Cuts power to nodes. */
export interface PowerFaults {
  /**
   * Kills the node, dropping or tearing its unsynced writes. Until `restart`, its address is
   * unresponsive: existing connections hang and new ones time out. After the restart, packets on
   * old connections are answered with a reset. Does nothing if the power is already off.
   *
   * Only the node's data files lose writes, unless `files` is `all`, which adds the files that
   * came with its container image. Resolves to the paths of the image's files that kept their
   * unsynced writes for this reason.
   *
   * `extent` says whether all unsynced writes are lost, or a random subset. It defaults to
   * `random` in simulations. In Docker, it is always `all`.
   */
  cut(node: string, files?: PowerCutFiles, extent?: UnsyncedLoss): Promise<readonly string[]>;
  /**
   * Cuts the power just before the node's nth write, sync, rename or file removal from now, where n
   * is `call` (one-based). Resolves to a description of that call, such as
   * `fdatasync of /data/log`. If the node makes fewer calls within `timeoutMs`, cuts the power at
   * that deadline and resolves to null. The nodes in `others` lose their power at the same moment.
   */
  cutBeforeCall(
    node: string,
    call: number,
    timeoutMs: number,
    others?: readonly string[],
    files?: PowerCutFiles,
  ): Promise<string | null>;
  /**
   * Like `cutBeforeCall`, but just before the node syncs a write of several sectors, which the cut
   * can tear. Only in simulations.
   */
  cutBeforeTearableSync?(node: string, timeoutMs: number, others: readonly string[]): Promise<string | null>;
  /**
   * Resolves to what the node's cuts have discarded since the last call. In Docker that is only
   * writes and truncations, because a cut there undoes no change of a name.
   */
  takeDiscarded(node: string): Promise<readonly DiscardedChange[]>;
  /**
   * Lists the writes that the node has lost in all cuts, with times of the cluster's clock. A
   * simulation records them only if tracing is turned on.
   */
  lostWrites(node: string): Promise<readonly LostWrite[]>;
}

/** Injects disk faults. An exit caused by a disk error does not count as a crash. */
export interface DiskFaults {
  /**
   * Injects a fault, such as slow or failing calls, into the node's disk until `heal` is called
   * with the same `fault` name.
   */
  impair(fault: string, node: string, diskFault: DiskFault): Promise<void>;
  /**
   * Flips one bit in a dead node's log, until `heal` flips it back. `relativeOffset` is from 0
   * (start of the log) to 1 (end). Resolves to null if the node has no log.
   */
  flipBit(fault: string, node: string, relativeOffset: number, bit: number): Promise<FlippedBit | null>;
  /**
   * Repairs the disk. A node that has already exited on a disk error stays dead until `restart`. A
   * node may also exit only after the repair, in a delayed reaction to an earlier disk error. Such
   * a node is restarted automatically.
   */
  heal(fault: string): Promise<void>;
  /**
   * Copies a node's whole disk at one instant. Returns a function that puts the copy back while the
   * node is dead. Only a simulation has this.
   */
  readonly copy?: (node: string) => () => void;
  /** Returns the disk's operation counts, failures and durations so far. */
  counters(node: string): Promise<DiskCounters>;
}

/** Moves nodes to other addresses. */
export interface AddressFaults {
  /**
   * Kills a node with SIGKILL and restarts it at a different address, possibly one previously used
   * by another node. Every node learns the current addresses at startup. Resolves once the process
   * is running, without waiting for it to respond.
   */
  move(node: string): Promise<void>;
}

/** Deletes Kubernetes pods. */
export interface PodFaults {
  /**
   * Deletes a node's pod like `kubectl delete pod`, and resolves once it is gone. `restart` waits
   * for the pod that replaces it.
   */
  delete(node: string): Promise<void>;
  /**
   * Describes the node's pod as the API server has it, such as
   * `pod 1f0c9a2e at 10.1.0.7 on worker-2`.
   */
  describe(node: string): string;
}

/** Skews node clocks. */
export interface ClockFaults {
  /**
   * Makes the node's clocks run at `rate` times their normal speed, and shifts its wall clock by
   * `jumpMs`. The monotonic clock never jumps.
   */
  set(node: string, change: ClockChange): Promise<void>;
  /**
   * Returns the node's view of the time: the monotonic clock in nanoseconds and the wall clock in
   * milliseconds since the Unix epoch. Null if the node is not running. In a simulation, these are
   * the clocks of the node's machine.
   */
  read(node: string): Promise<{ readonly nowNs: number; readonly wallMs: number } | null>;
}

/** The numbers of SQL writes that were delayed before they ran, and before they committed. */
export type LateWriteCounts = Readonly<Record<WriteDelay['before'], number>>;

/** Delays the SQL writes of databases. */
export interface DatabaseFaults {
  /**
   * Makes writes on these nodes wait until `heal` is called for the same fault. The delays take up
   * less than half of an operation's timeout.
   */
  delayWrites(fault: string, nodes: readonly string[]): void;
  heal(fault: string): LateWriteCounts;
}

/**
 * Makes a stub, which is a fake of an outside service such as api.stripe.com, respond with errors.
 * Requests that the harness's clients or the system's `finalChecks` send to the stub are exempt.
 */
export interface StubFaults {
  inject(fault: string, stub: string, error: HttpError): Promise<void>;
  heal(fault: string, stub: string): Promise<HttpErrorCounts>;
}

/** Measures how busy the machine is. */
export interface MachineMeter {
  /** Returns the worst timer, CPU and disk delays measured since the last call. Never rejects. */
  measure(): Promise<MachineLoadValue>;
}

export interface NodeCrash extends LastOutput {
  readonly node: string;
  readonly cause: ExitCause;
  /** The process's exit code, or null if it was killed by a signal. */
  readonly exitCode: number | null;
  /**
   * The number of consecutive restarts in the current crash loop, including the restart after this
   * crash. Absent if the node is not restarted.
   */
  readonly restart?: number;
}

export interface ClusterOptions {
  readonly runId: string;
  /** The names of the nodes that serve clients. */
  readonly nodes: readonly string[];
  /** The seed for all of the nodes' random choices, such as election timeouts. */
  readonly seed: number;
}

/** A node left running after its run has ended. */
export interface DetachedNode {
  readonly node: string;
  /**
   * The node's container, and the container of its fault-injection agent. The agent's container
   * always has a shell.
   */
  readonly container: string;
  readonly agent: string;
  /**
   * The node's client address on the cluster network, such as `10.222.0.2:2379`. Not reachable from
   * the host under Docker Desktop.
   */
  readonly address: string;
}

/**
 * Details of the cluster that are stored in the run's `test.json`: versions, image digests and
 * addresses.
 */
export type ClusterMetadata = Readonly<Record<string, unknown>>;

/**
 * A cluster of nodes and the faults that can be injected into it. Workloads, nemeses and the
 * controller use only this interface, which both the Docker backend and the simulator implement.
 * Failed operations reject with a ChaosError.
 */
export interface Cluster {
  /** `docker` means any cluster of containers, including one on Kubernetes. */
  readonly backend: 'docker' | 'sim';
  readonly system: SystemDefinition;
  /** The nodes' current addresses. Available once the cluster has started. */
  readonly plan: ClusterInfo;
  /**
   * The names of all nodes. Nodes that serve clients come first, followed by nodes that run
   * supporting services, such as a database.
   */
  readonly nodes: readonly string[];
  /** The nodes, grouped by the machine that they run on. Available once the cluster has started. */
  readonly hosts: readonly (readonly string[])[];
  readonly clock: Clock;
  /**
   * The factor for the harness's timeouts and retry delays. It is below 1 only in simulations of a
   * system that states a short election timeout.
   */
  readonly timeScale: number;

  /**
   * Waits for a promise returned by code that uses the cluster.
   * Simulated time advances only during this call. Calls must not overlap.
   */
  drive<T>(work: Promise<T>): Promise<T>;

  /** Creates the nodes and waits until each one responds to clients. */
  start(): Promise<ClusterMetadata>;
  /** The node's current client-facing address. */
  clientAddress(node: string, route?: Route): Address;
  /**
   * Resolves to the address at which clients can reach any given port on the node, not just its
   * client port.
   */
  reachableAddress(node: string, port: number, route?: Route): Promise<Address>;
  /**
   * Sends one client request to a node. Uses a callback instead of a promise because this is a hot
   * path.
   */
  call(node: string, request: ApiRequest, timeoutMs: number, done: Callback<ApiResponse>, route?: Route): void;

  readonly partitions: PartitionFaults;
  readonly stubs: StubFaults;
  /** Heals all faults, resumes paused nodes and restarts dead ones. */
  healAll(): Promise<void>;

  /**
   * The supported ways to pause a node. `pause` falls back to the first if the requested method is
   * unsupported.
   */
  readonly pauseMethods: readonly [PauseMethod, ...PauseMethod[]];
  /**
   * Suspends a node's process, which keeps its memory and connections. Does nothing if the node is
   * dead.
   */
  pause(node: string, method: PauseMethod): Promise<void>;
  /** Resumes a paused node. Does nothing if the node is not paused. */
  resume(node: string): Promise<void>;
  /**
   * Kills a node's process with SIGKILL, leaving its files intact. Does nothing if the node is
   * dead. Kubernetes restarts it without waiting for `restart`.
   */
  kill(node: string): Promise<void>;
  /**
   * Asks a node's process to shut down gracefully, like `docker stop`, and kills it if it has not
   * exited within `terminationGraceMs`. Does nothing if the node is dead.
   */
  terminate(node: string): Promise<void>;
  /**
   * Restarts a dead node. Resolves once the process is running, without waiting for it to respond.
   * Does nothing if the node is alive.
   */
  restart(node: string): Promise<void>;
  /**
   * Kills a node and restarts it from the system's `upgradeTo` image, or from its `old` image
   * again, keeping its data. Resolves to the image name once the process is running, without
   * waiting for it to respond.
   */
  upgrade(node: string, version?: 'old' | 'new'): Promise<string>;
  /**
   * Inspects a node from the outside: its process state according to the kernel, and whether its
   * client port accepts connections. A simulation answers from its state, in no virtual time.
   */
  observe(node: string): Promise<NodeObservation>;
  /**
   * Returns the last lines that a node's latest process printed, or an empty string if there are
   * none. Also works for dead nodes. If a process in a container has printed a line that matches
   * `pattern`, returns the last such line instead, because a database often prints many more lines
   * after the error of interest.
   */
  lastOutput(node: string, pattern?: RegExp): Promise<string>;
  /**
   * Fault injectors for links, clients, power, disks, clocks, addresses, pods and databases. Each
   * is null if the backend does not support it.
   */
  readonly network: NetworkFaults | null;
  readonly clients: ClientFaults | null;
  readonly power: PowerFaults | null;
  readonly disks: DiskFaults | null;
  readonly clocks: ClockFaults | null;
  readonly addresses: AddressFaults | null;
  readonly pods: PodFaults | null;
  readonly databases: DatabaseFaults | null;
  /**
   * Wipes a node's disk or changes its files, and keeps it down meanwhile. Null for Compose
   * services and Kubernetes pods.
   */
  readonly maintenance: Maintenance | null;
  /**
   * Suspends a node when it makes a chosen system call or prints a chosen text. Null if system
   * calls are not intercepted.
   */
  readonly breakpoints: Breakpoints | null;
  /** Measures machine load. Null in simulations, where load does not affect timing. */
  readonly machine: MachineMeter | null;
  readonly groups: Groups;
  /** Asks the nodes for their status, and finds the leader, in the group that is in focus. */
  readonly view: ClusterView;
  /** Looks inside the nodes. Null outside simulations. */
  readonly inspector: Inspector | null;

  /** Calls the listener once for each node exit that is not explained by a fault. */
  onCrash(listener: (crash: NodeCrash) => void): void;
  /** Restarts a node that exits by itself while `mayRestart` holds, as a supervisor would. */
  supervise(mayRestart: (node: string) => boolean): void;

  /**
   * Returns the connections that the nodes opened recently, including those to machines outside the
   * cluster.
   */
  connections(): Promise<readonly NodeConnection[]>;
  /**
   * Describes the faults that the run has skipped so far because this cluster does not support
   * them.
   */
  readonly skippedFaults: readonly string[];
  /**
   * Warns of the host names that programs could not resolve. Absent in simulations, which report
   * such host names in `skippedFaults` instead.
   */
  unknownHostWarnings?(): Promise<readonly string[]>;

  /**
   * Set if the platform restarts dead nodes on its own schedule, as the kubelet does. `restart`
   * then waits for that.
   */
  readonly restartsNodes?: true;
  /**
   * Returns the nodes whose machine is unreachable for clients, whether or not the node's program
   * is running. Absent if the nodes run on the local machine.
   */
  unreachableNodes?(): Promise<readonly string[]>;

  /**
   * Reads a part of a running node's trace, from byte `start`. Resolves to null if that is not
   * possible now. Absent in a simulation.
   */
  readTrace?(node: string, start: number, maxBytes: number): Promise<Buffer | null>;

  /** Runs the system's `ready.node` after each start of a node. */
  readonly readiness: NodeReadiness;

  /** A number that rises whenever a node's process starts, for whatever reason. */
  startCount(node: string): number;

  /**
   * Writes the output and trace of each node to `directory/<node>/`. Also works for dead nodes.
   *
   * `stdout.log` has exactly what the node printed, without added timestamps, because the system's
   * `failurePatterns` are matched against it. Line n of `stdout.origins.jsonl` describes line n of
   * `stdout.log`, as in `{"time":1200000,"source":"src/db.ts:12"}`: nanoseconds since `originNs`
   * on the cluster's clock, and the line of the user's code that printed it, if that is known. The
   * same goes for `stderr.log`.
   */
  collect(directory: string, originNs?: number): Promise<void>;
  /** Copies the files that the system's `keepFiles` selects to `directory/<node>/data/`. */
  collectData(directory: string): Promise<void>;
  /**
   * An alternative to `stop` that ends the run but leaves the nodes running. Resolves to each
   * node's connection details. Null if the backend does not support it.
   */
  readonly detach: (() => Promise<readonly DetachedNode[]>) | null;
  /**
   * Removes everything the cluster created. Safe to call at any time and more than once, even after
   * a failed start.
   */
  stop(): Promise<void>;
}

/** Smaller traces are stored as they are, so that an editor can open them. */
export const minCompressedTraceBytes = 8 * 1024 * 1024;

/**
 * The prefix of the keys that a run uses. Nodes that existed before the run, such as those of a
 * Compose project, may still hold the keys of earlier runs.
 */
export function keyPrefixOf(cluster: Cluster): string {
  const hasOldData = cluster.backend === 'docker' && existingNodesOf(cluster.system) !== null;
  return hasOldData ? `${cluster.plan.id.slice(0, 8)}-` : '';
}
