// The rules that all checkers share for an *excerpt*, a contiguous part of a longer history.
//
// An excerpt lacks three things: the state at its start, the calls that began earlier, and its
// continuation. An earlier call that completes in the excerpt is an *orphan*. One that timed out
// before it leaves no trace, yet may take effect at any time. An anomaly counts only if none of
// these can explain it. See "Excerpts" in docs/reference/history-format.md.

import { plural } from '../base/format.ts';
import type { CheckerResult } from './verdict.ts';

export interface ExcerptOptions {
  /** Whether the history is an excerpt. */
  readonly partial?: boolean | undefined;
}

/** These anomalies are judged by the last reads, so a later read could withdraw them. */
const kindsOfTheEnd: readonly string[] = ['lost', 'vanished', 'not-converged'];

/** Makes an excerpt's verdict unknown if its continuation could explain all its anomalies. */
export function allowingForContinuation(result: CheckerResult, { partial }: ExcerptOptions): CheckerResult {
  if (!partial || result.valid !== false) {
    return result;
  }
  const kinds = [...result.anomalies.map(({ kind }) => kind), ...Object.keys(result.unlisted ?? {})];
  return kinds.every((kind) => kindsOfTheEnd.includes(kind))
    ? asSuspicion(result, 'Reads after the excerpt may still find it')
    : result;
}

/** Turns an invalid result into an unknown one that quotes its first anomaly, and the `doubt`. */
export function asSuspicion({ anomalies, stats = {} }: CheckerResult, doubt: string): CheckerResult {
  const { kind, sentence } = anomalies[0]!;
  return {
    valid: 'unknown',
    reason: `the excerpt suggests an anomaly (${kind}): ${sentence} ${doubt}`,
    anomalies: [],
    stats,
  };
}

/** Adds to a valid result that the origin of some values was assumed, because nothing shows it. */
export function withAssumedOrigins(result: CheckerResult, count: number, noun: string): CheckerResult {
  if (result.valid !== true || count === 0) {
    return result;
  }
  const note = `not checked: the origin of ${plural(count, noun)}, which no write in the excerpt explains`;
  return { ...result, reason: `${result.reason}; ${note}` };
}
