// After its final reads, a run may kill and restart all nodes and read again. That final restart
// splits the history in two, and the system's guarantees must hold at the end of each part.

import { isEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { Checker } from '../compose.ts';

const advice = "If the system need not survive a kill of all nodes, give it a `survives` without 'kill' and 'power'.";

/** The position of the final restart in a history, or -1. */
export function finalRestartIndex(history: readonly Operation[]): number {
  return history.findIndex((operation) => isEvent(operation, 'final-restart'));
}

/**
 * Makes a checker check the history up to the final restart too, because a restart may repair what
 * the first final reads found. Anomalies that only the whole history has say so. If
 * `isPrefixClosed`, a valid history has only valid prefixes, which saves the second check.
 */
export function aroundFinalRestart(checker: Checker, isPrefixClosed: boolean): Checker {
  return (history) => {
    const whole = checker(history);
    const index = finalRestartIndex(history);
    if (index < 0 || (isPrefixClosed && whole.valid !== false)) {
      return whole;
    }

    const before = checker(history.slice(0, index));
    if (before.valid !== true) {
      return before.valid === 'unknown' && whole.valid === false ? whole : before;
    }

    const explain = (sentence: string): string => `After the final restart: ${sentence} ${advice}`;
    return { ...whole, anomalies: whole.anomalies.map((each) => ({ ...each, sentence: explain(each.sentence) })) };
  };
}
