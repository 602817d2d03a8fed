import { concatBytes } from '../../base/bytes.ts';
import { type Clock, toPromise } from '../../base/ports/clock.ts';
import type { Disk } from '../../base/ports/disk.ts';
import { formatAddress, type Network, type RequestClient, type RequestServer } from '../../base/ports/network.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import type { RaftConfig } from '../../raft/config.ts';
import type { DriverTrace } from '../../raft/driver/driver-ports.ts';
import type { ProtocolHooks, RaftPorts } from '../../raft/member.ts';
import type { NoticeCode } from '../../raft/notices.ts';
import { step } from '../../raft/protocol/step.ts';
import { Raft } from '../../raft/raft.ts';
import { applicationFactories, randomBytesUpTo, type StateAccess } from './applications.ts';
import { plantedBug } from './bugs.ts';
import { clientApi, executeProcedure } from './client-api.ts';
import { type ChangeResult, formatCommand } from './commands.ts';
import { type NodeObserver, observeStateMachine } from './node-observer.ts';
import { NodeState } from './node-state.ts';
import { clientPort, type NodeSettings, peerPort, requestTimeoutMs } from './settings.ts';
import { Tracer, type TraceSink } from './tracer.ts';
import { planAtomically } from './transaction-plan.ts';

/**
 * A node's I/O interfaces, such as its clock, disk and network. They are real in a container and
 * simulated everywhere else.
 */
export interface NodeDeps {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly network: Network;
  /** The random number generator. By default, it is seeded from the settings. */
  readonly random?: Random;
  readonly server: RequestServer;
  /** Sends requests to other nodes' client APIs. */
  readonly client: RequestClient;
  /** Prints a line for the operator. */
  readonly log: (line: string) => void;
  /** Receives the node's trace. Null if tracing is disabled. */
  readonly trace: TraceSink | null;
  /** The node's observer, or null if there is none. */
  readonly observer: NodeObserver | null;
  /** Exits the process after the node has failed. */
  readonly exit: (error: Error) => void;
}

/** The wildcard address, which makes a server listen on all interfaces. */
const wildcardAddress = '0.0.0.0';

/**
 * Starts a cluster member and its client API. Resolves to a function that shuts the member down
 * gracefully. Rejects with a ChaosError if startup fails.
 */
export async function startNode(settings: NodeSettings, ports: NodeDeps): Promise<() => Promise<void>> {
  const { clock, observer } = ports;
  const bug = settings.bug === null ? null : plantedBug(settings.bug);
  const state = new NodeState();
  const onFatalError = (error: Error): void => {
    // Log the stack trace, if there is one, to help locate a bug. Errors caused by the environment,
    // such as a full disk, have none, so only their message is logged.
    const { stack = '' } = error.cause instanceof Error ? error.cause : error;
    const [stackFrames = ''] = /(\n\s+at .*)+$/.exec(stack) ?? [];
    ports.log(`stopped: ${error.message}${stackFrames}`);
    ports.exit(error);
  };
  const machine = bug?.target === 'snapshots' ? bug.plant(state) : state;
  const createApplication = applicationFactories[settings.application];
  const application = await createApplication({ settings, ports, state, machine, onFatalError });
  const { stateMachine } = application;
  const members = bug?.target === 'addresses' ? bug.plant(settings) : settings.members;
  const config = {
    ...raftConfig({ ...settings, members }),
    ...(stateMachine === null
      ? {}
      : { stateMachine: observer === null ? stateMachine : observeStateMachine(stateMachine, observer) }),
    onFailure: onFatalError,
    onNotice: (message: string, { code }: { readonly code: NoticeCode }) => {
      ports.log(message);
      observer?.onNotice(code);
    },
  };
  const raft = new Raft<ChangeResult>(config, raftPorts(settings, ports));
  await raft.start();
  const messages = withPadding(application.started(raft), settings, raft.status().boot);
  const planTransaction = bug?.target === 'transactions' ? bug.plan : planAtomically;
  const execute = bug?.target === 'procedures' ? bug.executeProcedure : executeProcedure;
  const api = clientApi(
    { clock, raft, messages, state, planTransaction, executeProcedure: execute },
    onFatalError,
    observer,
  );
  await toPromise(clock, (done) => ports.server.serve({ host: wildcardAddress, port: clientPort }, api, done));
  const { self, boot } = raft.status();
  ports.log(`${self} is ready, boot ${boot}, peers on ${peerPort}, clients on ${clientPort}`);
  return async () => {
    await raft.stop();
    await application.stopped();
  };
}

/** Pads each message with a random number of bytes. Empty messages stay empty. */
function withPadding(messages: StateAccess, { paddingBytes, seed, node }: NodeSettings, boot: number): StateAccess {
  if (paddingBytes === 0) {
    return messages;
  }
  const random = seededRandom(seed).fork(`padding of ${node}, boot ${boot}`);
  const pad = (payload: Uint8Array): Uint8Array => {
    const padding = new Uint8Array(randomBytesUpTo(paddingBytes, random)).fill(random.integer(1, 255));
    return payload.length === 0 ? payload : concatBytes([payload, padding]);
  };
  return {
    read: (timeoutMs) => messages.read(timeoutMs),
    broadcast: (payload, timeoutMs, stamp) => messages.broadcast(pad(payload), timeoutMs, stamp),
    apply: (payload, timeoutMs) => messages.apply(pad(payload), timeoutMs),
  };
}

function raftConfig({ node, members, dataDirectory, timing, ...rest }: NodeSettings): Omit<RaftConfig, 'stateMachine'> {
  const { clusterId, seed, compaction } = rest;
  const { leaseClockDrift = null, ...params } = timing;
  const { host = node } = members.find(({ name }) => name === node) ?? {};
  return {
    peers: Object.fromEntries(members.map(({ name, host }) => [name, formatAddress({ host, port: peerPort })])),
    self: node,
    path: dataDirectory,
    listen: formatAddress({ host: wildcardAddress, port: peerPort }),
    clientAddress: formatAddress({ host, port: clientPort }),
    params,
    leaseClockDrift,
    clusterId,
    seed,
    compaction,
    requestTimeoutMs,
  };
}

function raftPorts(settings: NodeSettings, ports: NodeDeps): RaftPorts {
  const { clock, disk, network, random, observer } = ports;
  return {
    clock,
    disk,
    network,
    ...protocolHooks(settings, ports),
    ...(random === undefined ? {} : { random }),
    ...(observer === null ? {} : { onRequest: observer.onRequest }),
  };
}

type ObserverDeps = Pick<NodeDeps, 'clock' | 'trace' | 'observer'>;

/** Returns the node's limits, its tracer and its planted protocol bug, if any. */
export function protocolHooks(settings: NodeSettings, ports: ObserverDeps): ProtocolHooks {
  const { clock, trace, observer } = ports;
  const bug = settings.bug === null ? null : plantedBug(settings.bug);
  return {
    limits: settings.limits,
    ...(bug?.target === 'protocol' ? { step: bug.plant(step) } : {}),
    ...(bug?.target === 'clocks' ? { step: bug.plant(step, clock) } : {}),
    ...(trace === null && observer === null ? {} : { trace: (boot) => createDriverTrace(settings, ports, boot) }),
  };
}

function createDriverTrace(
  { node, members }: NodeSettings,
  { clock, trace, observer }: ObserverDeps,
  boot: number,
): DriverTrace {
  const tracer = trace === null ? null : new Tracer(trace, node, boot, (payload) => formatCommand(payload, 120));
  tracer?.started(
    members.map(({ name }) => name),
    clock.wallMs(),
  );
  return {
    onStep: (before, after, events, effects) => {
      observer?.onStep(before, after, events, effects);
      tracer?.onStep(before, after);
    },
    onMessage: (event, from, to, message, id) => {
      observer?.onMessage(event, from, to, message, id);
      tracer?.onMessage(event, from, to, message, id);
    },
  };
}
