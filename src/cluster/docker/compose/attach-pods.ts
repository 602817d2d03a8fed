import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type Docker from 'dockerode';
import { assert } from '../../../base/assert.ts';
import { ChaosError } from '../../../base/errors.ts';
import type { PlannedNode } from '../../../system/definition.ts';
import { tryConnection } from '../agent/connection.ts';
import { diskReportOf } from '../agent/disk.ts';
import { serialQueue } from '../agent/in-order.ts';
import type { AgentCalls, AgentOperation, LinkFaultsAt, NodeSignal, Sighting } from '../agent/protocol.ts';
import type { AgentLink } from '../agent-link.ts';
import { type Engine, engineStatus, type Labels } from '../engine.ts';
import { noEchoes } from '../faults/link-faults.ts';
import { type Pod, startGuestAgent } from '../make-pods.ts';
import { connectionWaitMs, NodeProcess } from '../node-process.ts';
import { type NodeExit, type NodeLife, type NodeWatch, watchNodes } from '../node-watch.ts';
import { addressesOf, clientNetworks, hasKeeper, type ServiceContainer } from './compose-project.ts';

export interface AttachRequest {
  readonly services: readonly ServiceContainer[];
  readonly runId: string;
  /** The port at which clients or other nodes reach a node. */
  readonly portOf: (node: string) => number;
  readonly labels: Labels;
  readonly agentImage: string;
  /** Whether the agents of containers that have a keeper may hurt their disks. */
  readonly hurtsDisks: boolean;
  /** Receives the subscription to the containers' start and exit events as soon as it is created. The caller must close the subscription. */
  readonly watching: (watch: NodeWatch) => void;
  readonly ended: (exit: NodeExit) => Promise<void>;
  readonly started: (node: string) => void;
  /** Called after a container restarts. Its new agent has no faults applied yet, and its address may have changed. */
  readonly startedAgain: (node: string) => Promise<void>;
  readonly faultsAt: (node: string) => LinkFaultsAt;
  readonly linked: (node: string, link: GuestAgent) => void;
  readonly made: (pod: Pod) => void;
}

/**
 * Starts an agent in each existing container's namespaces, where it can cut links and observe the node. An agent exits with its container, so a new
 * one is started after every restart.
 *
 * Resolves to the nodes, whose `host` property always returns the current address. If one agent fails to start, waits for the others to finish
 * starting before it rejects.
 */
export async function attachPods(engine: Engine, request: AttachRequest): Promise<readonly PlannedNode[]> {
  const { docker } = engine;
  const { services } = request;
  const networks = await clientNetworks(docker, services);
  const guests = new Map<string, GuestAgent>();
  const watch = await watchNodes([docker], {
    nodes: services.map(({ name }) => name),
    filters: { container: services.map(({ id }) => id) },
    nodeOf: ({ ID }) => services.find(({ id }) => id === ID)?.name,
    ended: (exit) => {
      guests.get(exit.node)?.ended();
      return request.ended(exit);
    },
    started: (node) => {
      request.started(node);
      // Ignore errors here, because the next request to the agent will report them.
      guests
        .get(node)
        ?.attach()
        .catch(() => undefined);
    },
  });
  request.watching(watch);
  const attached = services.map(async (service): Promise<PlannedNode> => {
    const { name, id } = service;
    const life = watch.life(name);
    life.begun();
    const guest = new GuestAgent(docker, request, service, networks.get(name) ?? '', life);
    guests.set(name, guest);
    request.linked(name, guest);
    await guest.attach();
    request.made({
      node: name,
      get address() {
        return guest.address;
      },
      networks: Object.keys(guest.addresses),
      get addresses() {
        return guest.addresses;
      },
      engine,
      link: guest,
      state: await guest.request('state', {}),
      upgrade: () =>
        Promise.reject(
          new ChaosError(
            'not-possible',
            `${name} runs in a container that the harness did not create, so it cannot be upgraded`,
          ),
        ),
      life,
      process: new NodeProcess({ node: name, control: guest, container: docker.getContainer(id), life }),
    });
    return {
      name,
      get host() {
        return guest.address;
      },
    };
  });
  const settled = await Promise.allSettled(attached);
  return settled.map((result) => {
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  });
}

/** A placeholder address for a stopped container, which has none. No packets are sent from it or delivered to it. */
const noAddress = '255.255.255.255';

/** Default replies to agent requests. They are used while the node's container is stopped and therefore has no agent. */
const answersWithoutAgent: { readonly [Op in AgentOperation]?: AgentCalls[Op]['answer'] } = {
  links: null,
  traffic: {},
  echo: noEchoes,
  dropped: { inbound: {}, outbound: {} },
  probe: null,
  heard: [],
  outbound: [],
  listening: [],
  time: null,
  // Only containers without the launcher need these. Nothing is known about their disks.
  ...{ disk: null, stopDisk: null, flipBit: null, power: null, diskReport: diskReportOf('') },
  uncorrectedWait: null,
};

/** The operations that concern the disk. A container's last agent answers them even after it has stopped, if a keeper holds its PID namespace. */
const diskOperations: readonly AgentOperation[] = ['disk', 'stopDisk', 'diskReport', 'flipBit', 'flipBack', 'power'];

/** The maximum number of attempts to reach or replace an agent that fails to start or respond. */
const mostTries = 5;
const pauseMs = 100;

/** The HTTP status that the engine returns when asked to kill a stopped container. */
const statusOfNotRunning = 409;

/** The agent for a container that the harness did not create. Each time the container restarts, a new agent replaces the old one. */
export class GuestAgent implements AgentLink {
  readonly needsFreezer = true;
  readonly #docker: Docker;
  readonly #request: AttachRequest;
  readonly #service: ServiceContainer;
  readonly #network: string;
  readonly #life: NodeLife;
  #agent: Promise<AgentLink> = Promise.reject(new ChaosError('agent-lost', 'no agent has been started yet'));
  #agentsMade = 0;
  /** The container's start count when its current agent started. */
  #startsAtAgent = 0;
  readonly #inOrder = serialQueue();
  #isClosed = false;
  /** The node's address on each network. Empty while the container is stopped, because its addresses may be reassigned to another container. */
  addresses: Readonly<Record<string, string>> = {};
  #lastAddress = noAddress;

  constructor(docker: Docker, request: AttachRequest, service: ServiceContainer, network: string, life: NodeLife) {
    this.#docker = docker;
    this.#request = request;
    this.#service = service;
    this.#network = network;
    this.#life = life;
    this.#agent.catch(() => undefined);
  }

  /** The address at which clients reach the node. */
  get address(): string {
    return this.addresses[this.#network] ?? noAddress;
  }

  /**
   * Starts an agent for the running container, unless it already has one that responds. Called when the engine reports that the container has
   * started, and when a request to the agent fails. A restart often triggers both, so calls run one at a time. Two agents would compete for the same
   * port.
   */
  attach(): Promise<void> {
    return this.#inOrder(async () => {
      if (this.#isClosed) return;
      this.addresses = await addressesOf(this.#docker, this.#service, this.#network);
      this.#lastAddress = this.address;
      if (!(await this.#hasAgent())) {
        // The old agent may still be running, just too busy to respond. Stop it first to free its port.
        await this.#agent.then((agent) => agent.close()).catch(() => undefined);
        if (this.#isClosed) return;
        this.#agent = this.#startAgent();
      } else if (hasKeeper(this.#service) && this.#life.starts > this.#startsAtAgent) {
        this.#agent = this.#successorOf(await this.#agent);
      }
      // The node's address may have changed, so have the current faults sent to all agents again. Do not await this, so that the other agents are
      // updated while the new one starts.
      this.#request.startedAgain(this.#service.name).catch(() => undefined);
      const agent = await this.#agent;
      if (this.#isClosed) await agent.close();
    });
  }

  #hasAgent(): Promise<boolean> {
    return this.#agent
      .then((agent) => agent.request('state', {}))
      .then(
        () => true,
        () => false,
      );
  }

  /**
   * Replaces an agent that has survived its container, and is still in the old network namespace. It stays until the new one has reached the keeper,
   * which undoes all disk faults when it has no agent. If the container has stopped again by then, it stays on.
   */
  async #successorOf(former: AgentLink): Promise<AgentLink> {
    const { starts } = this.#life;
    let next: AgentLink | null = null;
    try {
      next = await this.#startAgent();
      await next.request('state', {});
      await former.close();
      return next;
    } catch (thrown) {
      await next?.close();
      if (!(await this.#isRunning()) || !this.#life.alive || this.#life.starts > starts) return former;
      await former.close();
      throw thrown;
    }
  }

  #startAgent(): Promise<AgentLink> {
    const { runId, labels, agentImage: image, hurtsDisks } = this.#request;
    const usesKeeper = hurtsDisks && hasKeeper(this.#service);
    this.#startsAtAgent = this.#life.starts;
    const { name: node, id } = this.#service;
    const containerName = `raft-chaos-${runId}-${node}-agent-${++this.#agentsMade}`;
    return startGuestAgent(this.#docker, { node, guestOf: id, usesKeeper, containerName, image, labels });
  }

  /** Called when the container, and therefore its agent, has stopped. */
  ended(): void {
    this.addresses = {};
  }

  async request<Op extends AgentOperation>(
    op: Op,
    params: AgentCalls[Op]['params'],
  ): Promise<AgentCalls[Op]['answer']> {
    try {
      const hasSurvived = hasKeeper(this.#service) && (!this.#life.alive || this.#life.starts > this.#startsAtAgent);
      if (hasSurvived && !diskOperations.includes(op))
        throw new ChaosError('agent-lost', `the agent of ${this.#service.name} is that of a process that has ended`);
      return await (await this.#agent).request(op, params);
    } catch (thrown) {
      return this.#afterAttaching(thrown, answersWithoutAgent[op] as AgentCalls[Op]['answer'] | undefined, (agent) =>
        // When retrying a `links` request, send the current link faults rather than the original ones, which may be out of date by now.
        agent.request(op, op === 'links' ? (this.#request.faultsAt(this.#service.name) as typeof params) : params),
      );
    }
  }

  /**
   * Retries a failed request, replacing the agent if it has died. If the node's container has stopped, resolves to the fallback reply `otherwise`, or
   * rejects if there is none. Makes several attempts, because the engine may report a container as running for a while after it has exited.
   */
  async #afterAttaching<T>(
    first: unknown,
    otherwise: T | undefined,
    ask: (agent: AgentLink) => Promise<T>,
  ): Promise<T> {
    let failure = first;
    for (let tried = 1; tried <= mostTries; tried++) {
      if (this.#isClosed) break;
      if (!(await this.#isRunning())) {
        if (otherwise === undefined) break;
        return otherwise;
      }
      try {
        await this.attach();
        return await ask(await this.#agent);
      } catch (again) {
        failure = again;
        await sleep(pauseMs);
      }
    }
    throw failure;
  }

  /** Sends SIGKILL through the engine rather than the agent, because a container's PID 1 ignores signals sent from inside the container. */
  async signal(signal: NodeSignal): Promise<number> {
    assert(signal === 'SIGKILL', 'other signals would end the restart policy of the container');
    const { starts } = this.#life;
    try {
      await this.#docker.getContainer(this.#service.id).kill({ signal });
      return 1;
    } catch (thrown) {
      if (engineStatus(thrown) === statusOfNotRunning) return 0;
      // A busy engine may report an error even though it killed the container. So the kill counts as successful if the container has stopped or
      // restarted since the request.
      const hasEnded = !this.#life.alive || this.#life.starts > starts || !(await this.#isRunning());
      if (!hasEnded) throw thrown;
      return 1;
    }
  }

  power(state: AgentCalls['power']['params']['state']): Promise<unknown> {
    return this.request('power', { state });
  }

  async look(): Promise<Sighting> {
    const where = {
      address: this.#lastAddress,
      port: this.#request.portOf(this.#service.name),
      waitMs: connectionWaitMs,
    };
    if (this.#life.alive) {
      try {
        return await this.request('observe', where);
      } catch (thrown) {
        if (await this.#isRunning()) throw thrown;
      }
    }
    return { process: null, connection: await tryConnection(where.address, where.port, where.waitMs) };
  }

  async relay(): Promise<Duplex> {
    const relayed = async (): Promise<Duplex> => (await this.#agent).relay();
    return relayed().catch((thrown) => this.#afterAttaching(thrown, undefined, (agent) => agent.relay()));
  }

  /** Closes the connection to the agent. If a replacement agent is being started, waits for it and closes that connection too. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#agent.then((agent) => agent.close()).catch(() => undefined);
    await this.#inOrder(async () => undefined);
  }

  async #isRunning(): Promise<boolean> {
    return (await this.#docker.getContainer(this.#service.id).inspect()).State.Running;
  }
}
