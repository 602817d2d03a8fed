import { UsageError } from '../base/errors.ts';
import type { Clock } from '../base/ports/clock.ts';
import type { ProtocolRule, RuleViolation } from '../checker/protocol.ts';
import type { TriggerKind } from '../history/episode.ts';
import type { Pair } from '../history/operation.ts';
import type { AnomalyFocus, DiagramRow, StallCause } from './explanation.ts';
import type { NodeStatus } from './node-status.ts';
import type { NodeTrace } from './node-trace.ts';
import type { SystemOptions } from './tuning.ts';

/**
 * Inspects node internals that clients cannot see. A system may provide an observer, and every part
 * of it is optional. An observer only exchanges data with the harness. It never starts anything or
 * touches a run's files.
 */
export interface SystemObserver {
  /** Reads the nodes' `trace.jsonl` files. */
  readonly traces?: TraceObserver;
  /**
   * Declares that the nodes' own program writes `/data/trace.jsonl`, in simulations too. `clock`
   * names the source of the timestamps. `when` returns whether the program writes a trace with the
   * given options. Unless `traces` is set, the file must have the format of `raftTraces`.
   */
  readonly traceFile?: {
    readonly clock: 'wall' | 'monotonic';
    readonly when?: ((options: SystemOptions) => boolean) | undefined;
    /** Declares that the traces record every kind of event. The Raft library's traces do. */
    readonly isComplete?: true;
  };
}

/** An observer with the internal hooks through which simulations see inside the built-in node. */
export interface HookedObserver extends SystemObserver {
  /**
   * Watches the nodes of one simulated cluster. Calls `onViolation` once for each protocol rule
   * that the nodes violate. Calls `onTrigger` when a node does something that a fault can be timed
   * to, such as starting an election or storing a snapshot.
   */
  readonly createMonitor?: (
    onViolation: (violation: RuleViolation) => void,
    onTrigger: (trigger: Trigger) => void,
    cluster: MonitorContext,
  ) => ClusterMonitor;
  /**
   * The names of rarely reached states in which bugs are likely to hide. A swarm (many random
   * simulations) reports those that no run reached.
   */
  readonly rareStates?: readonly string[];
  /** Flips bits in a simulated node's data, for the `disk:fault=bitflip` nemesis. */
  readonly corruption?: CorruptionObserver;
  /**
   * Whether every other node has recorded this node's identity, and so recognizes it at a new
   * address. Until then, the nemesis `restart:addresses=new` does not change the node's address.
   * `disks` maps each node's name to its disk.
   */
  readonly isKnownToPeers?: (node: string, disks: ReadonlyMap<string, StoredFiles>) => boolean;
}

export function observerHooksOf(system: { readonly observer?: SystemObserver }): HookedObserver {
  return system.observer ?? {};
}

/**
 * Returns an observer for a Raft implementation whose nodes append events to `/data/trace.jsonl`
 * (see docs/reference/raft-traces.md). It checks the invariants that these events can show, and
 * adds the events to the sequence diagram. An event's `time` is in nanoseconds since the Unix
 * epoch, or, with `clock: 'monotonic'`, on the clock that `status` reports as `nowNs`. If `when`
 * returns false for the system's options, the run has no observer. Throws a UsageError if the
 * argument has fields other than `clock` and `when`.
 */
export function raftTraces({
  clock = 'wall',
  when,
  ...others
}: {
  readonly clock?: 'wall' | 'monotonic';
  readonly when?: (options: SystemOptions) => boolean;
} = {}): SystemObserver {
  const isWhenValid = when === undefined || typeof when === 'function';
  if (!['wall', 'monotonic'].includes(clock) || !isWhenValid || Object.keys(others).length > 0) {
    throw new UsageError(
      'bad-system',
      "raftTraces: expected { clock?: 'wall' | 'monotonic', when?: (options) => boolean }",
    );
  }
  return { traceFile: { clock, when } };
}

/** An event in a node that a fault can be timed to. */
export interface Trigger {
  readonly kind: TriggerKind;
  readonly node: string;
  /** The node's commit index after the trigger, if it is known. */
  readonly commitIndex?: number;
}

/** Facts about a cluster that only the simulator knows. */
export interface MonitorContext {
  readonly options: SystemOptions;
  /** The true time in milliseconds since the start of the run. */
  readonly nowMs: () => number;
  /** The longest time that a message and a disk call take without a fault. */
  readonly maxLatencyMs: { readonly link: number; readonly disk: number };
}

/**
 * The nodes that are down, stopping, paused or have a disk or clock fault, and the links that are
 * cut or degraded.
 */
export interface ActiveFaults {
  readonly nodes: readonly string[];
  readonly links: readonly { readonly from: string; readonly to: string }[];
}

export interface ClusterMonitor {
  /** Called whenever a fault begins or ends. */
  onFaultsChanged?(faults: ActiveFaults): void;
  /** Called when a fault has replaced a dead node's disk with an earlier copy. */
  onRollback?(node: string): void;
  /**
   * Called with a node's clock and disk when the node starts. The return value is passed to the
   * node's program as `HookedMachine.nodeObserver`.
   */
  onNodeStart(node: string, clock: Clock, disk: StoredFiles): unknown;
  /** Returns the leader among these nodes, or null if there is none. */
  findLeader(nodes: readonly string[]): string | null;
  /** Returns the status that a running node would report, or null if it is still starting. */
  readonly statusOf?: (node: string) => NodeStatus | null;
  /** The rare states that the nodes have reached so far. `disks` are the disks of all nodes. */
  reachedStates(disks: readonly StoredFiles[]): readonly string[];
}

export interface CorruptionObserver {
  /**
   * Chooses the byte to corrupt in a node's data. `fraction` is the byte's relative position, from
   * 0 to 1. Returns null if there is no data to corrupt.
   */
  chooseByte(files: StoredFiles, fraction: number): { readonly path: string; readonly byte: number } | null;
  /**
   * Whether the error that terminated a node is the expected reaction to injected bit flips, rather
   * than a bug. `readFlips` lists the flips that the node may have read. `currentFlips` lists the
   * flips that are still present in its files.
   */
  isExpectedError(
    error: Error,
    readFlips: readonly FlippedBit[],
    currentFlips: readonly FlippedBit[],
    files: StoredFiles,
  ): boolean;
  /**
   * Whether the error only says that a shutdown has stopped waiting for the disk. That is not a bug
   * while a fault slows the disk.
   */
  isDiskTimeout?(error: Error): boolean;
}

/** The files on a node's disk, as seen by its process. */
export interface StoredFiles {
  /**
   * Returns the sorted entry names in a directory, or an empty list if the directory does not
   * exist.
   */
  names(directory: string): readonly string[];
  /** Returns a file's contents, or null if the file does not exist. */
  content(path: string): Uint8Array | null;
}

export interface FlippedBit {
  readonly path: string;
  readonly byte: number;
  readonly bit: number;
}

/** Interprets the nodes' traces. A system whose traces have their own format implements it. */
export interface TraceObserver {
  /** Parses a line of a node's trace. Returns null if the line is malformed. */
  parse(line: string, node: string): TracedEvent | null;
  /**
   * Checks all nodes' traces for protocol rule violations. Calls `onViolation` once for each
   * violated rule.
   */
  check?(onViolation: (violation: RuleViolation) => void, context: TraceContext): TraceChecker;
  /** Summarizes a node's trace for that node's lane in the report. */
  summarize?(node: string): TraceSummarizer;
  /**
   * Explains an anomaly in terms of the nodes' actions. `isExact` is true if all times come from a
   * single clock, as in a simulation. `focus` has the anomaly and the period to explain, and `emit`
   * adds a row to the report's sequence diagram.
   */
  explain(
    focus: AnomalyFocus,
    nodes: readonly string[],
    isExact: boolean,
    emit: (row: DiagramRow) => void,
    options: SystemOptions,
  ): TraceExplainer;
}

/** The facts about a run that its traces do not show. */
export interface TraceContext {
  /** The names of all nodes. */
  readonly nodes: readonly string[];
  /** Whether a fault may change the members. */
  readonly mayChangeMembers: boolean;
  /** Whether a user-defined nemesis may erase a node's data without the harness knowing. */
  readonly mayWipeNodes: boolean;
  /** The nodes whose files a fault may have damaged so far. */
  readonly damagedNodes: ReadonlySet<string>;
}

/** A trace line. The harness needs only its time, in nanoseconds on the node's own clock. */
export interface TracedEvent {
  readonly time: number;
}

/**
 * Checks a run's traces for protocol rule violations. It receives the lines from all nodes in
 * chronological order.
 */
export interface TraceChecker {
  /** `timeNs` is the time of the event since the start of the run. */
  addEvent(event: TracedEvent, timeNs: number): void;
  /** Called after the last line, to report the violations that only whole traces prove. */
  finish?(): void;
  /**
   * Called when a node's trace has a gap, either because a line is malformed or because lines were
   * omitted (`isOmitted`).
   */
  markGap(node: string, isOmitted: boolean): void;
  /** The names of the nodes whose traces have gaps. */
  readonly incompleteNodes: Iterable<string>;
  /** For each node whose trace is unusable, the reason, such as `has a line without a time`. */
  readonly problems?: ReadonlyMap<string, string>;
  /** For each rule, the events that it needs and that no trace had. */
  missingEvents?(): ReadonlyMap<ProtocolRule, readonly string[]>;
}

/** Summarizes one node's trace. It receives the lines in order. */
export interface TraceSummarizer {
  addLine(line: string): void;
  /** Called if the rest of the trace is skipped because it is too long. */
  markTruncated(): void;
  finish(): NodeTrace;
}

/**
 * Explains an anomaly. It receives the trace lines from all nodes and the responses to clients, in
 * chronological order.
 */
export interface TraceExplainer {
  addEvent(timeNs: number, event: TracedEvent): void;
  /**
   * Checks a successful response to a client against the nodes' state at that moment. If they
   * conflict, returns a clause to append to the description of the response, such as
   * `, although only n1 has entry 7 on disk`. Otherwise, returns an empty string.
   */
  describeConflict(operation: Pair): string;
  /**
   * Explains the lack of progress in `AnomalyFocus.stall`. Called after the last event. Returns
   * null if the traces show no cause.
   */
  describeStall?(): StallCause | null;
  /**
   * If the anomaly is a failed request, describes the call that its handler made to one of these
   * dependencies. The result's `nodes` names that dependency. Returns null if the traces show no
   * such call.
   */
  describeCall?(dependencies: readonly string[]): Pick<DiagramRow, 'nodes' | 'text' | 'source'> | null;
  /** Records that a node has had a power loss. It is called when the power returns. */
  addPowerLoss?(node: string): void;
  /**
   * The node that sent a successful operation's response, if the traces show it. A client may have
   * been redirected from the node that it asked.
   */
  findResponder?(operation: Pair): string | undefined;
  /**
   * Adds the diagram's rows that are only known at the end, such as messages that never arrived.
   * The traces are read beyond the anomaly to find that out.
   */
  finish(nowNs: number): void;
}
