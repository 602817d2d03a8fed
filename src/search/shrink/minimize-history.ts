import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { isProtocolRule } from '../../checker/protocol.ts';
import type { Anomaly, Results } from '../../checker/verdict.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';

/** A subset of a history that still exhibits one of the original anomalies. */
export interface ShrunkHistory {
  readonly operations: readonly Operation[];
  readonly results: Results;
  /** The number of remaining client operations. */
  readonly count: number;
}

type CheckHistory = (history: readonly Operation[]) => Results;

/**
 * Shrinks a recorded history by removing client operations, while preserving one of its anomalies.
 * A removal is accepted only if that anomaly is still reported, with the same explanation and the
 * same operations, and no new anomaly appears. Returns null if the history has no anomalies. Stops
 * early once `shouldStop` returns true.
 *
 * Yields to the event loop between trials, so a signal can interrupt the process.
 */
export async function minimizeHistory(
  history: readonly Operation[],
  check: CheckHistory,
  shouldStop: () => boolean,
): Promise<ShrunkHistory | null> {
  const results = check(history);
  // Choose the anomaly to preserve, preferring one that clients can see. A Raft rule violation is a
  // poor choice, because it would remain even with every client operation removed.
  const failure = results.anomalies.find(({ kind }) => !isProtocolRule(kind)) ?? results.anomalies[0];
  if (failure === undefined) {
    return null;
  }
  const pairs = clientPairs(history).map(({ invocation, completion }) => [invocation.index, completion?.index ?? -1]);
  const known = results.anomalies.map((anomaly) => signatureOf(anomaly, history));
  const target = signatureOf(failure, history);
  let smallest: ShrunkHistory & { readonly pairs: readonly number[][] } = {
    operations: history,
    results,
    count: pairs.length,
    pairs,
  };
  const tryCandidate = (candidate: readonly number[][]): boolean => {
    if (candidate.length >= smallest.pairs.length || shouldStop()) {
      return false;
    }
    const indices = new Set(candidate.flat());
    // Always keep nemesis operations. Only client operations are removed.
    const originals = history.filter(({ index, process }) => process === 'nemesis' || indices.has(index));
    const operations = originals.map((operation, index) => ({ ...operation, index }));
    const newResults = check(operations);
    const signatures = newResults.anomalies.map((anomaly) => signatureOf(anomaly, originals));
    const isKnown = signatures.every((signature) => known.some((other) => isDeepStrictEqual(signature, other)));
    if (!isKnown || !signatures.some((signature) => isDeepStrictEqual(signature, target))) {
      return false;
    }
    smallest = { operations, results: newResults, count: candidate.length, pairs: candidate };
    return true;
  };
  const witnesses = new Set(failure.operations);
  const isWitness = ([invocation = -1, completion = -1]: readonly number[]): boolean =>
    witnesses.has(invocation) || witnesses.has(completion);
  const keyOf = ([invocation = -1]: readonly number[]): Operation['key'] => history[invocation]?.key;
  const keys = new Set(pairs.filter(isWitness).map(keyOf));
  // Try the smallest candidate first: just the operations that prove the anomaly. These are often
  // enough.
  if (!tryCandidate(pairs.filter(isWitness))) {
    tryCandidate(pairs.filter((pair) => keys.has(keyOf(pair))));
  }
  for (
    let chunkSize = Math.ceil(smallest.pairs.length / 2);
    chunkSize >= 1;
    chunkSize = chunkSize === 1 ? 0 : Math.ceil(chunkSize / 2)
  ) {
    for (let offset = 0; offset < smallest.pairs.length && !shouldStop(); ) {
      await setImmediate();
      const candidate = smallest.pairs.filter(
        (pair, index) => index < offset || index >= offset + chunkSize || isWitness(pair),
      );
      if (!tryCandidate(candidate)) {
        offset += chunkSize;
      }
    }
  }
  return smallest;
}

interface AnomalySignature {
  readonly kind: string;
  readonly reason: string;
  readonly operations: readonly number[];
}

/**
 * Describes an anomaly in a form that can be compared across histories. Operations are identified
 * by their indexes in the full history.
 */
function signatureOf({ kind, sentence, operations }: Anomaly, originals: readonly Operation[]): AnomalySignature {
  return {
    kind,
    reason: sentence.replaceAll(/\boperations? #?\d+(?:(?:, | and )#?\d+)*|\bT\d+/g, ''),
    operations: operations.map((index) => originals[index]?.index ?? -1),
  };
}
