// The public versions of the functions that take a history. Checkers trust their input, so each
// wrapper first validates the history in the same way as a history file, and throws a `bad-history`
// UsageError if it is malformed. The rest of `src` already has valid histories, and imports the
// unwrapped functions. The wrappers also guess no meaning that the options leave open.

import { type HistoryInput, validateHistory, validateStream } from '../history/in-memory.ts';
import * as pairing from '../history/operation.ts';
import { type Operation, RejectedOperationError } from '../history/operation.ts';
import * as composition from './compose.ts';
import * as invariant from './define-invariant.ts';
import * as elle from './elle/check.ts';
import * as counter from './invariants/counter.ts';
import * as longFork from './invariants/long-fork.ts';
import * as queue from './invariants/queue.ts';
import * as sessions from './invariants/sessions.ts';
import * as set from './invariants/set-full.ts';
import * as ids from './invariants/unique-ids.ts';
import type { LinearizabilityOptions } from './linearizability/check.ts';
import type { SequentialModel } from './linearizability/model.ts';
import * as register from './linearizability/register.ts';
import * as offsets from './log/offsets.ts';
import * as totalOrder from './log/total-order.ts';
import * as watch from './log/watch.ts';
import {
  checkOpenBank,
  checkOpenLinearizability,
  checkOpenRwRegister,
  emptyStart,
  laggingStart,
  withOpenStart,
} from './meanings.ts';

/** Pairs invocations with their completions, in invocation order. */
export const pairOperations = validating(pairing.pairOperations);
/** Combines checkers by name. The worst verdict wins, and a checker that throws is `unknown`. */
export const compose = validatingFactory(composition.compose);
/** Creates a checker that checks each key separately. Keyless operations belong to every key. */
export const independently = validatingFactory((checker: composition.Checker) =>
  // Unlike the built-in checkers, a user's may look at faults.
  composition.independently(checker, () => true),
);
/** Creates a checker from a function that finds violations among all calls, sorted by start. */
export const defineInvariant = validatingFactory(invariant.defineInvariant);
/** Checks the isolation of transactions that read and append to lists. */
export const checkListAppend = streamingOneKey(elle.checkListAppend);
/** Checks the isolation of transactions that read and write registers. */
export const checkRwRegister = streamingOneKey(checkOpenRwRegister);
/** Checks that transfers between accounts keep the total that every read shows. */
export const checkBank = validatingOneKey(checkOpenBank);
/** Checks that every read lies between the acknowledged and the attempted additions. */
export const checkCounter = validatingOneKey(withOpenStart(counter.checkCounter, emptyStart));
/** Checks that no two reads see two writes in different orders. */
export const checkLongFork = validatingOneKey(longFork.checkLongFork);
/** Checks that no element is dequeued more often than it was enqueued. */
export const checkQueue = validatingOneKey(queue.checkQueue);
/** Checks that every enqueued element is dequeued exactly once. */
export const checkTotalQueue = validatingOneKey(queue.checkTotalQueue);
/** Checks the four session guarantees on registers with unique values. */
export const checkSessions = validating(withOpenStart(sessions.checkSessions, laggingStart));
/** Checks that every element of a set becomes and stays visible. */
export const checkSetFull = validatingOneKey(withOpenStart(set.checkSetFull, emptyStart));
/** Checks that no id is generated twice. */
export const checkUniqueIds = validatingOneKey(ids.checkUniqueIds);
/** Checks each key against a sequential model. The verdict is `unknown` if the budget runs out. */
export const checkLinearizability = validating((history, model: SequentialModel, options?: LinearizabilityOptions) =>
  checkOpenLinearizability(history, model, options),
);
/** Checks the linearizability of registers with `read`, `write` and `cas`. */
export const checkRegister = validating((history, options?: LinearizabilityOptions) =>
  register.checkRegister(history, options, checkOpenLinearizability),
);
/** Checks logs with offsets, such as Kafka's partitions. */
export const checkOffsets = streaming(offsets.checkOffsets);
/** Checks that all nodes deliver the same broadcasts in the same order. */
export const checkTotalOrder = streaming(totalOrder.checkTotalOrder);
/** Checks a stream of changes against etcd's guarantees for watches. */
export const checkWatch = streaming(watch.checkWatch);

type Reader<History, Rest extends unknown[], Result> = (history: History, ...rest: Rest) => Result;

function validating<Rest extends unknown[], Result>(read: Reader<readonly Operation[], Rest, Result>) {
  return (history: HistoryInput, ...rest: Rest) => read(validateHistory(history), ...rest);
}

function validatingOneKey<Rest extends unknown[], Result>(read: Reader<readonly Operation[], Rest, Result>) {
  return (history: HistoryInput, ...rest: Rest) => read([...requireOneKey(validateHistory(history))], ...rest);
}

function validatingFactory<Args extends unknown[]>(create: (...args: Args) => composition.Checker) {
  return (...args: Args) => validating(create(...args));
}

/** Like `validating`, but validates each operation as the checker reads it. */
function streaming<Rest extends unknown[], Result>(read: Reader<Iterable<Operation>, Rest, Result>) {
  return (history: HistoryInput, ...rest: Rest) => read(validateStream(history), ...rest);
}

function streamingOneKey<Rest extends unknown[], Result>(read: Reader<Iterable<Operation>, Rest, Result>) {
  return (history: HistoryInput, ...rest: Rest) => read(requireOneKey(validateStream(history)), ...rest);
}

/**
 * Passes the operations through, and throws if they have more than one key. A checker for a single
 * object ignores keys, and would otherwise mix up different objects.
 */
function* requireOneKey(history: Iterable<Operation>): Generator<Operation> {
  let firstKey: Operation['key'];
  for (const operation of history) {
    const { process, key } = operation;
    if (process !== 'nemesis' && key !== undefined) {
      firstKey ??= key;
      if (key !== firstKey) {
        const problem = `this checker takes one key, but found ${JSON.stringify(firstKey)} and ${JSON.stringify(key)}`;
        throw new RejectedOperationError(operation, problem, 'Wrap the checker in independently().');
      }
    }
    yield operation;
  }
}
