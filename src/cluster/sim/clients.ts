import { present } from '../../base/assert.ts';
import { AbortedError, type Callback, type ChaosError, UsageError } from '../../base/errors.ts';
import type { Address, ApiRequest, ApiResponse, RequestClient } from '../../base/ports/network.ts';
import type { Random } from '../../base/random.ts';
import { isUserCode, parseStack } from '../../base/subprocess/call-stack.ts';
import type { HostPorts, MemoryWorld } from '../../simulator/world/world.ts';
import type { ClusterInfo } from '../../system/cluster-info.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import type { HookedMachine } from '../../system/machine-hooks.ts';
import type { Obstacles } from '../../system/obstacles.ts';
import type { SimulatedClients } from '../../system/simulated-clients.ts';
import { hasSimulatedClients } from '../../system/simulated-clients.ts';
import type { Route } from '../../system/tested-node.ts';
import { lastLines } from '../last-lines.ts';
import { createDisconnectPolicy } from './hangs.ts';
import { clientHost } from './sim-node.ts';

/**
 * The simulated host from which the harness sends status requests. It is separate from the clients'
 * host, so that these requests do not change the random latencies that clients get.
 */
export const observerHost = 'observer';

/** The parts of the cluster that the clients' simulated machine needs. */
interface ClientContext {
  readonly random: Random;
  /** Collects the features that a program uses but that cannot be simulated. */
  readonly obstacles: Obstacles;
  /** Returns the description of the cluster that the system's functions receive. */
  plan(): ClusterInfo;
  /** Ends the simulation with an error. */
  fail(error: ChaosError): void;
  /**
   * Called when a client's request times out. Returns whether the node is still required to respond
   * to it eventually (see hangs.ts).
   */
  onRequestTimeout(): boolean;
}

/**
 * The two simulated hosts that send requests to the nodes: one for the workload's clients, and one
 * for status requests. No faults are injected into the latter or its links.
 */
export class SimClients {
  readonly #world: MemoryWorld;
  #client: RequestClient | null = null;
  /** The client that sends status requests to the nodes. */
  #statusClient: RequestClient | null = null;
  /**
   * Returns a client on `observerHost`. `#statusClient` is none if the nodes serve HTTP, and the
   * simulated process that this takes is started only if needed.
   */
  #exemptClient: () => RequestClient | null = () => this.#statusClient;
  /**
   * Returns the clock of the simulated process whose code is running. It is null for the built-in
   * node, whose clients are part of the harness.
   */
  #callerClock: SimulatedClients['callerClock'] | null = null;
  /**
   * The requests that may hang. Their clients disconnect at the timeout, so that these requests are
   * not mistaken for those of other operations.
   */
  readonly #excused = new WeakSet<ApiRequest>();
  #log = '';

  constructor(world: MemoryWorld) {
    this.#world = world;
  }

  /** Starts both hosts. Resolves to a version of the system whose functions run in virtual time. */
  async start(definition: SystemDefinition, context: ClientContext): Promise<SystemDefinition> {
    const ports = this.#world.host(clientHost).start();
    this.#client = ports.requestClient;
    const observerPorts = this.#world.host(observerHost).start();
    this.#statusClient = observerPorts.requestClient;
    if (!hasSimulatedClients(definition)) {
      return definition;
    }

    const machine = this.#createMachine(clientHost, ports, context);
    const policy = createDisconnectPolicy(context.onRequestTimeout);
    const staysConnected = (request: ApiRequest) => !this.#excused.has(request) && policy();
    const clients = await definition.simulateClients(machine, this.#world.clock, staysConnected);
    const { system, http, callerClock } = clients;
    this.#callerClock = callerClock;
    if (http !== null) {
      this.#client = http;
      this.#statusClient = http;
      let exempt: RequestClient | undefined;
      this.#exemptClient = () => {
        exempt ??= clients.httpFrom(this.#createMachine(observerHost, observerPorts, context));
        return exempt;
      };
    }
    return { ...definition, ...system };
  }

  get isRunning(): boolean {
    return this.#client !== null;
  }

  /**
   * Sends a request to a node. While clients `areDisconnected` from some node, the harness's own
   * requests avoid their host.
   */
  call(
    address: Address,
    request: ApiRequest,
    timeoutMs: number,
    done: Callback<ApiResponse>,
    { isObserver, isClient, mayHang }: Route,
    areDisconnected: boolean,
  ): void {
    if (mayHang) {
      this.#excused.add(request);
    }
    const usual = isObserver ? this.#statusClient : this.#client;
    const client = areDisconnected && !isClient ? this.#exemptClient() : usual;
    present(client, 'the clients are not running').call(address, request, timeoutMs, this.#bindToCaller(done));
  }

  stop(): void {
    for (const client of [this.#client, this.#statusClient]) {
      client?.close();
    }
    if (this.#client !== null) {
      this.#world.host(clientHost).crash();
      this.#world.host(observerHost).crash();
    }
    this.#client = null;
    this.#statusClient = null;
  }

  /**
   * Wraps a callback so that it runs in the simulated process that sent the request. Code that
   * awaits the response thus keeps using that process's clock.
   */
  #bindToCaller(done: Callback<ApiResponse>): Callback<ApiResponse> {
    const clock = this.#callerClock?.();
    return clock === undefined ? done : (outcome) => clock.soon(() => done(outcome));
  }

  /**
   * Creates the machine on which the user's client code runs. It has the same interface as a node's
   * machine, but the hooks that observe a node are null or do nothing.
   */
  #createMachine(host: string, ports: HostPorts, { random, obstacles, plan, fail }: ClientContext): HookedMachine {
    return {
      node: host,
      incarnation: 1,
      random,
      trace: null,
      nodeObserver: null,
      onRareState: null,
      exit: (error) => fail(toClientError(error, this.#log)),
      onTerminate: () => {},
      warn: () => {},
      obstacles,
      runScoped: (create) => create(),
      ...ports,
      server: ports.requestServer,
      client: ports.requestClient,
      get cluster() {
        return plan();
      },
      log: (line) => {
        this.#log += `${line}\n`;
      },
    };
  }
}

/**
 * Describes why the simulated process of the clients has ended: a call of `process.exit`, or an
 * error that nothing caught.
 */
function toClientError(cause: Error & { readonly calledExit?: boolean }, log: string): ChaosError {
  const location = parseStack(cause.stack ?? '').find(isUserCode);
  const locationSuffix = location === undefined ? '' : ` at ${location}`;
  if (cause.calledExit) {
    return new AbortedError('exited', `a client called process.exit${locationSuffix}`, {
      remedy: 'Throw an error instead of calling process.exit.',
    });
  }
  return new UsageError('client-failed', `a client failed${locationSuffix}: ${lastLines(log) || cause.message}`, {
    remedy: "Await each promise in the system's module, and listen for the `error` events of its drivers.",
    cause,
  });
}
