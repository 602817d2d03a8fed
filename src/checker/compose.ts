// Builds checkers from checkers, as Jepsen does: `compose` runs several on one history, and
// `independently` runs one on each key.

import { asChaosError, ChaosError, UsageError } from '../base/errors.ts';
import { plural } from '../base/format.ts';
import { sumOf } from '../base/numbers.ts';
import { isRoutineEvent } from '../history/events.ts';
import { faultEventOf } from '../history/fault-events.ts';
import type { Operation } from '../history/operation.ts';
import { traitsOf } from '../history/operation-traits.ts';
import { isSizeLimitError } from './budget.ts';
import { validateResult } from './result-shape.ts';
import {
  type Anomaly,
  AnomalyCollector,
  type CheckerResult,
  checkOutcome,
  mergeValidity,
  type Validity,
} from './verdict.ts';

/** A checker: a pure function from a history to a result. */
export type Checker = (history: readonly Operation[]) => CheckerResult;

/**
 * Combines several checkers into one. The verdict is false if any checker's verdict is false, and
 * otherwise unknown if any is unknown. `stats` holds each checker's result by name. A checker that
 * throws counts as `unknown`.
 */
export function compose(checkers: Readonly<Record<string, Checker>>): Checker {
  return (history) => {
    return mergeResults(Object.entries(checkers).map(([name, checker]) => [name, checkSafely(() => checker(history))]));
  };
}

function mergeResults(parts: readonly (readonly [name: string, CheckerResult])[]): CheckerResult {
  const valid = mergeValidity(parts.map(([, part]) => part.valid));
  const decidingParts = parts.filter(([, part]) => part.valid === valid);
  const findings = new AnomalyCollector();
  for (const [, part] of parts) {
    findings.addAll(part);
  }
  const reasons = decidingParts.map(([name, part]) => `${name}: ${part.reason}`).join('; ');
  return {
    valid,
    untested: parts.every(([, part]) => part.untested) || undefined,
    reason: reasons || 'there was nothing to check',
    ...findings.result(),
    stats: { parts: Object.fromEntries(parts.map(([name, part]) => [name, withoutAnomalies(part)])) },
  };
}

/** Strips the anomalies from a result, because the combined result already lists them. */
function withoutAnomalies({ valid, reason, stats }: CheckerResult): Readonly<Record<string, unknown>> {
  return { valid, reason, stats };
}

/**
 * Runs a checker and returns its result, or `unknown` if it throws. Only a UsageError is rethrown,
 * because it means that the input is malformed, which the CLI reports with a different exit status
 * than an unknown verdict.
 */
export function checkSafely(check: () => CheckerResult): CheckerResult {
  try {
    const result = check();
    // A user's checker may be written in untyped JavaScript and accidentally return something other
    // than a result, such as a promise.
    const problem = validateResult(result);
    if (problem !== null) {
      throw new ChaosError('no-verdict', `the checker returned no verdict: ${problem}`);
    }
    return result;
  } catch (thrown) {
    if (thrown instanceof UsageError) {
      throw thrown;
    }
    if (isSizeLimitError(thrown)) {
      const reason = `the checker ran out of memory${errorLocation(thrown)} (${thrown.message}); check a shorter history`;
      return { valid: 'unknown', reason, anomalies: [], stats: { error: 'out-of-memory' } };
    }
    const { code, message } = asChaosError(thrown, `the checker failed${errorLocation(thrown)}`);
    return { valid: 'unknown', reason: message, anomalies: [], stats: { error: code } };
  }
}

/**
 * Returns the source location where an error was thrown, such as ` at once.ts:31:20`, or an empty
 * string if it is unknown.
 */
function errorLocation(thrown: unknown): string {
  const stack = thrown instanceof Error ? (thrown.stack ?? '') : '';
  // The first frame such as `    at run (/src/once.ts:31:20)`, without its function and directory.
  const location = /^ +at .*?([^\s/\\()]+:\d+:\d+)\)?$/m.exec(stack)?.[1];
  return location === undefined ? '' : ` at ${location}`;
}

/** The maximum number of per-key results to list. Invalid keys are listed first. */
const maxListedKeys = 10;

/**
 * Creates a checker that runs `checker` on each key's operations separately. Operations without a
 * key are included in every key's history if they pass `isShared`. A history without keys is
 * checked as a whole. Anomalies name their key, and operations keep their original indices.
 *
 * The verdict is false if it is false for any key, and otherwise unknown if it is unknown for any
 * key. There is one exception: an `unknown` verdict is ignored for a key with no acknowledged
 * writes, because such a key cannot have lost anything. If all keys are like that, the verdict
 * stays unknown.
 */
export function independently(checker: Checker, isShared = concernsAllKeys): Checker {
  return (history) => {
    const parts = splitByKey(history, isShared);
    if (parts.size === 0) {
      return checkSafely(() => checker(history));
    }
    const traits = traitsOf(history);
    const isAcknowledgement = (operation: Operation): boolean =>
      operation.process !== 'nemesis' && operation.type === 'ok' && !traits.isRead(operation);
    const results = [...parts].map(([key, part]) => ({
      key,
      result: checkSafely(() => checker(part)),
      isIdle: !part.some(isAcknowledgement),
    }));
    return mergeKeyResults(results);
  };
}

type Key = string | number;

interface KeyResult {
  readonly key: Key;
  readonly result: CheckerResult;
  /** Whether no write to the key was acknowledged. */
  readonly isIdle: boolean;
}

/** Both keys and faults grow with a run's length, so a copy of each for each would be quadratic. */
function concernsAllKeys(operation: Operation): boolean {
  return !isRoutineEvent(operation) && faultEventOf(operation) === null;
}

/** Splits a history by key. Keys are ordered by their first operation. */
export function splitByKey(history: readonly Operation[], isShared = concernsAllKeys): Map<Key, Operation[]> {
  const parts = new Map<Key, Operation[]>();
  /** The number of keyless operations already added to each key's history. */
  const keylessCounts = new Map<Key, number>();
  const keyless: Operation[] = [];
  for (const operation of history) {
    const { key } = operation;
    if (key === undefined) {
      if (isShared(operation)) {
        keyless.push(operation);
      }
      continue;
    }
    const part = parts.getOrInsertComputed(key, () => []);
    for (let index = keylessCounts.get(key) ?? 0; index < keyless.length; index++) {
      part.push(keyless[index]!);
    }
    keylessCounts.set(key, keyless.length);
    part.push(operation);
  }

  // Add the keyless operations that follow each key's last operation.
  for (const [key, part] of parts) {
    parts.set(key, part.concat(keyless.slice(keylessCounts.get(key))));
  }
  return parts;
}

/** Combines the results of one or more keys. */
function mergeKeyResults(all: readonly KeyResult[]): CheckerResult {
  const informative = all.filter(({ result, isIdle }) => result.valid !== 'unknown' || !isIdle);
  const deciding = informative.length > 0 ? informative : all;
  const valid = mergeValidity(deciding.map(({ result }) => result.valid));

  // Only a few anomalies are listed, and the first to show says most about the cause. A key that
  // was no longer in use may show the same loss only in its final read.
  const findings = new AnomalyCollector();
  for (const { key, result } of all.toSorted((a, b) => firstProofIndex(a) - firstProofIndex(b))) {
    findings.addAll({ ...result, anomalies: result.anomalies.map((anomaly) => withKey(key, anomaly)) });
  }
  findings.acknowledgedWrites = sumOf(all, ({ result }) => result.acknowledgedWrites ?? 0);

  const ignoredCount = all.length - deciding.length;
  const ignoredNote = ignoredCount === 0 ? '' : `; nothing was acknowledged on ${plural(ignoredCount, 'other key')}`;
  const tested = deciding.filter(({ result }) => checkOutcome(result) !== 'untested');
  const untested = tested.length === 0 || undefined;
  const untestedCount = untested ? 0 : deciding.length - tested.length;
  const untestedNote = untestedCount === 0 ? '' : `; ${plural(untestedCount, 'other key')} had nothing to check`;
  const reason = describeKeys(untested ? deciding : tested, all.length, valid) + untestedNote + ignoredNote;
  return { valid, untested, reason, ...findings.result(), stats: keyStats(all) };
}

/** The history index at which the first of a key's listed anomalies was proven. */
function firstProofIndex({ result }: KeyResult): number {
  const ends = result.anomalies.flatMap(({ operations }) => operations.toSorted((a, b) => a - b).slice(-1));
  return ends.reduce((a, b) => Math.min(a, b), Number.MAX_SAFE_INTEGER);
}

const verdictPhrases = { true: 'are valid', false: 'are invalid', unknown: 'could not be checked' };

/** Says how many keys have the overall verdict, and quotes the reason for one of those keys. */
function describeKeys(results: readonly KeyResult[], keyCount: number, valid: Validity): string {
  const matching = results.filter(({ result }) => result.valid === valid);
  // If the results say how long replicas took to converge, quote the slowest key, because the
  // history has converged only once that key has.
  const slowestFirst = matching.toSorted(
    (a, b) => numericStat(b, 'convergedAfterNs') - numericStat(a, 'convergedAfterNs'),
  );
  const { key, result } = slowestFirst[0]!;
  const count = `${matching.length} of ${plural(keyCount, 'key')}`;
  const phrase = verdictPhrases[`${valid}`];
  return `${count} ${phrase}; key ${JSON.stringify(key)}: ${result.reason}`;
}

/** The order of verdicts when results are listed. */
const listingOrder: readonly Validity[] = [false, 'unknown', true];

function keyStats(all: readonly KeyResult[]): Record<string, unknown> {
  // `missing` counts values that the final reads lack. The total is passed on, because a run that
  // waits for eventual consistency repeats those reads until it is zero.
  const missing = all.reduce((sum, entry) => sum + numericStat(entry, 'missing'), 0);
  const rankOf = ({ result }: KeyResult): number => listingOrder.indexOf(result.valid);
  const listed = all.toSorted((a, b) => rankOf(a) - rankOf(b)).slice(0, maxListedKeys);
  return {
    keys: all.length,
    missing: missing === 0 ? undefined : missing,
    invalid: all.filter(({ result }) => result.valid === false).length,
    unknown: all.filter(({ result }) => result.valid === 'unknown').length,
    parts: Object.fromEntries(listed.map(({ key, result }) => [key, withoutAnomalies(result)])),
  };
}

function numericStat({ result }: KeyResult, name: string): number {
  return Number(result.stats?.[name] ?? 0);
}

function withKey(key: Key, anomaly: Anomaly): Anomaly {
  const { sentence, details } = anomaly;
  return { ...anomaly, sentence: `Key ${JSON.stringify(key)}: ${sentence}`, details: { ...details, key } };
}
