// Adds an agent to each container that docker-compose has started, so that the two form a pod. A
// pod that the harness creates has an agent that owns the namespaces and outlives the node. Here
// the user's container owns them, so after each restart the container needs a new agent, and may
// have a new address. `ComposeAgent` makes these successive agents look like a single connection
// (`AgentLink`).
//
// In this file, a *service* is a Compose service, and *sidecar* does not mean the agent. It is an
// optional third container, which carries out disk faults and owns the node's PID namespace.
// Without a sidecar, the agent exits with the node. With one, the agent survives the node's exit,
// but is *stale*: it remains in the old network namespace.

import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type Docker from 'dockerode';
import { assert } from '../../../base/assert.ts';
import { ChaosError } from '../../../base/errors.ts';
import type { NodeDescriptor } from '../../../system/cluster-info.ts';
import { tryConnection } from '../../agent/connection.ts';
import { serialQueue, settleAll, succeeds } from '../../agent/promises.ts';
import type { AgentCalls, AgentOperation, NodeInspection, NodeLinkFaults, NodeSignal } from '../../agent/protocol.ts';
import { type AgentLink, fallbackResults } from '../../containers/agent-link.ts';
import type { Lifecycle, NodeExit } from '../../containers/lifecycle.ts';
import { noAddress } from '../../containers/pod.ts';
import { type DockerPod, startAttachedAgent } from '../create-pods.ts';
import { type Engine, engineStatus, type Labels } from '../engine.ts';
import { NodeProcess } from '../node-process.ts';
import { type NodeWatch, watchNodes } from '../node-watch.ts';
import { addressesOf, clientNetworks, hasSidecar, type ServiceContainer } from './compose-project.ts';

export interface AttachRequest {
  readonly services: readonly ServiceContainer[];
  readonly runId: string;
  /** The port at which clients or other nodes reach a node. */
  readonly portOf: (node: string) => number;
  readonly labels: Labels;
  readonly agentImage: string;
  /** Whether the agents of containers that have a sidecar may inject disk faults. */
  readonly diskFaultsEnabled: boolean;
  /**
   * Receives the subscription to the containers' start and exit events as soon as it is created.
   * The caller must close the subscription.
   */
  readonly onWatch: (watch: NodeWatch) => void;
  readonly onExit: (exit: NodeExit) => Promise<void>;
  readonly onStart: (node: string) => void;
  /**
   * Called after a container restarts. Its new agent has no faults applied yet, and its address may
   * have changed.
   */
  readonly onRestart: (node: string) => Promise<void>;
  readonly linkFaultsFor: (node: string) => NodeLinkFaults;
  readonly onAgentStarted: (node: string, link: ComposeAgent) => void;
  readonly onPodCreated: (pod: DockerPod) => void;
}

/**
 * Starts an agent in each existing container's namespaces, where it can cut links and observe the
 * node. A new agent is started after every restart of the container.
 *
 * Resolves to the nodes, whose `host` property always returns the current address. If one agent
 * fails to start, waits for the others to finish starting before it rejects.
 */
export async function attachPods(engine: Engine, request: AttachRequest): Promise<readonly NodeDescriptor[]> {
  const { docker } = engine;
  const { services } = request;
  const networks = await clientNetworks(docker, services);
  const agents = new Map<string, ComposeAgent>();

  // Watch first, so that no exit is missed while the agents start.
  const watch = await watchNodes(docker, {
    nodes: services.map(({ name }) => name),
    filters: { container: services.map(({ id }) => id) },
    nodeOf: ({ ID }) => services.find(({ id }) => id === ID)?.name,
    onExit: (exit) => {
      agents.get(exit.node)?.handleExit();
      return request.onExit(exit);
    },
    onStart: (node) => {
      request.onStart(node);
      // Ignore errors here, because the next request to the agent will report them.
      agents
        .get(node)
        ?.attach()
        .catch(() => undefined);
    },
  });
  request.onWatch(watch);

  const attached = services.map(async (service): Promise<NodeDescriptor> => {
    const { name } = service;
    const lifecycle = watch.lifecycle(name);
    lifecycle.markStarted();
    // The log may have the output of processes from before the run. For a container that has never
    // exited, the engine reports a time in the year 1.
    const { State } = await docker.getContainer(service.id).inspect();
    lifecycle.previousExitS = Math.max(lifecycle.previousExitS, Date.parse(State.FinishedAt) / 1000);

    const attachedService = { service, network: networks.get(name)!, lifecycle };
    const agent = new ComposeAgent(docker, request, attachedService);
    agents.set(name, agent);
    request.onAgentStarted(name, agent);
    await agent.attach();
    request.onPodCreated(await composePod(docker, attachedService, agent));
    return {
      name,
      get host() {
        return agent.address;
      },
    };
  });
  return settleAll(attached);
}

async function composePod(
  docker: Docker,
  { service, lifecycle }: AttachedService,
  agent: ComposeAgent,
): Promise<DockerPod> {
  const { name, id } = service;
  return {
    node: name,
    get address() {
      return agent.address;
    },
    networks: Object.keys(agent.addresses),
    get addresses() {
      return agent.addresses;
    },
    link: agent,
    state: await agent.request('state', {}),
    upgrade: async () => {
      throw new ChaosError('not-supported', `cannot upgrade ${name}: its container was not created by raft-chaos`);
    },
    lifecycle,
    process: new NodeProcess({ node: name, control: agent, container: docker.getContainer(id), lifecycle }),
  };
}

/** The requests that a stale agent can still serve, because they do not use the network. */
const diskOperations: readonly AgentOperation[] = [
  'disk',
  'stopDisk',
  'diskReport',
  'flipBit',
  'flipBack',
  'power',
  'takeDiscarded',
  'lostWrites',
  'watch',
  'takeEvents',
  'unwatch',
];

/** The maximum number of attempts to reach or replace an agent that fails to start or respond. */
const maxAttempts = 5;
const retryDelayMs = 100;

/** The HTTP status that the engine returns when asked to kill a stopped container. */
const notRunningStatus = 409;

interface AttachedService {
  readonly service: ServiceContainer;
  /** The network on which clients reach the container. */
  readonly network: string;
  readonly lifecycle: Lifecycle;
}

/**
 * The agent for a container that the harness did not create. Each time the container restarts, a
 * new agent replaces the old one.
 */
export class ComposeAgent implements AgentLink {
  /** Pauses must use the cgroup freezer, because the node's PID 1 ignores the agent's SIGSTOP. */
  readonly needsFreezer = true;
  readonly #docker: Docker;
  readonly #options: AttachRequest;
  readonly #service: ServiceContainer;
  readonly #network: string;
  readonly #lifecycle: Lifecycle;
  /** The current agent, which may still be starting. Rejected until the first `attach`. */
  #agent: Promise<AgentLink> = Promise.reject(new ChaosError('agent-lost', 'no agent has been started yet'));
  #agentCount = 0;
  /**
   * How many times the container had been started when its current agent attached. Used to detect
   * restarts.
   */
  #startCountAtAttach = 0;
  readonly #enqueue = serialQueue();
  #isClosed = false;
  /**
   * The node's address on each network. Empty while the container is stopped, because its addresses
   * may be reassigned to another container.
   */
  addresses: Readonly<Record<string, string>> = {};
  /** Like `address`, but kept while the container is stopped, so that `inspect` can try it. */
  #lastAddress = noAddress;

  constructor(docker: Docker, request: AttachRequest, { service, network, lifecycle }: AttachedService) {
    this.#docker = docker;
    this.#options = request;
    this.#service = service;
    this.#network = network;
    this.#lifecycle = lifecycle;
    // Keeps the initial rejection from being reported as unhandled.
    this.#agent.catch(() => undefined);
  }

  /** The address at which clients reach the node. */
  get address(): string {
    return this.addresses[this.#network] ?? noAddress;
  }

  /**
   * Starts an agent for the running container, unless it already has one that responds. Called when
   * the engine reports that the container has started, and when a request to the agent fails. A
   * restart often triggers both, so calls run one at a time. Two agents would compete for the same
   * port.
   */
  attach(): Promise<void> {
    return this.#enqueue(async () => {
      if (this.#isClosed) {
        return;
      }
      this.addresses = await addressesOf(this.#docker, this.#service, this.#network);
      this.#lastAddress = this.address;

      if (!(await this.#isAgentResponding())) {
        // The old agent may still be running, just too busy to respond. Stop it first to free its
        // port.
        await this.#closeAgent();
        if (this.#isClosed) {
          return;
        }
        this.#agent = this.#startAgent();
      } else if (hasSidecar(this.#service) && this.#lifecycle.startCount > this.#startCountAtAttach) {
        this.#agent = this.#replaceAgent(await this.#agent);
      }

      // The node's address may have changed, so have the current faults sent to all agents again.
      // Do not await this, so that the other agents are updated while the new one starts.
      this.#options.onRestart(this.#service.name).catch(() => undefined);
      const agent = await this.#agent;
      if (this.#isClosed) {
        await agent.close();
      }
    });
  }

  /** Ignores errors, because the agent may have exited or never started. */
  #closeAgent(): Promise<void> {
    return this.#agent.then((agent) => agent.close()).catch(() => undefined);
  }

  #isAgentResponding(): Promise<boolean> {
    return succeeds(this.#agent.then((agent) => agent.request('state', {})));
  }

  /**
   * Replaces an agent that has survived its container, and is still in the old network namespace.
   * The old agent runs until the new one has connected to the sidecar, because the sidecar undoes
   * all disk faults when it has no agent. If the container has stopped again by then, the old agent
   * is kept.
   */
  async #replaceAgent(previous: AgentLink): Promise<AgentLink> {
    const { startCount } = this.#lifecycle;
    let next: AgentLink | null = null;
    try {
      next = await this.#startAgent();
      await next.request('state', {});
      await previous.close();
      return next;
    } catch (thrown) {
      await next?.close();
      if (!(await this.#isRunning()) || this.#hasExitedSince(startCount)) {
        return previous;
      }
      await previous.close();
      throw thrown;
    }
  }

  #startAgent(): Promise<AgentLink> {
    const { runId, labels, agentImage: image, diskFaultsEnabled } = this.#options;
    const usesSidecar = diskFaultsEnabled && hasSidecar(this.#service);
    this.#startCountAtAttach = this.#lifecycle.startCount;
    const { name: node, id } = this.#service;
    this.#agentCount++;
    const containerName = `raft-chaos-${runId}-${node}-agent-${this.#agentCount}`;
    return startAttachedAgent(this.#docker, { node, attachedTo: id, usesSidecar, containerName, image, labels });
  }

  /** Called when the node's container has stopped. */
  handleExit(): void {
    this.addresses = {};
  }

  /** Sends a request to the current agent, or to a new one if that fails. */
  async request<Op extends AgentOperation>(
    op: Op,
    params: AgentCalls[Op]['params'],
  ): Promise<AgentCalls[Op]['result']> {
    try {
      const isStaleAgent = hasSidecar(this.#service) && this.#hasExitedSince(this.#startCountAtAttach);
      if (isStaleAgent && !diskOperations.includes(op)) {
        throw new ChaosError('agent-lost', `the agent of ${this.#service.name} is stale: its container has exited`);
      }
      const agent = await this.#agent;
      return await agent.request(op, params);
    } catch (thrown) {
      const resend = (agent: AgentLink) => {
        // The link faults of the original request may be out of date by now, so send the current
        // ones.
        const currentParams = op === 'links' ? this.#options.linkFaultsFor(this.#service.name) : params;
        return agent.request(op, currentParams as typeof params);
      };
      const fallback = fallbackResults[op] as AgentCalls[Op]['result'] | undefined;
      return this.#retryWithNewAgent(thrown, resend, fallback);
    }
  }

  /**
   * Retries a failed request, replacing the agent if it has died. If the node's container has
   * stopped, resolves to `fallback`, or rejects if there is none. Makes several attempts, because
   * the engine may report a container as running for a while after it has exited.
   */
  async #retryWithNewAgent<T>(firstError: unknown, send: (agent: AgentLink) => Promise<T>, fallback?: T): Promise<T> {
    let lastError = firstError;
    for (let attempt = 1; attempt <= maxAttempts && !this.#isClosed; attempt++) {
      if (!(await this.#isRunning())) {
        if (fallback === undefined) {
          break;
        }
        return fallback;
      }

      try {
        await this.attach();
        return await send(await this.#agent);
      } catch (error) {
        lastError = error;
        await sleep(retryDelayMs);
      }
    }
    throw lastError;
  }

  /**
   * Sends SIGKILL through the engine rather than the agent, because a container's PID 1 ignores
   * signals sent from inside the container. Resolves to the number of containers killed: 1, or 0
   * if it was not running.
   */
  async signal(signal: NodeSignal): Promise<number> {
    assert(signal === 'SIGKILL', 'the signal must be SIGKILL, because other signals disable the restart policy');
    const { startCount } = this.#lifecycle;
    try {
      await this.#docker.getContainer(this.#service.id).kill({ signal });
      return 1;
    } catch (thrown) {
      if (engineStatus(thrown) === notRunningStatus) {
        return 0;
      }
      // A busy engine may report an error even though it killed the container. So the kill counts
      // as successful if the container has stopped or restarted since the request.
      const hasExited = this.#hasExitedSince(startCount) || !(await this.#isRunning());
      if (!hasExited) {
        throw thrown;
      }
      return 1;
    }
  }

  power(params: AgentCalls['power']['params']): Promise<readonly string[]> {
    return this.request('power', params);
  }

  async inspect(waitMs: number): Promise<NodeInspection> {
    const target = { address: this.#lastAddress, port: this.#options.portOf(this.#service.name), waitMs };
    if (this.#lifecycle.alive) {
      try {
        return await this.request('observe', target);
      } catch (thrown) {
        if (await this.#isRunning()) {
          throw thrown;
        }
      }
    }
    return { process: null, connection: await tryConnection(target.address, target.port, target.waitMs) };
  }

  /** Opens a stream through which the agent's container forwards connections to the node. */
  async relay(): Promise<Duplex> {
    const openRelay = async (): Promise<Duplex> => (await this.#agent).relay();
    return openRelay().catch((thrown) => this.#retryWithNewAgent(thrown, (agent) => agent.relay()));
  }

  /**
   * Closes the connection to the agent. If a replacement agent is being started, waits for it and
   * closes that connection too.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#closeAgent();
    // An empty task waits for any `attach` before it in the queue.
    await this.#enqueue(async () => undefined);
  }

  /** Whether the container has exited since the time when its `startCount` was `nthStart`. */
  #hasExitedSince(nthStart: number): boolean {
    return !this.#lifecycle.alive || this.#lifecycle.startCount > nthStart;
  }

  async #isRunning(): Promise<boolean> {
    return (await this.#docker.getContainer(this.#service.id).inspect()).State.Running;
  }
}
