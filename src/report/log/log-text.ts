// Describes client operations on an ordered log, such as a Kafka partition or the updates that an
// etcd watch follows, for the report's tables and sequence diagrams.
//
// A call's result is parsed into facts. Each says something about one position in the log, such as
// that a write was acknowledged there (`ack`) or that a reader received the entry (`delivery`). The
// call's `unit` is the system's word for a position, such as `offset` or `revision`.

import { isDeepStrictEqual } from 'node:util';
import { abbreviate, formatCount } from '../../base/format.ts';
import { quote } from '../../checker/log/log.ts';
import { parseMicroOps } from '../../checker/log/micro-ops.ts';
import { transactionFunctions } from '../../checker/log/offsets.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import { logPositionOf } from '../anomaly-descriptions.ts';
import { type Fact, formatEntry, type LogCall, logKey, parseLogCall, unlessMalformed } from './log-calls.ts';

const maxListedFacts = 4;

/**
 * Describes the sends and polls in a Kafka `send`, `poll` or `txn`. Returns null for other
 * operations.
 */
export function describeLogRequest(invocation: Operation): string | null {
  const { f } = invocation;
  const microOps = transactionFunctions.includes(f) ? unlessMalformed(() => parseMicroOps(invocation)) : null;
  const parts = microOps?.map((microOp, index) => {
    // The operation's name precedes the description, so it is not repeated.
    const name = index === 0 && microOp.f === f ? '' : microOp.f;
    return microOp.f === 'send' ? `${name} ${quote(microOp.value)} to key ${quote(microOp.key)}`.trimStart() : name;
  });
  return parts?.join(', ') ?? null;
}

/**
 * Describes a result, such as `key "k": 7 at offset 12, 8 at offset 14`. Returns null if the call
 * does not use a log, or is of a kind whose raw result is readable enough.
 */
export function describeLogResult(pair: Pair): string | null {
  const call = [...transactionFunctions, 'update', 'events', 'read-end'].includes(pair.invocation.f)
    ? parseLogCall(pair)
    : null;
  if (call === null) {
    return null;
  }
  const { facts, unit, isFinal } = call;
  const omitted = Math.max(0, facts.length - maxListedFacts);
  // Always keep the last fact, because it shows how far the reader has got.
  const listed = facts.toSpliced(maxListedFacts - 1, omitted);
  const parts = listed.map((fact, index) => {
    const isNewKey = unit === 'offset' && fact.key !== listed[index - 1]?.key;
    // If the call also reads, distinguish the entries that it sent from those that it received.
    const verb = fact.kind === 'ack' && call.reader !== undefined ? 'sent ' : '';
    return `${isNewKey ? `key ${quote(fact.key)}: ` : ''}${verb}${describeFact(fact, unit)}`;
  });
  if (omitted > 0) {
    parts.splice(-1, 0, `… ${formatCount(omitted)} more`);
  }
  return `${parts.join(', ') || 'nothing'}${isFinal ? ' (final read)' : ''}`;
}

function describeFact(fact: Fact, unit: LogCall['unit']): string {
  const place = `${unit} ${fact.position}`;
  switch (fact.kind) {
    case 'end':
      return `the latest ${unit} in the log is ${fact.position}`;
    case 'progress':
      return `progress to ${place}`;
    case 'compacted':
      return `cancelled as compacted at ${place}`;
    default:
      return `${formatEntry(fact)} at ${place}`;
  }
}

/**
 * Returns notes on a read: what it returned at the anomaly's position, and whether the entry that
 * the anomaly is about is missing or at another position.
 */
export function logHighlights(pair: Pair, anomaly: Anomaly): string[] {
  const position = logPositionOf(anomaly);
  const call = position === null ? null : parseLogCall(pair);
  const { key, message } = anomaly.details ?? {};
  const delivered = call?.facts.filter((fact) => fact.kind === 'delivery' && fact.key === logKey(key)) ?? [];
  if (call === null || delivered.length === 0) {
    return [];
  }

  const there = delivered.filter((fact) => fact.position === position);
  const entries = abbreviate(there, maxListedFacts, formatEntry).join(', ');
  const notes = [`at ${call.unit} ${position}: ${entries || 'nothing'}`];
  // `message` is the entry that the anomaly is about. Do not look for it in the result of a watch,
  // whose unit is `revision`: an update arrives as one event per key, so no delivery equals it.
  if (message === undefined || call.unit === 'revision') {
    return notes;
  }

  const copies = delivered.filter(({ value }) => isDeepStrictEqual(value, message));
  const elsewhere = copies.find((fact) => fact.position !== position);
  if (copies.length === 0) {
    notes.push(`${quote(message)} is not among them`);
  } else if (elsewhere !== undefined) {
    notes.push(`${quote(message)} is at ${call.unit} ${elsewhere.position}`);
  }
  return notes;
}
