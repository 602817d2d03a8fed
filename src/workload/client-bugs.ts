// Distinguishes bugs in a user's client code from failures of the system under test. A client bug
// ends the run with an error instead of a verdict.

import { isUserCode, parseStack } from '../base/subprocess/call-stack.ts';
import { recordOf } from '../base/value-checks.ts';
import { corruptResultCode } from '../checker/corrupt-results.ts';
import type { OperationError } from '../history/operation.ts';
import type { Completion, Invocation } from '../system/tested-node.ts';
import { wrongResultCode } from './results.ts';

/**
 * The error code of a client's ReferenceError, which is always a bug in the client, whatever the
 * system responded.
 */
export const clientBugCode = 'client-bug';

/**
 * The error code of a TypeError in a client's own code. `WorkingOperations` changes the code if a
 * bad response is the likely cause.
 */
export const typeErrorCode = 'client-type-error';

/**
 * Describes a programming error in a client, with its source line. Returns null for any other
 * error, such as an error thrown inside a database driver or `fetch`.
 */
export function detectClientBug(thrown: unknown): OperationError | null {
  // Reading `stack` formats it, which is too slow for every refusal.
  const error = (thrown ?? {}) as Partial<Error>;
  const { name, message = '' } = error;
  if (name !== 'ReferenceError' && name !== 'TypeError') {
    return null;
  }
  const code = name === 'TypeError' ? typeErrorCode : clientBugCode;
  const [location] = parseStack(error.stack ?? '');
  // If the client lacks a method, the error is thrown in the workload's code, which calls the
  // method.
  if (!isUserCode(location)) {
    return / is not a function$/.test(message) ? { code, message } : null;
  }
  if (location === undefined || location.includes('node_modules')) {
    return null;
  }
  // Strip the directory and column number from the error's location, so that the history is the
  // same on every machine.
  return { code, message: `${name}: ${message} (${location.replace(/^.*[/\\]|:\d+$/g, '')})` };
}

/** The facts about an operation besides its completion. */
export interface CallDetails {
  /** The error that the operation threw, if any. */
  readonly thrown?: unknown;
  /**
   * Whether the operation sent a request through `TestedNode`, the object that the harness gives a
   * client for calling its node. The harness does not see the requests of database drivers or
   * `fetch`.
   */
  readonly usedNode?: boolean;
}

/**
 * Tracks which kinds of operation have succeeded in a run. If such an operation later gets a
 * response that the client cannot handle, the system is blamed instead of the client.
 */
export class WorkingOperations {
  /** The names (`f`) of the operations that have succeeded at least once. */
  readonly #succeeded = new Set<string>();
  /** The operations that have succeeded without `TestedNode`, so their requests are not visible. */
  readonly #succeededWithoutNode = new Set<string>();
  /** The operations for which the client has shown that it converts responses correctly. */
  readonly #returnedData = new Set<string>();
  /** The operations that have returned a *negative* result: null, false or an empty list. */
  readonly #returnedNegative = new Set<string>();

  /**
   * Must be called with every completion. Returns it unchanged, unless its error blames the client
   * although the system is probably at fault. Then a result of the wrong type (`wrongResultCode`)
   * becomes `corruptResultCode`, and a TypeError becomes `bad-response`.
   */
  attribute({ f, value }: Invocation, completion: Completion, { thrown, usedNode }: CallDetails = {}): Completion {
    const { type, error } = completion;
    // The workload validates each result of a client, and sets these flags on the errors that it
    // throws. `isNegativeResult`: the client returned false, as for a failed compare-and-set.
    // `mayMeanNegative`: it returned undefined where false or null would have been valid.
    const { isNegativeResult, mayMeanNegative } = recordOf(thrown);
    if (isNegativeResult || (type === 'ok' && isNegative(completion.value))) {
      this.#returnedNegative.add(f);
    }
    if (type === 'ok' && !usedNode) {
      this.#succeededWithoutNode.add(f);
    }
    if (type === 'ok' && !this.#returnedData.has(f)) {
      this.#succeeded.add(f);
      // A client that wrongly returns "5" for 5 still gets null and [] right, and also values that
      // it copies from the request. So only other, truthy values show that it converts responses
      // correctly. An operation without a result, such as a write, has nothing to convert.
      const requested = leavesOf(value);
      const isData = (leaf: unknown): boolean => Boolean(leaf) && !requested.includes(leaf);
      if (completion.value === undefined || leavesOf(completion.value).some(isData)) {
        this.#returnedData.add(f);
      }
    }

    // If the client returned undefined, and has never returned a negative result, it may just lack
    // a `return false`. It then keeps the blame.
    const mayLackReturn = mayMeanNegative && !this.#returnedNegative.has(f);
    if (error?.code === wrongResultCode && this.#returnedData.has(f) && !mayLackReturn) {
      return { ...completion, error: { ...error, code: corruptResultCode } };
    }
    // A response can have caused a TypeError only if a request was sent. Assume that one was sent
    // if the harness cannot see this operation's requests.
    const mayHaveResponse = usedNode !== false || this.#succeededWithoutNode.has(f);
    if (error?.code === typeErrorCode && this.#succeeded.has(f) && mayHaveResponse) {
      return { ...completion, error: { ...error, code: 'bad-response' } };
    }
    return completion;
  }
}

/** Returns the primitive values inside `value`. The depth is limited because it may have cycles. */
function leavesOf(value: unknown, maxDepth = 6): unknown[] {
  const isNested = typeof value === 'object' && value !== null && maxDepth > 0;
  return isNested ? Object.values(value).flatMap((part) => leavesOf(part, maxDepth - 1)) : [value];
}

function isNegative(result: unknown): boolean {
  return result === null || result === false || (Array.isArray(result) && result.length === 0);
}

/**
 * The number of TypeErrors after which an operation counts as a client bug. A single one may come
 * from an unexpected response during a fault. TypeErrors that `WorkingOperations` has blamed on
 * the system have another code by now, and are not counted.
 */
const maxTypeErrors = 5;

/**
 * Returns a function that takes every completion of a run, and returns whether it reveals a bug in
 * the client.
 */
export function clientBugDetector(): (f: string, completion: Completion) => boolean {
  const errorCounts = new Map<string, number>();
  return (f, { error }) => {
    if (error?.code !== typeErrorCode) {
      return error?.code === clientBugCode;
    }

    const count = (errorCounts.get(f) ?? 0) + 1;
    errorCounts.set(f, count);
    return count >= maxTypeErrors;
  };
}
