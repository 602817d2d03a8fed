// Kubernetes reports states, not events, and may skip some. The harness needs the starts and exits
// of a node, so they are derived here: a new container ID is a new process, and a new UID under the
// same name is a new pod. Each container that is seen gets at most one start and one exit.
//
// Each pod also gets two agents (ephemeral-agent.ts). The *network agent* injects link faults, and
// lives as long as the pod. The *process agent* sends signals, and dies with the node's container.

import { ChaosError, errorCode } from '../../base/errors.ts';
import type { AgentCalls, AgentOperation } from '../agent/protocol.ts';
import { type AgentLink, fallbackResults } from '../containers/agent-link.ts';
import { killedExitCode, Lifecycle, type NodeExit } from '../containers/lifecycle.ts';
import { dataDirectory } from '../containers/node-files.ts';
import { noAddress } from '../containers/pod.ts';
import { type AgentContext, type AgentRole, EphemeralAgent } from './ephemeral-agent.ts';
import { PodLogs } from './pod-logs.ts';
import {
  type Container,
  type ContainerStatus,
  isTerminating,
  type PodObject,
  type Termination,
  type VolumeMount,
} from './pod-object.ts';

export interface TrackerOptions extends AgentContext {
  readonly node: string;
  readonly name: string;
  readonly container: Container;
  /** Whether the harness has deployed the pod. */
  readonly isOwned: boolean;
  readonly onStart: () => void;
  readonly onExit: (exit: NodeExit) => Promise<void>;
  /** Called when the pod has another address, or a new network agent that has no faults yet. */
  readonly onNetworkChange: () => void;
}

interface RunningContainer {
  readonly containerId: string;
  readonly uid: string;
  readonly restartCount: number;
}

/** How long the kubelet may take to report an exit. */
export const podUpdateTimeoutMs = 30_000;
/** How often output is fetched, so that it is not lost to the kubelet's log rotation. */
const logIntervalMs = 20_000;
/** A time before any output. */
const longAgo = new Date(1000);
/** The placeholder for the UID while the pod does not exist. */
const noPodUid = '';
/**
 * The exit codes of a process that the kubelet has stopped: 0 if it handled SIGTERM, 143 if SIGTERM
 * killed it, and 137 if SIGKILL did.
 */
const stoppedExitCodes = [0, 143, killedExitCode];
/** The codes with which a request may fail because the agent or its target has just died. */
const agentDeathCodes = new Set<string | undefined>(['agent-lost', 'agent-timeout', 'no-ptrace', 'command-failed']);

/**
 * Tracks a node's pod, and any pod that replaces it under the same name. It reports the node's
 * starts and exits, keeps agents running in the pod, and routes requests to the agents.
 */
export class PodTracker implements AgentLink {
  readonly options: TrackerOptions;
  readonly lifecycle = new Lifecycle();
  readonly logs: PodLogs;
  readonly agents = new Map<AgentRole['kind'], EphemeralAgent>();
  address = noAddress;
  lastTermination: Termination | undefined;
  /** Whether a failed liveness or startup probe explains the last exit. */
  isProbeSuspected = false;
  /** The UID of the pod that the harness has deleted last. */
  deletedUid: string | null = null;
  /** The containers that have passed their startup probe. */
  readonly #startedIds = new Set<string | undefined>();
  /** The containers whose exits have been handled. */
  readonly #exitedIds = new Set<string>();
  readonly #logTimer: NodeJS.Timeout;
  #running: RunningContainer | null = null;
  #uid: string | undefined;
  #isClosed = false;

  constructor(options: TrackerOptions) {
    const { kubectl, watch, name, container, isOwned } = options;
    this.options = options;
    // A pod that the user deployed may be older than the run. Ignore its earlier output and exits.
    this.logs = new PodLogs(kubectl, name, container.name, isOwned ? longAgo : new Date());
    this.#logTimer = setInterval(() => this.logs.fetch().catch(() => undefined), logIntervalMs);
    const earlierContainerId = this.status?.lastState.terminated?.containerID;
    if (!isOwned && earlierContainerId !== undefined) {
      this.#exitedIds.add(earlierContainerId);
    }
    watch.listeners.push(() => this.#update());
    this.#update();
  }

  get object(): PodObject | undefined {
    return this.options.watch.pods.get(this.options.name);
  }

  get status(): ContainerStatus | undefined {
    return this.object?.status.containerStatuses?.find(({ name }) => name === this.options.container.name);
  }

  /** The volumes in the data directory that an ephemeral container can mount. */
  get dataMounts(): readonly VolumeMount[] {
    return (this.options.container.volumeMounts ?? []).filter(
      ({ mountPath, subPath, subPathExpr }) =>
        `${mountPath}/`.startsWith(`${dataDirectory}/`) && !subPath && !subPathExpr,
    );
  }

  /**
   * Sends a request to one of the pod's agents. If that agent is gone or still starting, returns an
   * empty result from `fallbackResults`, or rejects if the operation has none. It does not wait for
   * the agent, because one restarting pod would then hold up a network fault on all other pods.
   */
  async request<Op extends AgentOperation>(
    op: Op,
    params: AgentCalls[Op]['params'],
  ): Promise<AgentCalls[Op]['result']> {
    // Only the process agent sees the node's threads, so it measures the load if it is connected.
    const kind = op === 'load' && this.agents.get('process')?.link ? 'process' : 'network';
    const result = await this.#sendUnlessGone(this.agents.get(kind), op, params);
    if (result !== undefined) {
      return result;
    }
    if (op in fallbackResults) {
      return fallbackResults[op] as AgentCalls[Op]['result'];
    }
    throw this.#noAgentError();
  }

  /**
   * Waits for the agent to start, and sends it a request. Resolves to undefined if its container or
   * pod is gone, or goes away before the response.
   */
  async requestWhenStarted<Op extends AgentOperation>(
    kind: AgentRole['kind'],
    op: Op,
    params: AgentCalls[Op]['params'],
  ) {
    const agent = this.agents.get(kind);
    await agent?.started;
    return this.#sendUnlessGone(agent, op, params);
  }

  relay(): ReturnType<AgentLink['relay']> {
    return this.agents.get('network')?.link?.relay() ?? Promise.reject(this.#noAgentError());
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#logTimer);
    await Promise.all([this.#closeAgent('network'), this.#closeAgent('process')]);
  }

  async #sendUnlessGone<Op extends AgentOperation>(
    agent: EphemeralAgent | undefined,
    op: Op,
    params: AgentCalls[Op]['params'],
  ) {
    try {
      return await agent?.link?.request(op, params);
    } catch (error) {
      // If the agent may have died with its container or pod, wait for the kubelet to confirm that,
      // and then ignore the error. Load measurements cannot wait so long.
      const mayHaveDied = op !== 'load' && agentDeathCodes.has(errorCode(error));
      if (mayHaveDied && (await this.options.watch.until(() => agent?.isClosed === true, podUpdateTimeoutMs))) {
        return undefined;
      }
      throw error;
    }
  }

  #update(): void {
    if (this.#isClosed) {
      return;
    }
    const uid = this.object?.metadata.uid ?? noPodUid;
    this.#updateLifecycle(uid);
    this.#updateAgents(uid);
  }

  #updateLifecycle(uid: string): void {
    const { status } = this;
    // A process may have started and exited between two states.
    for (const termination of [status?.lastState.terminated, status?.state.terminated]) {
      const exitedId = termination?.containerID;
      if (exitedId !== undefined && !this.#exitedIds.has(exitedId)) {
        this.#setRunning(exitedId, uid);
        this.#handleExit(termination);
      }
    }

    const runningId = status?.state.running ? status.containerID : undefined;
    this.#setRunning(runningId, uid);
    if (status?.started) {
      this.#startedIds.add(status.containerID);
    }
  }

  #updateAgents(uid: string): void {
    const { object } = this;
    // A finished pod still shows its address, which another pod may have by now.
    const isActive = object?.status.phase === 'Pending' || object?.status.phase === 'Running';
    const address = isActive && object.status.podIP ? object.status.podIP : noAddress;
    const hasMoved = address !== this.address || uid !== this.#uid;
    this.address = address;
    this.#uid = uid;

    if (hasMoved || isTerminating(object)) {
      void this.#closeAgent('network');
    }
    if (hasMoved) {
      this.options.onNetworkChange();
    }
    if (object === undefined || isTerminating(object)) {
      void this.#closeAgent('process');
    } else {
      this.#startAgents(object);
    }
  }

  #startAgents(pod: PodObject): void {
    if (this.address !== noAddress && !this.agents.has('network')) {
      const agent = new EphemeralAgent(this.options, pod, { kind: 'network', mounts: this.dataMounts });
      this.agents.set('network', agent);
      agent.started.then(this.options.onNetworkChange, () => undefined);
    }
    if (this.lifecycle.alive && !this.agents.has('process')) {
      this.agents.set(
        'process',
        new EphemeralAgent(this.options, pod, { kind: 'process', target: this.options.container.name }),
      );
    }
  }

  async #closeAgent(kind: AgentRole['kind']): Promise<void> {
    const agent = this.agents.get(kind);
    this.agents.delete(kind);
    await agent?.close();
  }

  /**
   * Records which container is running now, if any. If a different container was running before, it
   * must have exited without a report, so its exit is handled first.
   */
  #setRunning(containerId: string | undefined, uid: string): void {
    if (this.#running?.containerId === containerId) {
      return;
    }
    this.#handleExit(undefined);
    if (containerId === undefined || this.#exitedIds.has(containerId)) {
      return;
    }
    this.#running = { containerId, uid, restartCount: this.status?.restartCount ?? 0 };
    this.lifecycle.markStarted();
    this.options.onStart();
  }

  /** `termination` is undefined if the process has vanished without a report. */
  #handleExit(termination: Termination | undefined): void {
    if (this.#running === null) {
      return;
    }

    const { lifecycle } = this;
    // Do not attribute an OOM kill to the harness. It has the same exit code as the harness's
    // SIGKILL, and may have come first.
    const kill = termination?.reason === 'OOMKilled' ? null : lifecycle.kill;
    const exitRequested = lifecycle.exitRequested || this.#running.uid === this.deletedUid;
    // Without a report, the exit code is known only if the harness has killed the process.
    const exitCode = termination?.exitCode ?? (kill === null ? null : killedExitCode);
    this.isProbeSuspected = this.#suspectsProbe(this.#running, termination);
    // The container is *lost* if the infrastructure ended it. Either it vanished and no probe
    // explains that, or its machine restarted (`Unknown`), or it could not start (`StartError`).
    const isLost =
      termination === undefined ? !this.isProbeSuspected : /Unknown|StartError/.test(termination.reason ?? '');

    this.#exitedIds.add(this.#running.containerId);
    this.#running = null;
    this.lastTermination = termination;
    lifecycle.alive = false;
    lifecycle.exitCode = exitCode;
    void this.#closeAgent('process');
    void this.logs.fetchAfterExit();

    // `signalled` means that something outside the harness may have terminated the process.
    const signalled = isLost || isTerminating(this.object);
    lifecycle.exitClassified = this.options.onExit({
      node: this.options.node,
      lifecycle,
      exitCode,
      exitRequested,
      kill,
      signalled,
    });
  }

  /**
   * Infers from the way a container ended whether a failed probe caused its exit. Kubernetes
   * reports failed probes only as Events, which are unreliable: the kubelet drops them if a pod has
   * many.
   */
  #suspectsProbe({ containerId, uid, restartCount }: RunningContainer, termination: Termination | undefined): boolean {
    const { livenessProbe, startupProbe } = this.options.container;
    const probe = this.#startedIds.has(containerId) ? livenessProbe : (startupProbe ?? livenessProbe);
    if (probe === undefined) {
      return false;
    }
    if (termination !== undefined) {
      return stoppedExitCodes.includes(termination.exitCode);
    }

    // The exit was never reported, which has two possible causes. (A crash is not one of them,
    // because the kubelet reports a crash before it restarts the container.)
    // - After a failed probe, the kubelet stops and restarts the container in one step, and may
    //   garbage-collect the old one meanwhile. The status then shows a new container.
    // - If someone else removed the container, the restart count rises before there is a new one.
    const isReplaced = (this.status?.containerID ?? containerId) !== containerId;
    return isReplaced && this.object?.metadata.uid === uid && this.status?.restartCount === restartCount + 1;
  }

  #noAgentError(): ChaosError {
    return new ChaosError('agent-lost', `the pod ${this.options.name} has no agent at the moment`);
  }
}
