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

/**
 * Describes one kind of operation, `f`, for the liveness checks.
 * - `local`: it depends on only one node, so its success does not show that the cluster works.
 * - `mayBlock`: it may wait for another client, so a timeout is no error.
 * - `releasedBy`: it locks its key, and the named operation unlocks the key.
 * - `declines`: the error codes that are normal results, such as `sold-out`.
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
  /** `silent` means that the node is not responding. */
  role: v.picklist(['leader', 'follower', 'silent']),
  /** Null if the system has no terms. */
  term: asReported<number | null>(),
  /**
   * Present only if the node's status was checked against Raft's invariants. Null if the node
   * reports no commit index.
   */
  commitIndex: v.optional(asReported<number | null>()),
});
export type NodeRole = ValueOf<typeof nodeRole>;

/** The result of a hard case: a sequence of faults that aims at one difficult situation of Raft. */
export const hardCase = v.object({
  /** Such as `lagging-candidate`. */
  name: v.string(),
  /** Describes the situation, such as `a node stops in the middle of an election`. */
  title: v.string(),
  /** Whether the nodes' status or the clients showed the situation. */
  reached: v.boolean(),
  /** Says how the cluster reacted, or else why the situation was not reached. */
  outcome: v.string(),
  /** The names of the injected faults, in order. Empty if the case was never attempted. */
  faults: strings,
});
export type HardCaseValue = ValueOf<typeof hardCase>;

/** A hard case has this outcome if the run had no time to finish it. */
export const outOfTime = 'the run ended first';

/** A violation of a protocol rule (`checker/protocol.ts`). `entry` is a log index. */
export const brokenRule = v.object({
  rule: v.string(),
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

export const machineLoad = v.object({
  /** The worst timer delay, for the `controller` and for each node's machine. */
  timersLateMs: numbersByName,
  /** The time that each node spent waiting for a CPU, if the kernel reports it. */
  processorWaitMs: numbersByName,
  /** The latency of a small synced disk write on each node's machine. */
  diskWriteMs: numbersByName,
  /** The share of time that processes were stalled (Linux PSI), if the kernel reports it. */
  pressurePercent: asReported<Record<'cpu' | 'io' | 'memory', number> | null>(),
});
export type MachineLoadValue = ValueOf<typeof machineLoad>;

/** The part of a node's status that can explain why the cluster did not recover. */
export interface ReportedState {
  readonly isLeader: boolean;
  readonly leader?: string | null | undefined;
  readonly term?: number;
  readonly lastIndex?: number | undefined;
  readonly commitIndex?: number | undefined;
  readonly matchIndexes?: Readonly<Record<string, number>> | null | undefined;
  readonly members?: readonly { readonly id: string; readonly role: string }[];
}

const unresponsiveNode = v.object({
  /** The error from the last operation sent to the node. */
  error: v.string(),
  /** The last lines that the node printed. */
  output: v.string(),
  /** Present if the node exited for good, in which case the run stopped waiting for it. */
  exited: v.optional(v.literal(true)),
});
export type UnresponsiveNode = ValueOf<typeof unresponsiveNode>;

/**
 * The result of waiting for all nodes to serve clients again. The optional collections of nodes are
 * absent if they are empty.
 */
export const recovery = v.object({
  timeoutMs: v.number(),
  recovered: v.boolean(),
  /** How long each node took to respond, or null if it never did. */
  answeredAfterMs: v.record(v.string(), v.nullable(v.number())),
  /** The nodes that did not respond. */
  silent: v.optional(v.record(v.string(), unresponsiveNode)),
  /** The nodes that had exited, if they were a majority. The wait then ended early. */
  exitedMajority: v.optional(strings),
  /** The nodes that were still crashing and being restarted after the timeout. */
  crashLooping: v.optional(strings),
  /** The nodes that declined every operation until the timeout, for example with "sold out". */
  declining: v.optional(strings),
  /**
   * The nodes that responded only with `NotLeader`, and report no commit index to show that they
   * have caught up.
   */
  redirecting: v.optional(strings),
  /** The nodes whose files a fault has damaged for good. They need not respond. */
  damaged: v.optional(strings),
  /** The node whose replacement could not be finished, and why. */
  unreplaced: v.optional(v.object({ node: v.string(), reason: v.string() })),
  /** Each node's state when the wait ended, or null for no response. Absent if all recovered. */
  states: v.optional(v.record(v.string(), asReported<ReportedState | null>())),
  /** The time until all nodes were voters. Null if they never were, and absent if not checked. */
  membersAfterMs: v.nullish(v.number()),
});
export type RecoveryValue = ValueOf<typeof recovery>;

const failingOperation = v.object({
  node: v.string(),
  f: v.string(),
  /** Present if only operations on this key failed, while other keys were served. */
  key: v.optional(v.string()),
  failed: v.number(),
  attempted: v.number(),
  /** The last error. */
  code: v.string(),
  message: v.string(),
});
/** A kind of operation that a node still failed when its time to recover was over. */
export type FailingOperation = ValueOf<typeof failingOperation>;

/** Describes final reads that never succeeded. */
export const unread = v.object({
  durationNs: v.number(),
  /** Empty if the reads only ran out of time. */
  failing: v.array(failingOperation),
});

/**
 * The result of the closing phase, in which the load resumes without faults until there is a
 * *window*: a period in which no operation fails.
 */
export const closing = v.object({
  durationNs: v.number(),
  /** Empty if there was a window without failures, or the phase was cut short. */
  failing: v.array(failingOperation),
  window: v.nullable(
    v.object({
      served: v.number(),
      earlierFailures: v.number(),
      /** Whether failures made the load fall back to one operation at a time. */
      isReduced: v.boolean(),
      /**
       * The nodes that served nothing in the window, and the kinds of operation that did not
       * succeed in it.
       */
      untestedNodes: strings,
      untestedKinds: strings,
    }),
  ),
});
export type ClosingValue = ValueOf<typeof closing>;

/** The result of repeating an operator's action, such as a snapshot, in the closing phase. */
export const closingAction = v.object({
  name: v.string(),
  /** An action is `excused` if it kept failing, but nothing shows that it had to succeed. */
  outcome: v.picklist(['succeeded', 'failed', 'excused', 'cut-short']),
  attempts: v.number(),
  durationNs: v.number(),
  /** This is the error of the last attempt. */
  error: v.nullable(v.string()),
});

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

/**
 * How a wait for lagging nodes or subscriptions ended.
 * - `converged`: all caught up.
 * - `timeout`: they made no progress for the whole timeout.
 * - `interrupted`: the run was asked to stop.
 * - `unresponsive`: a node could not be read, or most nodes had exited.
 * - `progressing`: they were still catching up when the overall time limit was reached.
 * - `overloaded`: like `timeout`, but the machine was too slow for the system to be blamed.
 */
export const convergenceOutcome = v.picklist([
  'converged',
  'timeout',
  'interrupted',
  'unresponsive',
  'progressing',
  'overloaded',
]);
export type ConvergenceOutcome = ValueOf<typeof convergenceOutcome>;

/** Describes a wait that ended before every node's commit index had caught up. */
export const commitLag = v.object({
  outcome: convergenceOutcome,
  /** How long the nodes were allowed to make no progress. */
  timeoutMs: v.number(),
  /** The highest commit index that a node reported when the wait began. */
  goal: v.number(),
  /** The last commit index of each node that did not reach the goal. */
  behind: v.record(v.string(), v.number()),
});

const digestReport = v.object({ node: v.string(), digest: v.string() });

/** Two digests (hashes) of the applied state that differ at the same log index. */
export const divergence = v.object({ index: v.number(), reports: v.tuple([digestReport, digestReport]) });

/** The result of comparing the nodes' digests after the load has stopped. */
export const replicasAtRest = v.object({
  outcome: convergenceOutcome,
  /** How long the nodes were allowed to make no progress. */
  timeoutMs: v.number(),
  /** The last applied index of each node. */
  indexes: v.record(v.string(), v.number()),
  /** The nodes whose final state could not be compared with any other node's. */
  uncompared: v.array(v.string()),
  /** Why digests are missing. */
  errors: v.array(v.string()),
});

export const finalCheckOutcome = v.object({
  name: v.string(),
  /** The number of violations, or null if the check could not run. */
  violations: v.nullable(v.number()),
  /** The first violations, or the reason why the check could not run. */
  detail: v.string(),
});
/** The last attempt of one final check. */
export type FinalCheckOutcome = ValueOf<typeof finalCheckOutcome>;

const logMatch = v.object({
  kind: v.string(),
  node: v.string(),
  source: v.string(),
  line: v.number(),
  text: v.string(),
});
export type LogMatch = ValueOf<typeof logMatch>;

export const nodeLogs = v.object({
  /** How many logs and lines were searched. */
  logs: v.number(),
  lines: v.number(),
  /** The first few matching lines for each kind of anomaly, such as `crash`. */
  failing: v.array(logMatch),
  /** For each kind of anomaly, the number of further matching lines. */
  unlisted: numbersByName,
  /** The first line of each kind that looks like a failure, but does not make the run invalid. */
  suspicious: v.optional(v.array(logMatch)),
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

/** The result of waiting for each open watch or consumer to deliver a *marker*, a last write. */
export const subscriptions = v.union([
  /** Why there was no marker to wait for. */
  v.object({ problem: v.string() }),
  v.object({
    outcome: convergenceOutcome,
    timeoutMs: v.number(),
    /** How many subscriptions delivered their markers, and how many ended with an error instead. */
    reached: v.number(),
    ended: v.number(),
    behind: v.array(v.object({ node: v.string(), description: v.string(), idleMs: v.number() })),
  }),
]);
