import { UsageError } from '../base/errors.ts';
import { foundText, isRecord, isText } from '../base/value-checks.ts';
import { clientPairs, type Operation } from '../history/operation.ts';
import { type CheckerResult, counted } from './verdict.ts';

/** A client call, with everything known about it. */
export interface ClientCall {
  /** The name of the operation in the workload, such as `place`. */
  readonly f: string;
  readonly key: string | number | undefined;
  /** The argument that the workload passed to the call. */
  readonly asked: unknown;
  /** The value returned by the client's method. Undefined if the method returned nothing or did not succeed. */
  readonly answer: unknown;
  /** `failed` means that the call definitely had no effect. `unknown` means that it may have taken effect, or may still do so. */
  readonly outcome: 'ok' | 'failed' | 'unknown';
  readonly client: number | string;
  readonly node: string | undefined;
  /** The call's start and end times, in milliseconds since the start of the run. `endedMs` is Infinity if the call never completed. */
  readonly beganMs: number;
  readonly endedMs: number;
}

export interface BrokenPromise {
  /** A short name that reports use to group anomalies, such as `placed-twice`. */
  readonly kind: string;
  /** A human-readable description of the anomaly. */
  readonly sentence: string;
  /** The calls that prove the anomaly. */
  readonly calls: readonly ClientCall[];
}

/**
 * Creates a checker from a function that expresses one of the tested system's guarantees. `broken` receives all client calls, sorted by start time,
 * and returns any violations. The verdict is `unknown` if no call succeeded.
 */
export function ownPromise(
  broken: (calls: readonly ClientCall[]) => readonly BrokenPromise[],
): (history: readonly Operation[]) => CheckerResult {
  return (history) => {
    const operations = new Map<ClientCall, readonly number[]>();
    for (const { invocation, completion } of clientPairs(history)) {
      const { f, key, process, node, value } = invocation;
      const type = completion?.type ?? 'info';
      const call: ClientCall = {
        ...{ f, key, node, client: process, asked: value },
        answer: type === 'ok' ? completion?.value : undefined,
        outcome: type === 'ok' ? 'ok' : type === 'fail' ? 'failed' : 'unknown',
        beganMs: (invocation.time ?? 0) / 1e6,
        endedMs: completion === null ? Infinity : (completion.time ?? 0) / 1e6,
      };
      operations.set(call, [...new Set([invocation.index, completion?.index ?? invocation.index])]);
    }
    const calls = [...operations.keys()];
    const found: unknown = broken(calls);
    if (!Array.isArray(found)) throw wrongResult('the result', 'a list of broken promises', found);
    const anomalies = found.map((one: unknown, place) => {
      if (!isRecord(one)) throw wrongResult(`item ${place}`, '{ kind, sentence, calls }', one);
      const { kind, sentence, calls: proof } = one;
      if (!isText(kind) || !isText(sentence)) throw wrongResult(`item ${place}`, 'a kind and a sentence', one);
      const isProof = Array.isArray(proof) && proof.every((call) => operations.has(call as ClientCall));
      if (!isProof) throw wrongResult(`calls of item ${place}`, 'a list of the calls that were given', proof);
      return { kind, sentence, operations: proof.flatMap((call) => operations.get(call as ClientCall) ?? []) };
    });
    const succeeded = calls.filter(({ outcome }) => outcome === 'ok').length;
    if (anomalies.length > 0)
      return { valid: false, reason: `${counted(anomalies.length, 'promise')} broken`, anomalies };
    if (succeeded === 0) return { valid: 'unknown', reason: 'no call succeeded', anomalies };
    return { valid: true, reason: `${counted(succeeded, 'call')} succeeded, and none broke the promise`, anomalies };
  };
}

function wrongResult(where: string, expected: string, found: unknown): UsageError {
  return new UsageError('bad-checker', `ownPromise: ${where}: expected ${expected}, found ${foundText(found)}`, {
    remedy: 'docs/workloads.md has an example.',
  });
}
