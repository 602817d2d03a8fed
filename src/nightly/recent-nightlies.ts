import { ownValue } from '../base/value-checks.ts';
import type { NightlyTest, PastNightly, RunCounts, TurnName } from './nightly-record.ts';

/** The number of nightly runs that count as recent: a week's. */
export const recentNightlyCount = 7;

/** Returns `PastNightly.runs`. A run without a verdict counts, or it would always go first. */
export function countRuns(tests: readonly NightlyTest[]): Readonly<Record<string, number>> {
  const total = ({ valid, invalid, inconclusive }: RunCounts): number => valid + invalid + inconclusive;
  const entries = tests.flatMap(({ name, counts, turns = [] }) => [
    [name, total(counts)] as const,
    ...turns.map((turn) => [keyOf(name, turn), total(turn.counts)] as const),
  ]);
  return Object.fromEntries(entries);
}

/** The number of runs of a test, or of one of its turns, in recent nightly runs. */
export function countRecentRuns(pastRuns: readonly PastNightly[], test: string, turn?: TurnName): number {
  const key = turn === undefined ? test : keyOf(test, turn);
  return pastRuns.slice(-recentNightlyCount).reduce((sum, { runs = {} }) => sum + (ownValue(runs, key) ?? 0), 0);
}

function keyOf(test: string, turn: TurnName): string {
  return `${test}: ${formatTurn(turn)}`;
}

/** For example, `register, pauses`. */
export function formatTurn({ workload, scenario }: TurnName): string {
  return scenario === null ? workload : `${workload}, ${scenario}`;
}
