import { UsageError } from '../base/errors.ts';
import { plural } from '../base/format.ts';
import { foundText, isRecord, isText } from '../base/value-checks.ts';
import { clientPairs, indicesOf, type Operation, type Pair } from '../history/operation.ts';
import { userKind } from './anomaly-kinds.ts';
import type { Anomaly, CheckerResult } from './verdict.ts';

/** A client call, with everything known about it. */
export interface ClientCall {
  /** The name of the operation in the workload, such as `read`. */
  readonly f: string;
  readonly key: string | number | undefined;
  /** The argument that the workload passed to the call. */
  readonly input: unknown;
  /**
   * The value returned by the client's method. Undefined if the method returned nothing or did not
   * succeed.
   */
  readonly output: unknown;
  /** The version or fencing token that came with the output, if any. */
  readonly version: Operation['version'];
  /**
   * `failed` means that the call definitely had no effect. `unknown` means that it may have taken
   * effect, or may still do so.
   */
  readonly outcome: 'ok' | 'failed' | 'unknown';
  readonly client: number | string;
  readonly node: string | undefined;
  /**
   * The call's start and end times, in milliseconds since the start of the run. `endMs` is Infinity
   * if the call never completed.
   */
  readonly startMs: number;
  readonly endMs: number;
}

export interface InvariantViolation {
  /**
   * A short name that reports use to group anomalies, such as `placed-twice`. One that a built-in
   * check has too is reported with a prefix, as in `user-defined-lost`.
   */
  readonly kind: string;
  /** A human-readable description of the anomaly. */
  readonly sentence: string;
  /** The calls that prove the anomaly. `shrink` keeps these, and may remove any other. */
  readonly calls: readonly ClientCall[];
}

/**
 * Creates a checker from a function that expresses one of the tested system's guarantees.
 * `findViolations` receives all client calls, sorted by start time, and returns any violations. The
 * verdict is `unknown` if no call succeeded.
 */
export function defineInvariant(
  findViolations: (calls: readonly ClientCall[]) => readonly InvariantViolation[],
): (history: readonly Operation[]) => CheckerResult {
  return (history) => {
    const pairByCall = new Map(clientPairs(history).map((pair) => [toClientCall(pair), pair]));
    const calls = [...pairByCall.keys()];

    // The function may be untyped JavaScript, so its result is validated.
    const violations: unknown = findViolations(calls);
    if (!Array.isArray(violations)) {
      throw badResultError('the result', 'a list of violations', violations);
    }
    const anomalies = violations.map((violation: unknown, index) => toAnomaly(violation, `item ${index}`, pairByCall));

    const succeeded = calls.filter(({ outcome }) => outcome === 'ok').length;
    if (anomalies.length > 0) {
      return { valid: false, reason: plural(anomalies.length, 'invariant violation'), anomalies };
    }
    if (succeeded === 0) {
      return { valid: 'unknown', reason: 'no call succeeded', anomalies };
    }
    return {
      valid: true,
      reason: `${plural(succeeded, 'call')} succeeded, and none violated the invariant`,
      anomalies,
    };
  };
}

const outcomeByType = { ok: 'ok', fail: 'failed', info: 'unknown', invoke: 'unknown' } as const;

function toClientCall({ invocation, completion }: Pair): ClientCall {
  const { f, key, process, node, value } = invocation;
  const outcome = outcomeByType[completion?.type ?? 'info'];
  return {
    f,
    key,
    node,
    client: process,
    input: value,
    output: outcome === 'ok' ? completion?.value : undefined,
    version: outcome === 'ok' ? completion?.version : undefined,
    outcome,
    startMs: (invocation.time ?? 0) / 1e6,
    endMs: completion === null ? Infinity : (completion.time ?? 0) / 1e6,
  };
}

function toAnomaly(violation: unknown, location: string, pairByCall: ReadonlyMap<unknown, Pair>): Anomaly {
  if (!isRecord(violation)) {
    throw badResultError(location, '{ kind, sentence, calls }', violation);
  }
  const { kind, sentence, calls } = violation;
  if (!isText(kind) || !isText(sentence)) {
    throw badResultError(location, '{ kind, sentence }', violation);
  }
  if (!Array.isArray(calls) || !calls.every((call) => pairByCall.has(call))) {
    throw badResultError(`calls of ${location}`, 'a subset of the input calls', calls);
  }

  // In a history without invocations, both ends of a call are the same operation.
  const operations = calls.flatMap((call) => [...new Set(indicesOf(pairByCall.get(call)!))]);
  return { kind: userKind(kind), sentence, operations };
}

function badResultError(location: string, expected: string, found: unknown): UsageError {
  return new UsageError(
    'bad-checker',
    `defineInvariant: ${location}: expected ${expected}, found ${foundText(found)}`,
    {
      remedy: 'See docs/reference/workloads.md for an example.',
    },
  );
}
