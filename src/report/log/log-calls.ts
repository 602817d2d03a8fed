// Translates clients' calls on ordered logs into one form, so that the report describes and draws
// them all alike. See "Ordered logs" in docs/concepts/checkers.md.
//
// There are three kinds of logs, each with its own checker and its own word for a place in the log:
// - `total-order` checks broadcast messages, which have positions.
// - `log` checks Kafka-style sends and polls, whose records have *offsets*.
// - `watch` checks etcd-style updates and watches, whose changes have revisions.

import { isRecord, ownValue, recordOf } from '../../base/value-checks.ts';
import { isMarkedFinal } from '../../checker/invariants/values.ts';
import { readBy } from '../../checker/log/agreement.ts';
import { isIntegerFrom } from '../../checker/log/calls.ts';
import { quote } from '../../checker/log/log.ts';
import { type MicroOp, parseMicroOps, withResults } from '../../checker/log/micro-ops.ts';
import { parseDeliveries, parseRequest } from '../../checker/log/total-order.ts';
import { parseResponses, type WatchResponse } from '../../checker/log/watch.ts';
import { type Operation, type Pair, RejectedOperationError } from '../../history/operation.ts';

/** What a call says about one position of one log. */
export interface Fact {
  /**
   * `ack` acknowledges a write, and `delivery` gives an entry to a reader. `end` is the result of a
   * read of the log's end, and `start` is where a `seek` or a `watch` begins to read. As in etcd,
   * `progress` is a watch's progress notification, `compacted` cancels a watch, and `compact` is a
   * request to compact the log.
   */
  readonly kind: 'ack' | 'delivery' | 'end' | 'start' | 'progress' | 'compacted' | 'compact';
  /** Identifies the log, if the history has several. */
  readonly key?: string | undefined;
  readonly position: number;
  readonly value?: unknown;
  /** For a watch event or an update, the key in the key-value store that changed to `value`. */
  readonly changed?: string;
  /**
   * An `events` call returns several watch responses. This is the index of the one with this fact.
   */
  readonly response?: number;
}

export interface LogCall {
  readonly unit: 'position' | 'offset' | 'revision';
  /**
   * The name of the node, consumer or watcher that read. Undefined for a write or a read of the
   * log's end.
   */
  readonly reader?: string | undefined;
  /** Whether the call is one of the final reads at the end of the run. */
  readonly isFinal?: boolean;
  /** The facts, in the order in which the response has them. */
  readonly facts: readonly Fact[];
}

type Parser = (invocation: Operation, completion: Operation) => LogCall | null;

const parsers: Readonly<Record<string, Parser>> = {
  broadcast,
  deliveries,
  poll: transaction,
  txn: transaction,
  seek,
  update,
  events,
  // A `send` whose value is a list of micro-operations is a Kafka-style transaction. Any other
  // `send` is a client session's attempt to broadcast a message.
  send: (invocation, completion) => (Array.isArray(invocation.value) ? transaction : broadcast)(invocation, completion),
  'read-end': ({ key }, { value }) => ({ unit: 'position', facts: factAt(value, 'end', key) }),
  compact: ({ value }) => ({ unit: 'revision', facts: factAt(value, 'compact') }),
  watch: (invocation, completion) => ({
    unit: 'revision',
    reader: readBy('watcher', invocation, completion).reader,
    facts: factAt(recordOf(invocation.value)['from'], 'start'),
  }),
};

/** Returns null unless the call succeeded, and has the name and the form of a call on a log. */
export function parseLogCall({ invocation, completion }: Pair): LogCall | null {
  const parse = ownValue(parsers, invocation.f);
  return parse === undefined || completion?.type !== 'ok' ? null : unlessMalformed(() => parse(invocation, completion));
}

/**
 * Returns the result of `parse`, or null if it rejects the operation as malformed. That is no error
 * here, because workloads without a log use the same operation names.
 */
export function unlessMalformed<Result>(parse: () => Result): Result | null {
  try {
    return parse();
  } catch (thrown) {
    if (thrown instanceof RejectedOperationError) {
      return null;
    }
    throw thrown;
  }
}

/** Keys are compared as strings, because a poll's result has them as property names. */
export function logKey(key: unknown): string | undefined {
  return typeof key === 'string' || typeof key === 'number' ? String(key) : undefined;
}

/** Formats what was acknowledged or delivered, such as `"m1"`, `"a"=7` or `delete "a"`. */
export function formatEntry({ value, changed }: Fact): string {
  if (changed === undefined) {
    return quote(value);
  }
  return value === null ? `delete ${quote(changed)}` : `${quote(changed)}=${quote(value)}`;
}

function factAt(position: unknown, kind: Fact['kind'], key?: Operation['key']): Fact[] {
  return isIntegerFrom(0, position) ? [{ kind, key: logKey(key), position }] : [];
}

function broadcast({ key }: Operation, completion: Operation): LogCall | null {
  const { message, position } = recordOf(completion.value);
  if (typeof message !== 'string' || !isIntegerFrom(1, position)) {
    return null;
  }
  return { unit: 'position', facts: [{ kind: 'ack', key: logKey(key), position, value: message }] };
}

/** Parses a read of the messages that a node has delivered. `boot` counts the node's starts. */
function deliveries(invocation: Operation, completion: Operation): LogCall {
  const { node, boot, from, messages } = parseDeliveries(completion);
  const key = logKey(invocation.key);
  return {
    unit: 'position',
    reader: boot === 1 ? node : `${node} (boot ${boot})`,
    isFinal: parseRequest(invocation, completion).isFinal,
    facts: messages.map((value, offset) => ({ kind: 'delivery', key, position: from + offset, value })),
  };
}

/** Parses a Kafka-style call, which is a list of micro-operations: sends and polls. */
function transaction(invocation: Operation, completion: Operation): LogCall | null {
  const microOps = withResults(parseMicroOps(invocation), completion);
  const facts = microOps.flatMap(microOpFacts);
  if (!microOps.some((microOp) => microOp.f === 'poll' && microOp.batches !== undefined)) {
    return facts.length === 0 ? null : { unit: 'offset', facts };
  }
  return {
    unit: 'offset',
    reader: readBy('consumer', invocation, completion).reader,
    isFinal: isMarkedFinal({ invocation, completion }),
    facts,
  };
}

function microOpFacts(microOp: MicroOp): Fact[] {
  if (microOp.f === 'send') {
    const { ack } = microOp;
    return ack === undefined ? [] : [{ kind: 'ack', key: ack.key, position: ack.offset, value: ack.value }];
  }
  return (microOp.batches ?? []).flatMap(([key, records]) =>
    records.map(([position, value]): Fact => ({ kind: 'delivery', key, position, value })),
  );
}

function seek(invocation: Operation, completion: Operation): LogCall {
  return {
    unit: 'offset',
    reader: readBy('consumer', invocation, completion).reader,
    facts: Object.entries(recordOf(invocation.value)).flatMap(([key, offset]) => factAt(offset, 'start', key)),
  };
}

/** Parses an etcd-style update. If it changed nothing, its revision only shows the log's end. */
function update(_invocation: Operation, completion: Operation): LogCall | null {
  const { revision: position, changes } = recordOf(completion.value);
  if (!isIntegerFrom(0, position) || !isRecord(changes)) {
    return null;
  }
  const acks = Object.entries(changes).map(([changed, value]): Fact => ({ kind: 'ack', position, changed, value }));
  return { unit: 'revision', facts: acks.length > 0 ? acks : factAt(position, 'end') };
}

function events(invocation: Operation, completion: Operation): LogCall {
  return {
    unit: 'revision',
    reader: readBy('watcher', invocation, completion).reader,
    isFinal: isMarkedFinal({ invocation, completion }),
    facts: parseResponses(completion).flatMap(watchFacts),
  };
}

function watchFacts(message: WatchResponse, response: number): Fact[] {
  if ('events' in message) {
    return message.events.map(([position, changed, value]) => ({
      kind: 'delivery',
      position,
      changed,
      value,
      response,
    }));
  }
  return 'progress' in message ? factAt(message.progress, 'progress') : factAt(message.compacted, 'compacted');
}
