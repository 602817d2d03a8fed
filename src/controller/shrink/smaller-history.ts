import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { isProtocolRule } from '../../checker/protocol.ts';
import type { Anomaly, Results } from '../../checker/verdict.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';

/** A subset of a history that still exhibits one of the original anomalies. */
export interface SmallerHistory {
  readonly operations: readonly Operation[];
  readonly results: Results;
  /** The number of remaining client operations. */
  readonly count: number;
}

type Judge = (history: readonly Operation[]) => Results;

/**
 * Shrinks a recorded history by removing client operations, while preserving one of its anomalies. A removal is accepted only if that anomaly is
 * still reported, with the same explanation and the same operations, and no new anomaly appears. Returns null if the history has no anomalies. Stops
 * early once `isOver` returns true.
 *
 * Yields to the event loop between trials, so a signal can interrupt the process.
 */
export async function smallerHistory(
  history: readonly Operation[],
  judge: Judge,
  isOver: () => boolean,
): Promise<SmallerHistory | null> {
  const results = judge(history);
  // Choose the anomaly to preserve, preferring one that clients can see. A Raft rule violation is a poor choice, because it would remain even with
  // every client operation removed.
  const failure = results.anomalies.find(({ kind }) => !isProtocolRule(kind)) ?? results.anomalies[0];
  if (failure === undefined) return null;
  const pairs = clientPairs(history).map(({ invocation, completion }) => [invocation.index, completion?.index ?? -1]);
  const known = results.anomalies.map((anomaly) => traceOf(anomaly, history));
  const cause = traceOf(failure, history);
  let found: SmallerHistory & { readonly pairs: readonly number[][] } = {
    ...{ operations: history, results, count: pairs.length, pairs },
  };
  const adopt = (kept: readonly number[][]): boolean => {
    if (kept.length >= found.pairs.length || isOver()) return false;
    const indices = new Set(kept.flat());
    // Always keep nemesis operations. Only client operations are removed.
    const originals = history.filter(({ index, process }) => process === 'nemesis' || indices.has(index));
    const operations = originals.map((operation, index) => ({ ...operation, index }));
    const judged = judge(operations);
    const traces = judged.anomalies.map((anomaly) => traceOf(anomaly, originals));
    const isKnown = traces.every((trace) => known.some((other) => isDeepStrictEqual(trace, other)));
    if (!isKnown || !traces.some((trace) => isDeepStrictEqual(trace, cause))) return false;
    found = { operations, results: judged, count: kept.length, pairs: kept };
    return true;
  };
  const proving = new Set(failure.operations);
  const isProof = ([invocation = -1, completion = -1]: readonly number[]): boolean =>
    proving.has(invocation) || proving.has(completion);
  const keyOf = ([invocation = -1]: readonly number[]): Operation['key'] => history[invocation]?.key;
  const keys = new Set(pairs.filter(isProof).map(keyOf));
  // Try the smallest candidate first: just the operations that prove the anomaly. These are often enough.
  if (!adopt(pairs.filter(isProof))) adopt(pairs.filter((pair) => keys.has(keyOf(pair))));
  for (let part = Math.ceil(found.pairs.length / 2); part >= 1; part = part === 1 ? 0 : Math.ceil(part / 2)) {
    for (let at = 0; at < found.pairs.length && !isOver(); ) {
      await setImmediate();
      const kept = found.pairs.filter((pair, place) => place < at || place >= at + part || isProof(pair));
      if (!adopt(kept)) at += part;
    }
  }
  return found;
}

interface Trace {
  readonly kind: string;
  readonly reason: string;
  readonly operations: readonly number[];
}

/** Describes an anomaly in a form that can be compared across histories. Operations are identified by their indexes in the full history. */
function traceOf({ kind, sentence, operations }: Anomaly, originals: readonly Operation[]): Trace {
  return {
    kind,
    reason: sentence.replaceAll(/\boperations? \d+(?:(?:, | and )\d+)*|\bT\d+/g, ''),
    operations: operations.map((index) => originals[index]?.index ?? -1),
  };
}
