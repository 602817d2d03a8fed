import type { ChaosError } from '../../base/errors.ts';
import type { HttpError, HttpErrorCounts } from '../../base/http-errors.ts';
import type {
  ClockChange,
  CombinedCondition,
  DiscardedChange,
  DiskCounters,
  DiskFault,
  LinkTraffic,
  LostWrite,
  PowerCutFiles,
} from '../../base/ports/conditions.ts';
import type { Address } from '../../base/ports/network.ts';
import type { StubCertificate } from '../../base/real/stub-certificate.ts';
import type { NodeUsage } from '../../history/event-values.ts';
import type { FlippedBit } from '../../system/observer.ts';
import type { Breakpoint } from '../breakpoints.ts';
import type { EchoStats } from '../cluster.ts';

/**
 * The protocol between the controller and a node's agent. The agent reads requests from stdin and
 * writes replies to stdout, one JSON object per line. Each reply carries its request's `id`, and
 * replies may arrive in any order. Nodes are identified by IPv4 address.
 */
export interface AgentCalls {
  /** Returns the Node.js, kernel and nft versions. Replies once the packet filter is ready. */
  state: { params: object; result: AgentState };
  /**
   * Fails if this machine cannot inject the link faults among `features` (see `../features.ts`).
   * Features that are not about links are ignored.
   */
  checkLinks: { params: { readonly features: readonly string[] }; result: null };
  /**
   * Replaces the faults on the node's links with the given ones. An address that was blocked and
   * stays blocked keeps its count of dropped packets.
   */
  links: { params: NodeLinkFaults; result: null };
  /** Returns the number of packets the kernel has dropped for each address since it was blocked. */
  dropped: { params: object; result: DroppedCounts };
  /**
   * Returns packet counts for each peer address, covering the time during which the link was
   * degraded (for example, by delay or loss). `duplicated` counts packets sent to the address. All
   * other counts are for packets received from it.
   */
  traffic: { params: object; result: Readonly<Record<string, LinkTraffic>> };
  /** Sends numbered messages to the agent at an address, and measures the echoes. */
  echo: {
    params: { readonly address: string; readonly count: number; readonly messageBytes: number };
    result: EchoStats;
  };
  /**
   * Sends probe packets to the peers for `waitMs`. Responds after that time, or once a probe for
   * the same round has arrived from every peer that is not `blocked`.
   */
  probe: {
    params: {
      readonly round: number;
      readonly peers: readonly string[];
      readonly blocked?: readonly string[];
      readonly waitMs: number;
    };
    result: null;
  };
  /** Stops sending this round's probes, and returns the addresses from which one has arrived. */
  probeSenders: { params: { readonly round: number }; result: readonly string[] };
  /**
   * Sends a signal to all of the node's processes, and returns how many were signalled. For SIGSTOP
   * and SIGCONT, replies once the signal has taken effect.
   */
  signal: { params: { readonly signal: NodeSignal }; result: number };
  /**
   * Returns the state of the node's process, and tries to connect to one of its ports with a
   * timeout of `waitMs` milliseconds.
   */
  observe: {
    params: { readonly address: string; readonly port: number; readonly waitMs: number };
    result: NodeInspection;
  };
  /**
   * Returns the addresses that the node has connected to, excluding its own and loopback addresses.
   */
  outbound: { params: object; result: readonly Address[] };
  /** Returns a part of the node's trace in Base64, or null if the file cannot be read now. */
  readTrace: { params: { readonly start: number; readonly maxBytes: number }; result: string | null };
  /**
   * Writes a line break to the node's standard output and error. While a container runs, the engine
   * holds back a line that has none.
   */
  endLines: { params: object; result: null };
  /** Resolves a host name as the node would. Returns null if that fails or takes seconds. */
  lookup: { params: { readonly host: string }; result: string | null };
  /** Returns the addresses that the node is listening on. */
  listening: { params: object; result: readonly Address[] };
  /**
   * Changes the clocks seen by the node's processes. The change persists across node restarts.
   * `since` says how far the clocks already deviate from the real time, and `change` is applied on
   * top of that. Returns the new deviation.
   */
  clocks: { params: { readonly since: ClockShifts; readonly change: ClockChange }; result: ClockShifts };
  /**
   * Returns the time according to the node's clock functions. Null if the node is not running, or
   * has just executed a new program whose clock functions have yet to be patched.
   */
  time: { params: object; result: NodeTime | null };
  /** Fails if this machine cannot change the clocks of processes. */
  checkClocks: { params: object; result: null };
  /**
   * Looks for a system call that waits until an absolute time. If the node computed that time from
   * a skewed clock and the agent could not correct it, the wait has the wrong length. Returns the
   * call and its program, such as `futex of java`, or null if none was seen. If the node's system
   * calls are not intercepted, no wait can be corrected, so the agent also watches for `watchMs`
   * and reports any wait until an absolute time.
   */
  uncorrectedWait: { params: { readonly watchMs: number }; result: string | null };
  /**
   * Replaces the active disk faults with the given ones. The first such request must be sent before
   * the node starts, because it starts the helper process that handles the node's disk system
   * calls.
   */
  disk: { params: { readonly impairments: readonly DiskFault[] }; result: null };
  /**
   * Makes the node's `atCall`-th disk system call from now, and all later ones, hang. For example,
   * 1 blocks the very next call. Pass 0 to unblock them.
   */
  stopDisk: { params: { readonly atCall: number }; result: null };
  /**
   * Starts to watch the node's events, such as system calls (see `../breakpoints.ts`). With a
   * breakpoint, the node is suspended at the matching event. Without one, all events are recorded.
   * `takeEvents` returns the recorded events, and `unwatch` ends the watch.
   */
  watch: {
    params: {
      readonly watchId: number;
      readonly breakpoint: ScopedBreakpoint | null;
      readonly peers: readonly string[];
    };
    result: null;
  };
  takeEvents: { params: { readonly watchId: number }; result: readonly string[] };
  unwatch: { params: { readonly watchId: number }; result: null };
  diskReport: { params: object; result: DiskReport };
  /**
   * Flips a bit in the node's most often synced file, which is usually its log. `relativeOffset` is
   * from 0 to 1. Returns null if the node has written nothing.
   */
  flipBit: { params: { readonly relativeOffset: number; readonly bit: number }; result: FlippedBit | null };
  flipBack: { params: FlippedBit; result: null };
  /**
   * Simulates a power cut in three steps:
   * - `silent` halts the disk, and starts dropping all packets to and from the pod. Send it before
   *   killing the node, so that the node syncs nothing more, and no peer sees its connections
   *   close.
   * - `off` undoes the node's unsynced writes. Send it after killing the node. Files that came
   *   with the container image keep their writes unless `files` is `all`. The result lists the
   *   files that were spared in this way.
   * - `on` lets packets through again.
   */
  power: {
    params: { readonly state: 'silent' | 'off' | 'on'; readonly files?: PowerCutFiles };
    result: readonly string[];
  };
  /** Lists what power cuts have discarded since the last such request. */
  takeDiscarded: { params: object; result: readonly DiscardedChange[] };
  /** Lists the writes that power cuts have lost, with times since the Unix time `originMs`. */
  lostWrites: { params: { readonly originMs: number }; result: readonly LostWrite[] };
  /**
   * Redirects the connections that `callers` make to ports 80 and 443 through a proxy, which
   * forwards them to the stub (a fake of an outside service) on `stubPort`.
   */
  serveStub: {
    params: { readonly certificate: StubCertificate; readonly stubPort: number; readonly callers: readonly string[] };
    result: null;
  };
  injectHttpError: { params: { readonly fault: string; readonly error: HttpError }; result: null };
  healHttpError: { params: { readonly fault: string }; result: HttpErrorCounts };
  healHttpErrors: { params: object; result: null };
  /**
   * Starts a name server at `nameServerAddress` that knows no host. `unknownHosts` returns the
   * names that it was asked for.
   */
  serveNames: { params: object; result: null };
  unknownHosts: { params: object; result: readonly string[] };
  /**
   * Tells the agent to keep running after its stdin closes, so that the pod can outlive the
   * controller.
   */
  detach: { params: object; result: null };
  /**
   * Returns the longest stalls that machine load has caused the node and this agent since the
   * previous `load` request, and the node's usage if it has been sampled since then.
   */
  load: { params: object; result: AgentLoad & { readonly usage?: NodeUsage | undefined } };
}

export const nameServerAddress = '127.0.0.54';

/** The longest stalls that machine load caused in a pod, in milliseconds. */
export interface AgentLoad {
  /** The maximum lateness of a timer in the agent. */
  readonly timersLateMs: number;
  /**
   * The longest time one of the node's threads was runnable but waiting for a CPU. Null if the
   * kernel does not report it.
   */
  readonly processorWaitMs: number | null;
  /** The maximum latency of a small synced disk write. */
  readonly diskWriteMs: number;
}

export interface DiskReport {
  readonly counters: DiskCounters;
  /**
   * The number of the node's disk system calls that failed with an injected error since the node
   * last started.
   */
  readonly errorsSinceStart: number;
  /**
   * The blocked call and its file, such as `fdatasync of /data/log`. Null if no call is blocked.
   */
  readonly blockedCall: string | null;
}

/**
 * A clock's deviation from the real time. At real time t, the clock reads
 * `t + offsetNs + (t - anchorNs) * drift`.
 */
export interface ClockShift {
  readonly anchorNs: number;
  readonly offsetNs: number;
  readonly drift: number;
}

/** The shifts applied to the wall clock and the monotonic clock. */
export interface ClockShifts {
  readonly wall: ClockShift;
  readonly monotonic: ClockShift;
}

const unshiftedClock: ClockShift = { anchorNs: 0, offsetNs: 0, drift: 0 };
export const unshiftedClocks: ClockShifts = { wall: unshiftedClock, monotonic: unshiftedClock };

/**
 * A node's monotonic time in nanoseconds, and its wall-clock time in milliseconds since the Unix
 * epoch.
 */
export interface NodeTime {
  readonly nowNs: number;
  readonly wallMs: number;
}

export interface ScopedBreakpoint extends Breakpoint {
  /** Either the whole node waits at the breakpoint, or only the thread that has reached it. */
  readonly scope: 'node' | 'thread';
}

export type NodeSignal = 'SIGSTOP' | 'SIGCONT' | 'SIGKILL' | 'SIGTERM';

export interface NodeInspection {
  readonly process: ProcessStatus | null;
  readonly connection: 'accepted' | 'refused' | 'timeout';
}

export interface ProcessStatus {
  /** The process ID as seen from inside the pod. */
  readonly pid: number;
  readonly paused: boolean;
  /**
   * The state as reported by the kernel, such as `S (sleeping)`, `T (stopped)` or
   * `frozen: D (disk sleep)`.
   */
  readonly detail: string;
}

/**
 * The faults on one node's links, by peer address. Except in `duplicated`, `ADDRESS:PORT` selects
 * the peer's TCP and UDP packets that have this source or destination port.
 */
export interface NodeLinkFaults {
  /** Packets from these addresses are dropped. */
  readonly inbound: readonly string[];
  /** Packets to these addresses are dropped. */
  readonly outbound: readonly string[];
  /** Link conditions such as delay and loss, by source address. */
  readonly degraded: Readonly<Record<string, CombinedCondition>>;
  /** The fraction of packets to duplicate (0 to 1), by destination address. */
  readonly duplicated: Readonly<Record<string, number>>;
}

export const noLinkFaults: NodeLinkFaults = { inbound: [], outbound: [], degraded: {}, duplicated: {} };

export interface DroppedCounts {
  readonly inbound: Readonly<Record<string, number>>;
  readonly outbound: Readonly<Record<string, number>>;
}

export interface AgentState {
  /** The Node.js version in the agent's image. */
  readonly nodeVersion: string;
  readonly kernel: string;
  readonly nft: string;
}

export type AgentOperation = keyof AgentCalls;
export type AgentRequest = {
  [Op in AgentOperation]: { readonly id: number; readonly op: Op } & AgentCalls[Op]['params'];
}[AgentOperation];

/**
 * The agent's request handlers, by operation. If an operation's result type is null, its handler
 * may return anything, because the value is ignored.
 */
export type AgentHandlers<Ops extends AgentOperation = AgentOperation> = {
  readonly [Op in Ops]: (params: AgentCalls[Op]['params']) => Promise<HandlerResult<AgentCalls[Op]['result']>>;
};
type HandlerResult<Result> = [Result] extends [null] ? unknown : Result;

export type AgentReply =
  | { readonly id: number; readonly ok: true; readonly result: unknown }
  | ({ readonly id: number; readonly ok: false } & Pick<ChaosError, 'code' | 'message' | 'remedy'>);

/**
 * The UDP port for the agents' probe packets. The node shares its agent's network namespace, so it
 * cannot use this port.
 */
export const probePort = 7999;

export function probePayload(round: number): string {
  return `${probePrefix}${round}`;
}

export const probePrefix = 'raft-chaos probe ';
