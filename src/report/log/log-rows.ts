// The report draws a picture of each anomaly in a log that clients see: a broadcast order, a Kafka
// partition or an etcd watch stream. This file chooses the responses in that picture: those that
// the anomaly cites, the previous response of each of their readers (nodes, consumers or watchers),
// and the responses of a few other readers for comparison.
//
// A fact's kind is, among others, `ack` for an acknowledged write, `delivery` for an entry that a
// reader got, `start` for where a seek or watch begins, `compact` for a compaction, or `compacted`
// for a watch that a compaction cancelled. A *call* is a successful operation, and a `key` names a
// log.

import { binarySearch } from '../../base/binary-search.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import type { PairLookup } from '../sections/cited-operations.ts';
import { type Fact, type LogCall, logKey, parseLogCall } from './log-calls.ts';

const maxCitedCalls = 8;
const maxOtherReaders = 3;
const maxRowsPerCall = 4;
const maxAcksPerSide = 8;

/**
 * One row of the picture: a response, or a part of a response, whose facts are about one log and
 * whose positions never decrease.
 */
export interface Row extends LogCall {
  readonly pair: Pair;
  /** The history index of the completion. */
  readonly index: number;
  readonly isCited: boolean;
}

/**
 * The range of positions that a call mentions in one log. Only this range is indexed, because the
 * facts of all calls would take too much memory.
 */
interface Span {
  readonly pair: Pair;
  readonly kind: Fact['kind'];
  readonly reader: string | undefined;
  first: number;
  last: number;
}

interface Spans {
  /** The acknowledgements of writes, sorted by position. */
  readonly acks: Span[];
  /** All other calls, in the order of the history. */
  readonly others: Span[];
}

/** The calls of a history by log. They are parsed once, when the first picture needs them. */
export class LogIndex {
  readonly #operations: readonly Operation[];
  readonly #pairOf: PairLookup;
  #byKey: Map<string | undefined, Spans> | undefined;

  constructor(operations: readonly Operation[], pairOf: PairLookup) {
    this.#operations = operations;
    this.#pairOf = pairOf;
  }

  /** The rows for an anomaly at `position`, in the order of their completions. */
  rowsOf(anomaly: Anomaly, position: number): Row[] {
    const key = logKey(anomaly.details?.['key']);
    const pairs = new Set(anomaly.operations.flatMap((index) => this.#pairOf(index) ?? []));
    // An anomaly may cite many attempts to send one message. The latest attempts matter most.
    const succeeded = [...pairs].filter(({ completion }) => completion?.type === 'ok').slice(-maxCitedCalls);
    const cited = succeeded.flatMap((pair) => splitCall(pair, key, position, true));
    if (cited.length === 0) {
      return [];
    }

    const { others } = this.#spansOf(key);
    const related = [...cited.flatMap((row) => leadingTo(row, others)), ...otherReaders(cited, others, position)];
    const uncited = new Set(related.map(({ pair }) => pair).filter((pair) => !pairs.has(pair)));
    const context = [...uncited].flatMap((pair) => splitCall(pair, key, position, false));
    return [...cited, ...context].sort((a, b) => a.index - b.index);
  }

  /** The acknowledgements that are nearest to some positions. */
  acksAround(key: string | undefined, positions: readonly number[]): Fact[] {
    const { acks } = this.#spansOf(key);
    const near = positions.flatMap((position) => {
      const middle = binarySearch(0, acks.length, (index) => acks[index]!.first >= position);
      return acks.slice(Math.max(0, middle - maxAcksPerSide), middle + maxAcksPerSide);
    });
    return [...new Set(near.map(({ pair }) => pair))]
      .flatMap((pair) => parseLogCall(pair)?.facts ?? [])
      .filter((fact) => isAck(fact) && fact.key === key);
  }

  #spansOf(key: string | undefined): Spans {
    this.#byKey ??= indexSpans(this.#operations, this.#pairOf);
    return this.#byKey.get(key) ?? { acks: [], others: [] };
  }
}

function indexSpans(operations: readonly Operation[], pairOf: PairLookup): Map<string | undefined, Spans> {
  const byKey = new Map<string | undefined, Spans>();
  for (const { type, index } of operations) {
    const pair = type === 'ok' ? pairOf(index) : undefined;
    const call = pair && parseLogCall(pair);
    if (!pair || !call) {
      continue;
    }
    for (const { key, kind, position } of call.facts) {
      const { acks, others } = byKey.getOrInsertComputed(key, (): Spans => ({ acks: [], others: [] }));
      const spans = kind === 'ack' ? acks : others;
      const span = spans.at(-1);
      // The writes of one transaction may get positions that are far apart, so each has its own
      // span.
      if (span?.pair === pair && kind !== 'ack') {
        span.first = Math.min(span.first, position);
        span.last = Math.max(span.last, position);
      } else {
        spans.push({ pair, kind, reader: call.reader, first: position, last: position });
      }
    }
  }

  for (const { acks } of byKey.values()) {
    acks.sort((a, b) => a.first - b.first);
  }
  return byKey;
}

/**
 * Returns the calls that led up to a row: its reader's previous response, the call that began its
 * watch, and the compaction that may have cancelled that watch.
 */
function leadingTo({ reader, pair, index, unit, facts }: Row, spans: readonly Span[]): Span[] {
  if (reader === undefined || facts[0]?.kind === 'start') {
    return [];
  }
  const latest = (matches: (span: Span) => boolean): Span | undefined =>
    spans.findLast((span) => matches(span) && span.pair !== pair && span.pair.invocation.index < index);

  const found = [latest((span) => span.reader === reader)];
  // Only watches count positions in revisions.
  if (unit === 'revision') {
    found.push(latest((span) => span.reader === reader && span.kind === 'start'));
  }
  if (facts.some(({ kind }) => kind === 'compacted')) {
    found.push(latest(({ kind }) => kind === 'compact'));
  }
  return found.filter((span) => span !== undefined);
}

/**
 * Returns responses in which readers that the anomaly does not cite got the entry at `position`.
 */
function otherReaders(cited: readonly Row[], spans: readonly Span[], position: number): Span[] {
  const byReader = new Map<string, Span>();
  for (const span of spans) {
    const { reader, kind, first, last } = span;
    const isCovering = first <= position && position <= last && kind !== 'start';
    if (isCovering && reader !== undefined && !cited.some((row) => row.reader === reader)) {
      byReader.set(reader, span);
    }
  }
  // Keep only readers that got an entry at the position. A watcher of another key prefix rightly
  // gets none, but would seem to have skipped it.
  const delivers = ({ pair }: Span) =>
    parseLogCall(pair)?.facts.some((fact) => fact.kind === 'delivery' && fact.position === position);
  return [...byReader.values()].filter(delivers).slice(0, maxOtherReaders);
}

/**
 * Splits a call into rows, starting a new row wherever its positions go back. Returns the first row
 * that reaches `position`, and a few rows after it.
 */
function splitCall(pair: Pair, key: string | undefined, position: number, isCited: boolean): Row[] {
  const call = parseLogCall(pair);
  if (call === null) {
    return [];
  }
  const runs: Fact[][] = [[]];
  for (const fact of call.facts.filter((candidate) => candidate.key === key)) {
    const previous = runs.at(-1)!.at(-1);
    if (previous !== undefined && (goesBack(previous, fact) || isAck(previous) !== isAck(fact))) {
      runs.push([]);
    }
    runs.at(-1)!.push(fact);
  }

  const reaching = runs.findIndex((facts) => facts.some((fact) => fact.position >= position));
  const start = reaching < 0 ? runs.length - 1 : reaching;
  const { index } = pair.completion!;
  return runs.slice(start, start + maxRowsPerCall).map((facts) => {
    const isFinal = call.isFinal === true && facts === runs.at(-1);
    return { ...call, reader: facts.some(isAck) ? undefined : call.reader, facts, isFinal, pair, index, isCited };
  });
}

/** Whether a fact acknowledges a write. A transaction's writes and reads get separate rows. */
function isAck({ kind }: Fact): boolean {
  return kind === 'ack';
}

/**
 * Whether a fact returns to a position that was already passed. A second delivery at the same
 * position counts too, unless both are events of one watch response.
 */
function goesBack(previous: Fact, { kind, position, response }: Fact): boolean {
  if (position !== previous.position) {
    return position < previous.position;
  }
  return kind === 'delivery' && (response === undefined || response !== previous.response);
}
