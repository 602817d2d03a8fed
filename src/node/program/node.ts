// The built-in node: a `Raft`, an application on top of it, and an HTTP API for clients. The same
// code runs in a container (main.ts) and in a simulation; only the ports differ. A planted bug is a
// deliberate one, which tests the harness. `bug.target` names a part that is put together here, and
// `bug.plant` returns a faulty version of that part.

import { concatBytes } from '../../base/bytes.ts';
import { errorCode } from '../../base/errors.ts';
import { type Clock, sleep, toPromise } from '../../base/ports/clock.ts';
import type { Disk } from '../../base/ports/disk.ts';
import type { EventLoop } from '../../base/ports/event-loop.ts';
import { formatAddress, type Network, type RequestServer } from '../../base/ports/network.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import type { LeaderChange, RaftConfig } from '../../raft/config.ts';
import type { RaftPorts } from '../../raft/member.ts';
import type { NoticeCode } from '../../raft/notices.ts';
import type { Step } from '../../raft/protocol/events.ts';
import { step } from '../../raft/protocol/step.ts';
import { Raft } from '../../raft/raft.ts';
import { addTracer, onCreation } from '../probe/creation.ts';
import type { TraceSink } from '../probe/tracer.ts';
import { applicationFactories, randomBytesUpTo } from './applications.ts';
import { type PlantedBug, plantedBug } from './bugs.ts';
import { clientApi, executeProcedure } from './client-api.ts';
import { type ChangeResult, formatCommand } from './commands.ts';
import { type NodeObserver, observeNetwork, observeStateMachine } from './node-observer.ts';
import { NodeState, type ReplicatedState } from './node-state.ts';
import { applyDelayMsAt, clientPort, isBlockedByApply, type NodeSettings, nodeTimeouts, peerPort } from './settings.ts';
import type { StateAccess } from './state-access.ts';
import { withSlowBackups } from './stream-delays.ts';
import { planAtomically } from './transaction-plan.ts';
import { unevenSettings } from './uneven-settings.ts';
import { runOnWrongPath } from './wrong-path.ts';

/**
 * A node's I/O interfaces, such as its clock, disk and network. They are real in a container and
 * simulated everywhere else.
 */
export interface NodeDeps {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly network: Network;
  readonly eventLoop: Pick<EventLoop, 'block'>;
  /** The random number generator. By default, it is seeded from the settings. */
  readonly random?: Random;
  readonly server: RequestServer;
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
/** No fault holds up the application for this long. The harness kills a node that does not exit. */
const stopTimeoutMs = 3_600_000;
const maxTracedCommandChars = 120;

/**
 * Starts a cluster member and its client API. Resolves to a function that shuts the member down
 * gracefully. Rejects with a ChaosError if startup fails.
 */
export async function startNode(settings: NodeSettings, ports: NodeDeps): Promise<() => Promise<void>> {
  const { clock, observer } = ports;
  const bug = settings.bug === null ? null : plantedBug(settings.bug);
  const state = new NodeState();
  const onFatalError = (error: Error): void => {
    ports.log(`stopped: ${error.message}${stackFramesOf(error)}`);
    ports.exit(error);
  };

  const machine = withApplyDelay(bug?.target === 'snapshots' ? bug.plant(state) : state, settings, ports);
  const createApplication = applicationFactories[settings.application];
  const application = await createApplication({ settings, ports, state, machine, onFatalError });

  let stateMachine = application.stateMachine ?? undefined;
  if (stateMachine !== undefined && observer !== null) {
    stateMachine = observeStateMachine(stateMachine, state, observer);
  }
  const members = bug?.target === 'addresses' ? bug.plant(settings) : settings.members;
  const given = { ...settings, members };
  // With `isUneven`, the node varies its settings at each start, in random but harmless ways.
  const own = settings.isUneven ? await unevenSettings(given, ports, raftConfig) : given;
  if (settings.triesWrongPath) {
    await runOnWrongPath(own, ports, raftConfig(own));
  }
  observer?.onConfigured(own);
  const config = {
    ...raftConfig(own),
    stateMachine,
    onFailure: onFatalError,
    onLeaderChange: (change: LeaderChange) => observer?.leadership.onLeaderChange(change),
    onNotice: (message: string, { code }: { readonly code: NoticeCode }) => {
      ports.log(message);
      observer?.onNotice(code);
    },
  };
  const raft = withTracer(ports.trace, () => new Raft<ChangeResult>(config, raftPorts(settings, ports, bug)));
  await raft.start();
  observer?.onStarted(raft);

  const messages = withPadding(application.started(raft), settings, raft.status().boot);
  probeIfSlow(messages, settings, clock);
  const planTransaction = bug?.target === 'transactions' ? bug.plan : planAtomically;
  const execute = bug?.target === 'procedures' ? bug.executeProcedure : executeProcedure;
  const adminTimeoutMs = nodeTimeouts(settings.timing).adminMs;
  const api = clientApi(
    {
      clock,
      adminTimeoutMs,
      onMembershipCall: observer?.onMembershipCall,
      raft,
      messages,
      state,
      planTransaction,
      executeProcedure: execute,
    },
    onFatalError,
    observer,
  );
  await toPromise(clock, (done) => ports.server.serve({ host: wildcardAddress, port: clientPort }, api, done));

  const { self, boot } = raft.status();
  ports.log(`${self} is ready, boot ${boot}, peers on ${peerPort}, clients on ${clientPort}`);
  return async () => {
    const onStopped = observer?.onStop();
    await raft.stop({ timeoutMs: stopTimeoutMs });
    onStopped?.();
    await application.stopped();
  };
}

/**
 * Calls `create`, and attaches a tracer to the `Raft` that it creates. The `onCreation` listener is
 * global, so it is removed right afterwards. In a simulation, it would otherwise also trace the
 * other nodes into this node's sink.
 */
function withTracer(sink: TraceSink | null, create: () => Raft<ChangeResult>): Raft<ChangeResult> {
  const formatPayload = (payload: Uint8Array) => formatCommand(payload, maxTracedCommandChars);
  const unsubscribe = sink && onCreation((creation) => addTracer(creation, sink, formatPayload));
  try {
    return create();
  } finally {
    unsubscribe?.();
  }
}

/**
 * Returns the `at …` lines of an error's stack trace, which help to locate a bug. Errors caused by
 * the environment, such as a full disk, have none.
 */
function stackFramesOf(error: Error): string {
  const { stack } = error.cause instanceof Error ? error.cause : error;
  const frames = stack?.match(/(\n\s+at .*)+$/);
  return frames ? frames[0] : '';
}

/**
 * If this node has a slow state machine, issues reads at a fixed rate until the node stops, as a
 * readiness probe would. Otherwise the node would get few reads, because all its clients are soon
 * blocked on earlier requests. Each query takes time, so that the library has to wait for it.
 */
function probeIfSlow(messages: StateAccess, settings: NodeSettings, clock: Clock): void {
  let hasStopped = false;
  const onError = (error: unknown): void => {
    hasStopped ||= errorCode(error) === 'stopped';
  };
  const probe = (): void => {
    if (!hasStopped) {
      messages.read(() => sleep(clock, 2)).catch(onError);
      clock.setTimer(settings.timing.heartbeatIntervalMs / 4, probe);
    }
  };
  if (isBlockedByApply(settings.node, settings)) {
    probe();
  }
}

/** On one node only, makes each `apply` block the event loop for `applyDelayMs`. */
function withApplyDelay(machine: ReplicatedState, settings: NodeSettings, { eventLoop }: NodeDeps): ReplicatedState {
  if (!isBlockedByApply(settings.node, settings)) {
    return machine;
  }
  return {
    apply: (message) => {
      eventLoop.block(applyDelayMsAt(message.position, settings));
      return machine.apply(message);
    },
    snapshot: () => machine.snapshot(),
    restore: (snapshot) => machine.restore(snapshot),
  };
}

/**
 * Pads each message with a random number of bytes. Empty messages stay empty. `boot` counts the
 * node's starts, so the padding differs after each restart.
 */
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
    read: (query) => messages.read(query),
    broadcast: (payload, stamp) => messages.broadcast(pad(payload), stamp),
    apply: (payload) => messages.apply(pad(payload)),
  };
}

function raftConfig(settings: NodeSettings): Omit<RaftConfig, 'stateMachine'> {
  const { node, members, dataDirectory, timing, clusterId, seed, compaction } = settings;
  const { leaseClockDrift = null, electionTimeoutMs, heartbeatIntervalMs } = timing;
  const { maxSessions } = settings.limits;
  const localHost = members.find(({ name }) => name === node)?.host ?? node;
  return {
    peers: Object.fromEntries(members.map(({ name, host }) => [name, formatAddress({ host, port: peerPort })])),
    self: node,
    path: dataDirectory,
    listen: formatAddress({ host: wildcardAddress, port: peerPort }),
    // The node runs only on a test's own network.
    allowUnauthenticated: true,
    clientAddress: formatAddress({ host: localHost, port: clientPort }),
    params: { electionTimeoutMs, heartbeatIntervalMs },
    leaseClockDrift,
    clusterId,
    seed,
    compaction,
    sessions: maxSessions === undefined ? {} : { maxSessions },
    requestTimeoutMs: nodeTimeouts(timing).requestMs,
  };
}

function raftPorts(settings: NodeSettings, ports: NodeDeps, bug: PlantedBug | null): RaftPorts {
  const { clock, disk, network, random, observer } = ports;
  const { maxSessions: _, ...limits } = settings.limits;
  return {
    clock,
    disk: withSlowBackups(disk, settings, clock),
    network: observer === null ? network : observeNetwork(network, observer),
    random,
    limits,
    step: plantedStep(bug, clock),
    trace: observer === null ? undefined : () => observer,
    onRequest: observer?.onRequest,
  };
}

/** Returns the protocol's step function with the bug in it, or undefined to use the correct one. */
function plantedStep(bug: PlantedBug | null, clock: Clock): Step | undefined {
  if (bug?.target === 'protocol') {
    return bug.plant(step);
  }
  return bug?.target === 'clocks' ? bug.plant(step, clock) : undefined;
}
