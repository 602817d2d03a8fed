// The report explains an anomaly with a diagram of what the nodes did, drawn from their traces.
// Traces are too long to show in full, so this file chooses a focus: the client operations and the
// time range that matter for the diagram.
//
// An anomaly *cites* the operations that prove it, by their indices in the history.

import { isProtocolRule, type RuleViolation } from '../../checker/protocol.ts';
import type { Anomaly, Finding, Results } from '../../checker/verdict.ts';
import { eventsOf } from '../../history/events.ts';
import { nodesWith } from '../../history/fault-events.ts';
import { isRead } from '../../history/micro-ops.ts';
import { indicesOf, type Operation, type Pair, writtenValue } from '../../history/operation.ts';
import { type TraitTable, traitsOf } from '../../history/operation-traits.ts';
import type { AnomalyFocus } from '../../system/explanation.ts';
import { logPositionOf } from '../anomaly-descriptions.ts';
import type { AnalyzedHistory } from '../input.ts';
import { findFinalFaults } from '../timeline/phases.ts';
import { stallOf, stallOfUnknown } from './stall.ts';

/**
 * The maximum number of an anomaly's operations in the explanation. An anomaly may cite hundreds,
 * but the first few prove it.
 */
const maxOperations = 8;
/** The number of earlier writes that are shown to explain a read. */
const maxRelatedWrites = 6;
/** The maximum number of each finding's operations in the diagram of the whole run. */
const maxSampled = 16;

/**
 * Returns the operations and the time range that an anomaly's explanation is about. `allPairs` are
 * all of the run's operations.
 */
export function chooseFocus(
  anomaly: Anomaly,
  operations: readonly Operation[],
  allPairs: readonly Pair[],
): AnomalyFocus {
  const traits = traitsOf(operations);
  const cited = new Set(anomaly.operations);
  const pairs = allPairs.filter((pair) => indicesOf(pair).some((index) => cited.has(index)));
  const clientPairs = pairs.filter(({ invocation }) => invocation.process !== 'nemesis').slice(0, maxOperations);
  const rule = findRuleViolation(anomaly, pairs);

  // A violation that was found in the traces is recorded later, so use the time
  // at which it happened, `rule.timeNs`.
  const times =
    rule?.timeNs === undefined ? anomaly.operations.flatMap((index) => operations[index]?.time ?? []) : [rule.timeNs];
  const starts = clientPairs.flatMap(({ invocation }) => invocation.time ?? []);
  const ends = clientPairs.flatMap(({ completion }) => completion?.time ?? []);
  const lastNs = operations.at(-1)?.time ?? 0;
  const timestamps = [...times, ...starts, ...ends];
  // Only anomalies of append-only workloads, such as Kafka's, have a log position. An append
  // overwrites nothing, so the other writes to the key would not help to explain them.
  const related = logPositionOf(anomaly) === null ? relatedWrites(anomaly, allPairs, clientPairs, traits) : [];

  const untilNs = timestamps.length === 0 ? lastNs : Math.max(...timestamps);
  const stall = stallOf(anomaly, operations, untilNs);

  return {
    anomaly,
    stall,
    fromNs: timestamps.length === 0 ? lastNs : Math.min(...timestamps),
    untilNs: Math.max(untilNs, stall?.untilNs ?? untilNs),
    rule,
    traits,
    operations: [...related, ...clientPairs],
    cited: new Set(clientPairs.flatMap(indicesOf)),
  };
}

export function withStoppedNodes(focus: AnomalyFocus, { results, operations }: AnalyzedHistory): AnomalyFocus {
  const faults = [...results.faults, ...findFinalFaults(operations)];
  const stops = [
    ...faults.map((fault) => ({ timeNs: fault.startTime, nodes: nodesWith(fault, 'down') })),
    ...eventsOf(operations, 'node-crash').map(({ time = 0, value }) => ({ timeNs: time, nodes: [value.node] })),
  ];
  // If no read is cited, as for a queue, the loss may have happened at any later time.
  const hasRead = focus.operations.some(({ invocation }) => focus.traits.isRead(invocation));
  const during = stops.filter(({ timeNs }) => timeNs >= focus.fromNs && (timeNs <= focus.untilNs || !hasRead));
  return { ...focus, stoppedNodes: during.flatMap(({ nodes }) => nodes) };
}

/**
 * Returns a focus on the stall that made the verdict unknown. The list is empty if there is no such
 * stall.
 */
export function unknownVerdictFocus(results: Results, operations: readonly Operation[]): AnomalyFocus[] {
  const isUnknown = results.valid === 'unknown' && results.findings.length === 0;
  const stall = isUnknown ? stallOfUnknown(results, operations) : undefined;
  if (stall === undefined) {
    return [];
  }
  const anomaly = { kind: 'unknown', sentence: results.summary, operations: [] };
  const { fromNs, untilNs } = stall;
  return [
    { anomaly, stall, fromNs, untilNs, rule: null, operations: [], cited: new Set(), traits: traitsOf(operations) },
  ];
}

/**
 * Returns the focus for the diagram of the whole run. It contains an evenly spaced sample of the
 * client operations that each finding cites.
 */
export function wholeRunFocus(
  findings: readonly Finding[],
  history: readonly Operation[],
  allPairs: readonly Pair[],
): AnomalyFocus {
  const sampled = new Set(findings.flatMap(({ operations }) => sampleEvenly(operations)));
  const operations = allPairs.filter(
    (pair) => pair.invocation.process !== 'nemesis' && indicesOf(pair).some((index) => sampled.has(index)),
  );
  const cited = new Set(operations.map(({ invocation }) => invocation.index));

  // The whole run has no single anomaly, so it gets a placeholder that matches nothing.
  const anomaly = { kind: '', sentence: '', operations: [] };
  return {
    anomaly,
    fromNs: 0,
    untilNs: Number.POSITIVE_INFINITY,
    rule: null,
    operations,
    cited,
    traits: traitsOf(history),
  };
}

function sampleEvenly(indices: readonly number[]): number[] {
  const stride = Math.ceil(indices.length / maxSampled);
  return indices.filter((_, position) => position % stride === 0);
}

/**
 * Returns the most recent writes to an anomaly's key that the anomaly does not cite itself. They
 * show where the values in its reads came from. If the anomaly already cites several writes, or one
 * write that has a `key` field, another write is added only if a cited read returned its value.
 */
function relatedWrites(
  { details }: Anomaly,
  allPairs: readonly Pair[],
  cited: readonly Pair[],
  traits: TraitTable,
): Pair[] {
  const key = details?.['key'] ?? cited.find(({ invocation }) => invocation.key !== undefined)?.invocation.key;
  const writes = cited.filter(({ invocation }) => !traits.isRead(invocation));
  const citesEnoughWrites = writes.length > 1 || writes[0]?.invocation.key !== undefined;
  // Without keys, a write is related to a read only if the read returned the written value.
  const needsValue = key === undefined || citesEnoughWrites;
  const valuesRead = new Set(
    cited.filter(({ invocation }) => traits.isRead(invocation)).map(({ completion }) => completion?.value),
  );

  const untilNs = Math.max(...cited.map(({ invocation, completion }) => (completion ?? invocation).time ?? 0));
  const earlierWrites = allPairs
    .filter(
      ({ invocation }) =>
        invocation.process !== 'nemesis' && !traits.isRead(invocation) && keysWritten(invocation).includes(key),
    )
    .filter(({ invocation, completion }) => completion?.type !== 'fail' && (invocation.time ?? 0) <= untilNs);
  const uncited = earlierWrites.filter((pair) => !cited.includes(pair));
  const related = needsValue ? uncited.filter(({ invocation }) => valuesRead.has(writtenValue(invocation))) : uncited;
  return related.slice(-maxRelatedWrites);
}

function keysWritten({ key, value }: Operation): readonly unknown[] {
  if (key !== undefined || !Array.isArray(value)) {
    return [key];
  }
  // A transaction is a list of `[function, key, value]`.
  return value.flatMap((part: unknown) => (Array.isArray(part) && !isRead(part) ? [part[1]] : []));
}

/** The violation of a protocol invariant that an anomaly reports, or null for other anomalies. */
function findRuleViolation({ kind }: Anomaly, pairs: readonly Pair[]): RuleViolation | null {
  const [event] = eventsOf(
    pairs.flatMap(({ completion }) => completion ?? []),
    'broken-rule',
  );
  return isProtocolRule(kind) && event !== undefined ? { ...event.value, rule: kind } : null;
}
