// Parses the operations `send`, `poll` and `txn` of the checker for Kafka-like logs. The value of
// each is a list of *micro-operations*, such as `[["send","k",5],["poll"]]`.

import { stringify } from '../../base/stringify.ts';
import { isNumber, isRecord, recordOf } from '../../base/value-checks.ts';
import type { Operation } from '../../history/operation.ts';
import { isIntegerFrom, malformed } from './calls.ts';

export type LogRecord = readonly [offset: number, value: unknown];

export interface Send {
  readonly f: 'send';
  /** The key as a string, so that it matches the property names in a poll's result. */
  readonly key: string;
  readonly value: unknown;
  /**
   * The acknowledgement, if it has an offset. In a faulty system, its key or value may differ from
   * what was sent.
   */
  readonly ack?: { readonly key: string; readonly offset: number; readonly value: unknown };
}

export interface Poll {
  readonly f: 'poll';
  /** The result, if the completion has one. */
  readonly batches?: readonly (readonly [key: string, records: readonly LogRecord[]])[];
}

export type MicroOp = Send | Poll;

const microOpsProblem = 'the value must be a list of steps, each ["send",KEY,VALUE] or ["poll"]';

export function parseMicroOps(invocation: Operation): MicroOp[] {
  // A lone poll has no argument, so its invocation needs no value.
  const value = invocation.value ?? (invocation.f === 'poll' ? [['poll']] : []);
  if (!Array.isArray(value) || value.length === 0) {
    throw malformed(invocation, microOpsProblem);
  }
  return value.map((microOp: unknown) => {
    if (!Array.isArray(microOp) || microOp[0] !== 'poll') {
      return parseSend(invocation, microOp);
    }
    // A poll reads from the consumer's current offsets (its cursors), which a `seek` operation
    // sets. So refuse a poll whose argument maps keys to offsets. A map from keys to lists is
    // allowed: it is the poll's result, in histories that record invocation and completion as one
    // object.
    if (Object.values(recordOf(microOp[1])).some(isNumber)) {
      throw malformed(invocation, 'a poll continues at its cursors: record its offsets as a seek before it');
    }
    return { f: 'poll' };
  });
}

/**
 * Returns the micro-operations of an invocation with the results that its completion has for them.
 */
export function withResults(microOps: readonly MicroOp[], completion: Operation): MicroOp[] {
  const results: readonly unknown[] = Array.isArray(completion.value) ? completion.value : [];
  if (results.length > microOps.length || (results.length < microOps.length && completion.type === 'ok')) {
    throw malformed(completion, 'the value must repeat the steps of the invocation, with their results');
  }
  return microOps.map((microOp, index) => {
    if (index >= results.length) {
      return microOp;
    }
    return microOp.f === 'send' ? withAck(microOp, completion, results[index]) : parsePoll(completion, results[index]);
  });
}

export function isKey(value: unknown): value is string | number {
  return typeof value === 'string' || typeof value === 'number';
}

function parseSend(operation: Operation, microOp: unknown): Send {
  if (!Array.isArray(microOp) || microOp.length !== 3 || microOp[0] !== 'send' || !isKey(microOp[1])) {
    throw malformed(operation, microOpsProblem);
  }
  return { f: 'send', key: String(microOp[1]), value: microOp[2] };
}

function withAck(send: Send, completion: Operation, microOp: unknown): Send {
  const { key, value: result } = parseSend(completion, microOp);
  // The offset is unknown if the completion only repeats the value, or has `[null, VALUE]`.
  if (stringify(result) === stringify(send.value) || (Array.isArray(result) && result[0] === null)) {
    return send;
  }
  if (!isLogRecord(result)) {
    throw malformed(completion, 'the result of a send must be ["send",KEY,[OFFSET,VALUE]], with offsets starting at 0');
  }
  return { f: 'send', key: send.key, value: send.value, ack: { key, offset: result[0], value: result[1] } };
}

function parsePoll(completion: Operation, microOp: unknown): Poll {
  const problem = 'the result of a poll must be ["poll",{KEY:[[OFFSET,VALUE],...]}], with offsets starting at 0';
  const [f, byKey]: readonly unknown[] = Array.isArray(microOp) ? microOp : [];
  if (f === 'poll' && (byKey === undefined || byKey === null)) {
    return { f };
  }
  if (f !== 'poll' || !isRecord(byKey)) {
    throw malformed(completion, problem);
  }
  const batches = Object.entries(byKey).map(([key, records]) => {
    if (!Array.isArray(records) || !records.every(isLogRecord)) {
      throw malformed(completion, problem);
    }
    return [key, records] as const;
  });
  return { f, batches };
}

function isLogRecord(value: unknown): value is LogRecord {
  return Array.isArray(value) && value.length === 2 && isIntegerFrom(0, value[0]);
}
