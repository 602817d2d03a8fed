// A run reads its final state several times: after the faults, after the closing phase, and
// after a restart of all nodes. The system's guarantees must hold each time.

import { isEvent, isEventStart } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { Checker } from '../compose.ts';
import type { CheckerResult, Validity } from '../verdict.ts';

const killAdvice =
  "If the system need not survive a kill of all nodes, give it a `survives` without 'kill' and 'power'.";
const powerAdvice =
  'All nodes lost their power, and with it the writes that they had not synced. ' +
  "If the system need not survive that, give it a `survives` without 'power'.";

/** The harness events that directly follow a round of final reads, and so mark its end. */
const laterSteps = ['closing', 'closing-actions', 'final-restart'] as const;

export function hasFinalPowerCut(history: readonly Operation[]): boolean {
  return history.some((operation) => isEvent(operation, 'final-power-cut'));
}

/** The position of the final restart in a history, or -1. */
export function finalRestartIndex(history: readonly Operation[]): number {
  return history.findIndex((operation) => isEvent(operation, 'final-restart'));
}

/**
 * Makes a checker check the history up to each round of final reads, because new writes or a
 * restart may repair what an earlier round found. Anomalies that appear only after the final
 * restart get a note that says so. `isPrefixClosed` means that every prefix of a valid history is
 * valid, so the prefixes are checked only if the whole history is invalid.
 */
export function atEachFinalState(checker: Checker, isPrefixClosed: boolean): Checker {
  return (history) => {
    const whole = checker(history);
    if (isPrefixClosed && whole.valid !== false) {
      return whole;
    }

    const ends = history.flatMap((operation, index) =>
      laterSteps.some((name) => isEventStart(operation, name)) ? [index] : [],
    );
    const earlier = ends.map((index) => checker(history.slice(0, index)));
    const firstThatIs = (verdict: Validity) => [...earlier, whole].find(({ valid }) => valid === verdict);
    const decisive = firstThatIs(false) ?? firstThatIs('unknown') ?? whole;
    const result = withOtherRounds(decisive, [...earlier, whole]);
    const untilRestart = earlier.slice(0, ends.indexOf(finalRestartIndex(history)) + 1);
    if (untilRestart.includes(decisive) || untilRestart.at(-1)?.valid !== true) {
      return result;
    }

    const isPowerCut = hasFinalPowerCut(history);
    const advice = isPowerCut ? powerAdvice : killAdvice;
    const explain = (sentence: string): string => `After the final restart: ${sentence} ${advice}`;
    return {
      ...result,
      anomalies: decisive.anomalies.map((each) => ({
        ...each,
        sentence: explain(each.sentence),
        ...(isPowerCut && { details: { ...each.details, after: 'final-power-cut' } }),
      })),
    };
  };
}

/** Records what the other rounds found, so that no summary passes a guarantee that they refute. */
function withOtherRounds(decisive: CheckerResult, rounds: readonly CheckerResult[]): CheckerResult {
  const otherRounds = rounds
    .filter((round) => round !== decisive && round.valid !== true)
    .map(({ valid, anomalies, stats = {} }) => ({
      valid,
      kinds: [...new Set(anomalies.map(({ kind }) => kind))],
      stats,
    }));
  return decisive.valid === false && otherRounds.length > 0 ? { ...decisive, otherRounds } : decisive;
}
