// The values that harness events carry. Each schema gives both a TypeScript type and the guard that
// readers apply, because a stored history is untrusted. `events.ts` says which event has which.

import * as v from 'valibot';

type DeepReadonly<T> = T extends object ? { readonly [Key in keyof T]: DeepReadonly<T[Key]> } : T;

/** The type of the values that a schema accepts. */
export type ValueOf<Schema extends v.GenericSchema> = DeepReadonly<v.InferOutput<Schema>>;

/**
 * The schema of a field that the harness records unchanged, such as a result of the user's `status`
 * function. It accepts anything, so that an odd value does not make readers skip the whole event.
 */
function asReported<T>() {
  return v.custom<T>(() => true);
}

const strings = v.array(v.string());
const numbersByName = v.record(v.string(), v.number());

export const caveat = v.union([v.string(), v.object({ sentence: v.string(), topic: v.string() })]);
/**
 * The text of a warning. A sentence that differs between runs, as by a node's name or a time, comes
 * with a `topic` that does not. A swarm counts the warnings of one topic together.
 */
export type Caveat = ValueOf<typeof caveat>;

/**
 * Describes one kind of operation, `f`, for the liveness checks.
 * - `local`: it depends on only one node, so its success does not show that the cluster works.
 * - `mayBlock`: it may wait for another client, so a timeout is no error.
 * - `releasedBy`: it locks its key, and the named operation unlocks the key.
 * - `declines`: the error codes that are normal results, such as `sold-out`.
 * - `optional`: a client need not offer it.
 */
export const operationTraits = v.object({
  f: v.string(),
  access: v.optional(v.picklist(['read', 'write', 'transaction'])),
  local: v.optional(v.boolean()),
  mayBlock: v.optional(v.boolean()),
  releasedBy: v.optional(v.string()),
  declines: v.optional(strings),
});

const exitCause = v.picklist([
  // It exited or crashed on its own.
  'itself',
  // The kernel killed it for exceeding its container's memory limit.
  'memory-limit',
  // The kernel killed it because the machine ran out of memory.
  'machine-memory',
  // Someone ran a command that stopped, killed or removed the container.
  'operator',
  // Its Kubernetes container has a probe, and exited as if the kubelet had stopped it.
  'liveness-probe',
  // It received SIGKILL from an unknown source.
  'unknown-signal',
]);
/** Why a process exited when no fault was responsible. */
export type ExitCause = ValueOf<typeof exitCause>;

export const nodeCrash = v.object({
  node: v.string(),
  /** Defaults to `itself`. */
  cause: v.optional(exitCause),
  exitCode: asReported<number | null>(),
  /** The last lines that the process printed. */
  output: v.string(),
  /** The type and top frames of the error that ended it, if it printed a stack trace. */
  stack: v.optional(v.string()),
  /** The file and line of the top frame. A simulation keeps it out of the history. */
  source: v.optional(v.string()),
  /**
   * The number of consecutive restarts, including the one after this crash. Absent if the node was
   * not restarted.
   */
  restart: v.optional(v.number()),
});
export type NodeCrashValue = ValueOf<typeof nodeCrash>;

/** How a program with an HTTP server exited after SIGTERM. */
export const shutdown = v.object({
  node: v.string(),
  /** The time since SIGTERM. */
  durationNs: v.number(),
  /** Whether the program closed the server on its client port after the signal. */
  closedServer: v.boolean(),
  wasKilled: v.boolean(),
  /** If the program had to be killed, the handles that had kept it alive, such as `1 timer`. */
  handles: strings,
  /**
   * For each request that got no response, the time at which it was accepted, relative to SIGTERM.
   */
  unansweredNs: v.array(v.number()),
});
export type ShutdownValue = ValueOf<typeof shutdown>;

export const nodeRole = v.object({
  node: v.string(),
  /** Absent for the one group of all serving nodes. A machine has a role in each of its groups. */
  group: v.optional(v.string()),
  /** `silent` means that the node is not responding. */
  role: v.picklist(['leader', 'follower', 'silent']),
  /** Null if the system has no terms. */
  term: asReported<number | null>(),
  /** Set if the group is not known to be a Raft, so that its terms and indexes may fall. */
  isRaft: v.optional(v.literal(false)),
  /**
   * Present only if the node's status was checked against the rules for terms. Null if the node
   * reports no commit index.
   */
  commitIndex: v.optional(asReported<number | null>()),
});
export type NodeRole = ValueOf<typeof nodeRole>;

/** A shard or a coordinator from now on. A system with one group of all its nodes records none. */
export const group = v.object({
  name: v.string(),
  /** Empty once the group has vanished. */
  members: v.array(v.string()),
  /** How many members must be healthy for the group to work. */
  quorum: v.number(),
  isCoordinator: v.optional(v.literal(true)),
  /** Set if the group says which keys it holds. Otherwise any key may need it. */
  claimsKeys: v.optional(v.literal(true)),
  /** The keys that it holds from now on, or no longer. A key is listed only when it is used. */
  gained: v.optional(strings),
  lost: v.optional(strings),
});
export type GroupValue = ValueOf<typeof group>;

/** The result of a hard case: a sequence of faults that aims at one difficult situation of Raft. */
export const hardCase = v.object({
  /** Such as `lagging-candidate`. */
  name: v.string(),
  /** Describes the situation, such as `a node stops in the middle of an election`. */
  title: v.string(),
  /** Whether the nodes' status or the clients showed the situation. */
  reached: v.boolean(),
  /** Set if the faults were injected, but nothing showed whether the situation arose. */
  isTried: v.optional(v.literal(true)),
  /** Says how the cluster reacted, or else why the situation was not reached. */
  outcome: v.string(),
  /** Set if chance played a part, so that another attempt may test something else. */
  isRaced: v.optional(v.literal(true)),
  /** Set if the situation did not arise, and another attempt would not help. */
  isUnreachable: v.optional(v.literal(true)),
  /** Set if the run ended during the attempt. */
  isOutOfTime: v.optional(v.literal(true)),
  /** The names of the injected faults, in order. */
  faults: strings,
});
export type HardCaseValue = ValueOf<typeof hardCase>;

/** A violation of a protocol rule (`checker/protocol.ts`). `entry` is a log index. */
export const brokenRule = v.object({
  rule: v.string(),
  /** Absent for the one group of all serving nodes. */
  group: v.optional(v.string()),
  nodes: strings,
  sentence: v.string(),
  entry: v.optional(asReported<number>()),
  term: v.optional(asReported<number>()),
  timeNs: v.optional(asReported<number>()),
});

/** An error that a client's database driver raised outside any operation. */
export const driverError = v.object({
  /** The node that the driver was connected to. Empty if it served all nodes. */
  node: v.string(),
  code: asReported<string>(),
  message: asReported<string>(),
});
export type DriverErrorValue = ValueOf<typeof driverError>;

/** A value is null if the node was down, or if it could not be read. */
const nodeUsage = v.object({
  /** The anonymous resident memory of the node's processes. */
  memoryBytes: v.nullable(v.number()),
  /** The space that is allocated to the files in `/data`, apart from the trace. */
  dataBytes: v.nullable(v.number()),
});
export type NodeUsage = ValueOf<typeof nodeUsage>;

export const machineLoad = v.object({
  /** The worst timer delay, for the `controller` and for each node's machine. */
  timersLateMs: numbersByName,
  /** The time that each node spent waiting for a CPU, if the kernel reports it. */
  processorWaitMs: numbersByName,
  /** The latency of a small synced disk write on each node's machine. */
  diskWriteMs: numbersByName,
  /** The share of time that processes were stalled (Linux PSI), if the kernel reports it. */
  pressurePercent: asReported<Record<'cpu' | 'io' | 'memory', number> | null>(),
  /** The nodes that were sampled in this period. Only charts use it, and no check does. */
  usage: v.optional(v.record(v.string(), nodeUsage)),
});
export type MachineLoadValue = ValueOf<typeof machineLoad>;

export const nodeConnection = v.object({
  from: v.string(),
  /** The name of a node, or the name or address of another machine. */
  to: v.string(),
  port: v.number(),
  /** Whether `to` is outside the cluster. Faults cannot affect such a connection. */
  isOutside: v.boolean(),
});
/** A connection from the node `from` to a port on another machine. */
export type NodeConnection = ValueOf<typeof nodeConnection>;

const digestReport = v.object({ node: v.string(), digest: v.string() });

/** Two digests (hashes) of the applied state that differ at the same log index. */
export const divergence = v.object({
  group: v.optional(v.string()),
  index: v.number(),
  reports: v.tuple([digestReport, digestReport]),
});

const logMatch = v.object({
  kind: v.string(),
  node: v.string(),
  source: v.string(),
  line: v.number(),
  text: v.string(),
  /** The type and top frames of the error, if the line belongs to a stack trace. */
  stack: v.optional(v.string()),
  /** When a container printed the line. Only lines that fail the run have it. */
  timeNs: v.optional(v.number()),
});
export type LogMatch = ValueOf<typeof logMatch>;

export const nodeLogs = v.object({
  /** How many logs and lines were searched. */
  logs: v.number(),
  lines: v.number(),
  /** The first few distinct matching lines for each kind of anomaly, such as `crash`. */
  failing: v.array(logMatch),
  /** For each kind of anomaly, the number of further matching lines. */
  unlisted: numbersByName,
  /** The first line of each kind that looks like a failure, but does not make the run invalid. */
  suspicious: v.optional(v.array(logMatch)),
  /** The first line of each distinct programming error, unless those make the run invalid. */
  loggedErrors: v.optional(v.array(logMatch)),
});
export type NodeLogsValue = ValueOf<typeof nodeLogs>;

export const nodeTraces = v.object({
  nodes: strings,
  lines: v.number(),
  /** The nodes whose traces have gaps. Steps are not checked from a gap until the next restart. */
  incomplete: strings,
  /**
   * For each rule, the events that it needs but that no trace had. Present only for a system whose
   * traces are allowed to omit some kinds of events.
   */
  missingEvents: v.optional(v.record(v.string(), strings)),
  /** Why traces were unusable. */
  problems: v.optional(strings),
});
export type CheckedTraces = ValueOf<typeof nodeTraces>;

/** A request or a cron job that did not finish. */
export const hang = v.object({
  node: v.string(),
  /** Such as `POST /orders`. Absent for a cron job. */
  request: v.optional(v.string()),
  /** How long the request or job had been running when the event was recorded. */
  ageNs: v.number(),
  /** A half-open connection that may be the reason, such as `its connection to db:5432`. */
  halfOpen: v.optional(v.string()),
});

const discardedChange = v.variant('operation', [
  v.object({
    operation: v.picklist(['write', 'torn-write', 'truncate', 'create', 'remove']),
    path: v.string(),
    count: v.number(),
  }),
  v.object({ operation: v.literal('rename'), path: v.string(), newPath: v.string(), count: v.number() }),
]);
/** The changes that a power cut has undone on one node. See base/ports/conditions.ts. */
export const discardedChanges = v.array(discardedChange);
