// A run reads its final state several times: after the faults, after the closing phase, and
// after a restart of all nodes. The system's guarantees must hold each time.

import { firstEvent, isEventStart } from '../../history/events.ts';
import { type History, nemesisOperations } from '../../history/history.ts';
import type { CheckerResult, Validity } from '../verdict.ts';
import type { RunCheck } from './recorded-run.ts';

/** The harness events that directly follow the reads of a final state. */
const eventsAfterReads = ['closing', 'closing-actions', 'final-restart'] as const;

export function hasFinalPowerCut(history: History): boolean {
  return firstEvent(history, 'final-power-cut') !== undefined;
}

/** The position of the final restart in a history, or -1. */
export function finalRestartIndex(history: History): number {
  return firstEvent(history, 'final-restart')?.index ?? -1;
}

/**
 * Wraps a checker so that it also checks the history up to each final state.
 * Checking only the whole history could miss an anomaly, because later writes or a restart may
 * repair it. The first invalid result is reported, or else the first unknown one.
 *
 * `isPrefixClosed` says that this checker accepts every prefix of a history that it accepts. The
 * prefixes are then checked only if the whole history is invalid.
 */
export function atEachFinalState(checker: RunCheck, isPrefixClosed: boolean): RunCheck {
  return (history) => {
    const whole = checker(history);
    if (isPrefixClosed && whole.valid !== false) {
      return whole;
    }

    const ends = nemesisOperations(history).flatMap((operation) =>
      eventsAfterReads.some((name) => isEventStart(operation, name)) ? [operation.index] : [],
    );
    const earlier = ends.map((index) => checker(history.slice(0, index)));
    const firstThatIs = (verdict: Validity) => [...earlier, whole].find(({ valid }) => valid === verdict);
    const decisive = firstThatIs(false) ?? firstThatIs('unknown') ?? whole;
    const { acknowledgedWrites } = whole;
    const result = { ...withOtherFinalStates(decisive, [...earlier, whole]), acknowledgedWrites };
    // Blame the final restart only if the final state just before it was valid, and the reported
    // result comes from after it. Without a final restart, `untilRestart` is empty.
    const untilRestart = earlier.slice(0, ends.indexOf(finalRestartIndex(history)) + 1);
    if (untilRestart.includes(decisive) || untilRestart.at(-1)?.valid !== true) {
      return result;
    }

    const after = hasFinalPowerCut(history) ? 'final-power-cut' : 'final-restart';
    return { ...result, anomalies: decisive.anomalies.map((anomaly) => ({ ...anomaly, after })) };
  };
}

/**
 * Adds to an invalid result what the other final states showed. Otherwise a summary could list a
 * guarantee as upheld, although another one showed it to be violated.
 */
function withOtherFinalStates(decisive: CheckerResult, results: readonly CheckerResult[]): CheckerResult {
  const otherFinalStates = results
    .filter((result) => result !== decisive && result.valid !== true)
    .map(({ valid, anomalies, stats = {} }) => ({
      valid,
      kinds: [...new Set(anomalies.map(({ kind }) => kind))],
      stats,
    }));
  return decisive.valid === false && otherFinalStates.length > 0 ? { ...decisive, otherFinalStates } : decisive;
}
