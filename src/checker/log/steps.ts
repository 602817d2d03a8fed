// Parses the operations `send`, `poll` and `txn` of the checker for Kafka-like logs. The value of
// each is a list of *steps*, such as `[["send","k",5],["poll"]]`.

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

export type Step = Send | Poll;

const stepsProblem = 'the value must be a list of steps, each ["send",KEY,VALUE] or ["poll"]';

export function parseSteps(invocation: Operation): Step[] {
  // A lone poll has no argument, so its invocation needs no value.
  const value = invocation.value ?? (invocation.f === 'poll' ? [['poll']] : []);
  if (!Array.isArray(value) || value.length === 0) {
    throw malformed(invocation, stepsProblem);
  }
  return value.map((step: unknown) => {
    if (!Array.isArray(step) || step[0] !== 'poll') {
      return parseSend(invocation, step);
    }
    // A poll reads from the consumer's current offsets (its cursors), which a `seek` operation
    // sets. So refuse a poll whose argument maps keys to offsets. A map from keys to lists is
    // allowed: it is the poll's result, in histories that record invocation and completion as one
    // object.
    if (Object.values(recordOf(step[1])).some(isNumber)) {
      throw malformed(invocation, 'a poll continues at its cursors: record its offsets as a seek before it');
    }
    return { f: 'poll' };
  });
}

/** Returns the steps of an invocation with the results that its completion has for them. */
export function withResults(steps: readonly Step[], completion: Operation): Step[] {
  const results: readonly unknown[] = Array.isArray(completion.value) ? completion.value : [];
  if (results.length > steps.length || (results.length < steps.length && completion.type === 'ok')) {
    throw malformed(completion, 'the value must repeat the steps of the invocation, with their results');
  }
  return steps.map((step, index) => {
    if (index >= results.length) {
      return step;
    }
    return step.f === 'send' ? withAck(step, completion, results[index]) : parsePoll(completion, results[index]);
  });
}

export function isKey(value: unknown): value is string | number {
  return typeof value === 'string' || typeof value === 'number';
}

function parseSend(operation: Operation, step: unknown): Send {
  if (!Array.isArray(step) || step.length !== 3 || step[0] !== 'send' || !isKey(step[1])) {
    throw malformed(operation, stepsProblem);
  }
  return { f: 'send', key: String(step[1]), value: step[2] };
}

function withAck(send: Send, completion: Operation, step: unknown): Send {
  const { key, value: result } = parseSend(completion, step);
  // The offset is unknown if the completion only repeats the value, or has `[null, VALUE]`.
  if (stringify(result) === stringify(send.value) || (Array.isArray(result) && result[0] === null)) {
    return send;
  }
  if (!isLogRecord(result)) {
    throw malformed(completion, 'the result of a send must be ["send",KEY,[OFFSET,VALUE]], with offsets starting at 0');
  }
  return { f: 'send', key: send.key, value: send.value, ack: { key, offset: result[0], value: result[1] } };
}

function parsePoll(completion: Operation, step: unknown): Poll {
  const problem = 'the result of a poll must be ["poll",{KEY:[[OFFSET,VALUE],...]}], with offsets starting at 0';
  const [f, byKey]: readonly unknown[] = Array.isArray(step) ? step : [];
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
