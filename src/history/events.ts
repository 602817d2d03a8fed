// Harness events: what the harness itself did or saw during a run, apart from injecting faults.
// They are part of the history, so that a run can be checked from that file alone.
//
// An event is two operations of the process `nemesis`. The invocation marks its beginning, and may
// name a subject for people who read the file. The completion marks its end, and has the value:
//
//   {"type":"invoke","process":"nemesis","f":"node-role","value":{"node":"n1"}}
//   {"type":"info","process":"nemesis","f":"node-role","value":{"node":"n1","role":"leader",...}}
//
// Events are written and read only through this file, so a misspelt name or field does not compile.

import * as v from 'valibot';
import { begunEpisode, type Episode, playedEpisode } from './episode.ts';
import * as values from './event-values.ts';
import { type History, nemesisOperations } from './history.ts';
import type { NewOperation, Operation, RecordOperation } from './operation.ts';
import { convergenceOutcome, settlement } from './settlement.ts';

const noValue = v.optional(v.null());

/** Every event's name and the schema of its value, roughly in the order of a run. */
export const eventSchemas = {
  /** Says which of the workload's operations only read, may block, and so on. It comes first. */
  'operation-traits': v.array(values.operationTraits),
  /** Spans the end of startup, until every node has served a client. */
  'first-operations': noValue,
  /** A group has appeared, or has changed. */
  group: values.group,
  /** A node's reported role changed, or its commit index stalled. */
  'node-role': values.nodeRole,
  /** A node became the leader, discarded entries of its log, or caught up after lagging. */
  reaction: v.object({
    node: v.string(),
    group: v.optional(v.string()),
    kind: v.picklist(['elected', 'truncation', 'caught-up']),
  }),
  /** The commit index that each node last reported in a flat `status`, at most twice a second. */
  'commit-indexes': v.record(v.string(), v.number()),
  /**
   * A milestone was seen for the first time in the run: a node's status has the field
   * `snapshotIndex`, a node has a snapshot, or a node has caught up by installing one.
   */
  reached: v.picklist(['snapshotIndex', 'snapshot', 'catch-up']),
  /** Spans the steps of an episode, and the wait for the cluster to settle after them. */
  episode: playedEpisode,
  /** A pause in the load has just ended. */
  'load-pause': v.object({ durationNs: v.number() }),
  /** Spans about a second of real time, and records the worst delays on the host in that second. */
  'machine-load': values.machineLoad,
  /** A node exited, and no fault was the cause. */
  'node-crash': values.nodeCrash,
  /** A simulated service's node exited after SIGTERM. */
  shutdown: values.shutdown,
  /** A node violated one of Raft's invariants, or a rule for any `status`, for the first time. */
  'broken-rule': values.brokenRule,
  /** A database driver raised an error outside any operation. */
  'driver-error': values.driverError,
  /** A check of the history so far found its first anomaly, which had happened at `timeNs`. */
  anomaly: v.object({ kind: v.string(), sentence: v.string(), operations: v.array(v.number()), timeNs: v.number() }),
  /** A signal, such as Ctrl-C, stopped the run. */
  stopped: noValue,
  /** A wait for one condition of a cluster without faults has just ended. */
  settle: settlement,
  /** Spans the wait for every node to serve clients again, after all faults were healed. */
  recovery: noValue,
  /** The connections that the nodes had open after the recovery. */
  connections: v.array(values.nodeConnection),
  /** Spans final reads that are repeated until the replicas agree. */
  convergence: convergenceOutcome,
  /** Two digests of the applied state differ at the same index. */
  divergence: values.divergence,
  /**
   * Spans the closing phase, which resumes the load until a period passes without failures. More
   * final reads follow.
   */
  closing: noValue,
  /** Spans the repetition of the operator's actions that had worked. More final reads follow. */
  'closing-actions': noValue,
  /** Requests or cron jobs did not end, in a long wait after the final reads. */
  hangs: v.object({ waitedMs: v.number(), hangs: v.array(values.hang) }),
  /**
   * Spans the final SIGTERM. Names the nodes that had a stalled TCP connection when the grace
   * period ended.
   */
  'final-shutdown': v.object({ withStalledConnection: v.array(v.string()) }),
  /** Spans the kill and restart of these nodes. A second recovery and more reads follow. */
  'final-restart': v.array(v.string()),
  /**
   * The final restart cut the nodes' power right after new writes, instead of killing them. Says
   * for each of them what that discarded.
   */
  'final-power-cut': v.record(v.string(), values.discardedChanges),
  /** Warnings about what the run skipped, as for lack of a feature, or by an early end. */
  'not-tried': v.array(values.caveat),
  /** The nodes' logs were searched for lines that show a failure. */
  'node-logs': values.nodeLogs,
  /** The nodes' traces were checked for violations of Raft's invariants. */
  'node-traces': values.nodeTraces,
};

export type EventName = keyof typeof eventSchemas;
export type EventValue<Name extends EventName> = values.ValueOf<(typeof eventSchemas)[Name]>;

/** The completion of an event, with its typed value. */
export interface HarnessEvent<Name extends EventName> extends Operation {
  readonly value: EventValue<Name>;
}

/** Records the beginning of an event that takes time. */
export function beginEvent(record: RecordOperation, name: EventName, subject?: unknown): void {
  record({ type: 'invoke', process: 'nemesis', f: name, value: subject });
}

/** Records the end of an event that `beginEvent` has begun. */
export function endEvent<Name extends EventName>(record: RecordOperation, name: Name, value: EventValue<Name>): void {
  record({ type: 'info', process: 'nemesis', f: name, value });
}

/** Records an event that takes no time, such as a crash. */
export function recordEvent<Name extends EventName>(
  record: RecordOperation,
  name: Name,
  value: EventValue<Name>,
  subject?: unknown,
): void {
  beginEvent(record, name, subject);
  endEvent(record, name, value);
}

/** Whether an operation is the beginning or the end of the event `name`. */
export function isEvent({ process, f }: NewOperation, name: EventName): boolean {
  return process === 'nemesis' && f === name;
}

/** Whether an operation belongs to an event that final reads follow. */
export function precedesFinalReads(operation: NewOperation): boolean {
  return isEvent(operation, 'recovery') || isEvent(operation, 'closing') || isEvent(operation, 'closing-actions');
}

/** The events that recur throughout a run, and say nothing about its data. */
const routineEvents: readonly EventName[] = [
  'group',
  'node-role',
  'reaction',
  'commit-indexes',
  'episode',
  'load-pause',
  'machine-load',
  'node-crash',
  'shutdown',
  'settle',
];

export function isRoutineEvent(operation: NewOperation): boolean {
  return operation.process === 'nemesis' && routineEvents.some((name) => operation.f === name);
}

/** Whether an operation is the beginning of the event `name`. */
export function isEventStart(operation: NewOperation, name: EventName): boolean {
  return isEvent(operation, name) && operation.type === 'invoke';
}

/** Whether an operation is the end of the event `name`, and its value has the right type. */
export function isEventEnd<Name extends EventName>(
  operation: NewOperation,
  name: Name,
): operation is HarnessEvent<Name> {
  return isEvent(operation, name) && operation.type === 'info' && v.is(eventSchemas[name], operation.value);
}

/** Returns the completed events of one name, in history order. Malformed ones are skipped. */
export function eventsOf<Name extends EventName>(history: History, name: Name): HarnessEvent<Name>[] {
  return nemesisOperations(history).filter((operation) => isEventEnd(operation, name));
}

/** Returns the first operation of the event `name`, which may not have ended. */
export function firstEvent(history: History, name: EventName): Operation | undefined {
  return nemesisOperations(history).find((operation) => isEvent(operation, name));
}

/** Returns the last of `eventsOf`, if there is one. */
export function lastEvent<Name extends EventName>(history: History, name: Name): HarnessEvent<Name> | undefined {
  return nemesisOperations(history).findLast((operation) => isEventEnd(operation, name));
}

/** Returns the episodes that have begun, each with the operation that marks its beginning. */
export function episodesOf(history: History): (Operation & { readonly episode: Episode })[] {
  return nemesisOperations(history).flatMap((operation) =>
    isEventStart(operation, 'episode') && v.is(begunEpisode, operation.value)
      ? { ...operation, episode: operation.value.episode }
      : [],
  );
}

/** Returns the `settle` events of one condition, such as `nodes-serve`, in history order. */
export function waitsFor(history: History, condition: string): HarnessEvent<'settle'>[] {
  return eventsOf(history, 'settle').filter(({ value }) => value.condition === condition);
}

/**
 * Finds an event whose value has the wrong type, which `eventsOf` would silently skip. A run with
 * such an event must not be declared valid, because the event may have recorded a crash.
 */
export function findMalformedEvent(history: History): Operation | undefined {
  return nemesisOperations(history).find(
    ({ type, f, value }) => type === 'info' && isEventName(f) && !v.is(eventSchemas[f], value),
  );
}

export function isEventName(f: string): f is EventName {
  return Object.hasOwn(eventSchemas, f);
}
