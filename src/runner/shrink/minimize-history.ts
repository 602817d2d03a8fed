// Shrinks a history that cannot be run again, by removing client operations and checking the rest.
//
// A removal can create an anomaly: without `write 1`, a correct `read → 1` returns a value that was
// never written. So a removal is accepted only if the chosen anomaly is still reported, with the
// same operations and `premises`, and no new anomaly appears.

import { setImmediate } from 'node:timers/promises';
import { UsageError } from '../../base/errors.ts';
import { stringify } from '../../base/stringify.ts';
import { marksOf } from '../../checker/findings.ts';
import { isProtocolRule } from '../../checker/protocol.ts';
import type { Anomaly, Results } from '../../checker/verdict.ts';
import { clientPairs, indicesOf, type Operation, type Pair } from '../../history/operation.ts';

/** A subset of a history that still exhibits one of the original anomalies. */
interface ShrunkHistory {
  readonly operations: readonly Operation[];
  readonly results: Results;
  /** The number of remaining client operations. */
  readonly count: number;
}

type CheckHistory = (history: readonly Operation[]) => Results;

/**
 * Returns null if the history has no anomalies. Stops early once `shouldStop` returns true, and
 * yields to the event loop between trials, so that a signal can interrupt it.
 */
export async function minimizeHistory(
  history: readonly Operation[],
  check: CheckHistory,
  shouldStop: () => boolean,
): Promise<ShrunkHistory | null> {
  const results = check(history);
  // Prefer an anomaly that clients can see. A violation of Raft's invariants would remain even with
  // every client operation removed.
  const target = results.anomalies.find(({ kind }) => !isProtocolRule(kind)) ?? results.anomalies[0];
  if (target === undefined) {
    return null;
  }
  return new HistoryMinimizer({ history, results, target, check, shouldStop }).run();
}

interface Minimization {
  readonly history: readonly Operation[];
  readonly results: Results;
  /** The anomaly to preserve. */
  readonly target: Anomaly;
  readonly check: CheckHistory;
  readonly shouldStop: () => boolean;
}

class HistoryMinimizer {
  readonly #task: Minimization;
  readonly #knownIdentities: readonly string[];
  /** The client operations that prove the target. They are never removed. */
  readonly #witnesses: ReadonlySet<Pair>;
  /** The client operations that remain, with their indexes in the full history. */
  #pairs: readonly Pair[];
  #smallest: ShrunkHistory;

  constructor(task: Minimization) {
    const { history, results, target } = task;
    const cited = new Set(target.operations);
    this.#task = task;
    this.#knownIdentities = results.anomalies.map((anomaly) => identityOf(anomaly, history));
    this.#pairs = clientPairs(history);
    this.#witnesses = new Set(this.#pairs.filter((pair) => indicesOf(pair).some((index) => cited.has(index))));
    this.#smallest = { operations: history, results, count: this.#pairs.length };
  }

  async run(): Promise<ShrunkHistory> {
    // The witnesses alone are often enough. If not, the operations on their keys may be.
    const witnesses = [...this.#witnesses];
    if (!this.#tryCandidate(witnesses)) {
      const keys = new Set(witnesses.map(({ invocation }) => invocation.key));
      this.#tryCandidate(this.#pairs.filter(({ invocation }) => keys.has(invocation.key)));
    }

    // Then remove halves, quarters and so on, down to single operations.
    let chunkSize = this.#pairs.length;
    do {
      chunkSize = Math.ceil(chunkSize / 2);
      await this.#removeChunks(chunkSize);
    } while (chunkSize > 1);
    return this.#smallest;
  }

  async #removeChunks(size: number): Promise<void> {
    let start = 0;
    while (start < this.#pairs.length && !this.#task.shouldStop()) {
      await setImmediate();
      const end = start + size;
      const candidate = this.#pairs.filter((pair, index) => index < start || index >= end || this.#witnesses.has(pair));
      // After a removal, the next chunk has moved up to `start`.
      if (!this.#tryCandidate(candidate)) {
        start = end;
      }
    }
  }

  /** Makes `candidate` the smallest history, if it is smaller and has the same failure. */
  #tryCandidate(candidate: readonly Pair[]): boolean {
    const { history, target, check, shouldStop } = this.#task;
    if (candidate.length >= this.#pairs.length || shouldStop()) {
      return false;
    }

    const indices = new Set(candidate.flatMap(indicesOf));
    // Checkers need consecutive indexes, so renumber the operations. `originals[i].index` maps the
    // new index `i` back to the full history.
    const originals = history.filter(({ index, process }) => process === 'nemesis' || indices.has(index));
    const operations = originals.map((operation, index) => ({ ...operation, index }));
    const results = checkUnlessMalformed(check, operations);
    if (results === null || hasNewUnlisted(results, originals, this.#task.results)) {
      return false;
    }

    const identities = results.anomalies.map((anomaly) => identityOf(anomaly, originals));
    if (hasMore(identities, this.#knownIdentities) || !identities.includes(identityOf(target, history))) {
      return false;
    }
    this.#pairs = candidate;
    this.#smallest = { operations, results, count: candidate.length };
    return true;
  }
}

/**
 * Checks a history, or returns null if a removal has made it malformed, for example by removing the
 * start of a watch but keeping the operations that read its events.
 */
function checkUnlessMalformed(check: CheckHistory, history: readonly Operation[]): Results | null {
  try {
    return check(history);
  } catch (thrown) {
    if (thrown instanceof UsageError) {
      return null;
    }
    throw thrown;
  }
}

/**
 * Whether a removal has created an anomaly that the results do not list. Checkers list only the
 * first few anomalies of a kind, but record a mark for each: the index of an operation that shows
 * it. An anomaly is new if an operation has more marks than in the results of the `full` history.
 */
function hasNewUnlisted(results: Results, originals: readonly Operation[], full: Results): boolean {
  const kinds = Object.values(results.checkers).flatMap(({ unlisted = {} }) => Object.keys(unlisted));
  return kinds.some((kind) => {
    const marks = marksOf(results.findings, kind).map((mark) => originals[mark]?.index ?? -1);
    return hasMore(marks, marksOf(full.findings, kind));
  });
}

/** Whether some item occurs more often in `after` than in `before`. */
function hasMore<Item>(after: readonly Item[], before: readonly Item[]): boolean {
  const known = Map.groupBy(before, (item) => item);
  return [...Map.groupBy(after, (item) => item)].some(
    ([item, copies]) => copies.length > (known.get(item)?.length ?? 0),
  );
}

/**
 * Describes an anomaly in a form that can be compared across histories. Operations are identified
 * by their indexes in the full history.
 */
function identityOf(
  { kind, operations, details, premises = details }: Anomaly,
  originals: readonly Operation[],
): string {
  const originalIndexes = operations.map((index) => originals[index]?.index ?? -1);
  return stringify([kind, originalIndexes, premises ?? null]);
}
