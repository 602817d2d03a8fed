// Turns a history into entries: what the harness did, how nodes reacted, and what clients saw.

import { shortenError } from '../../base/error-text.ts';
import { describeEffect, faultTitle } from '../../checker/health/faults.ts';
import { groupSuffix, leadershipsIn, rolesByGroup } from '../../checker/health/roles.ts';
import { lastOutputLine } from '../../checker/verdict.ts';
import { eventsOf } from '../../history/events.ts';
import { indicesOf, nodeOf, type Pair } from '../../history/operation.ts';
import { formatTime } from '../format.ts';
import type { AnalyzedHistory } from '../input.ts';
import { outcomeWord } from '../page-data.ts';
import { describeClient, describeOperation } from '../sections/cited-operations.ts';
import { findFinalFaults } from '../timeline/phases.ts';
import { faultId } from '../timeline/timeline.ts';
import type { Entry, Period } from './entry.ts';

/** While a fault takes this long to inject, its nodes may still serve requests. */
const slowInjectionNs = 50e6;

/** Returns the faults that were active in the period. `cited` are indices into the run's faults. */
export function faultEntries(
  { results, operations }: AnalyzedHistory,
  period: Period,
  cited: readonly number[],
): Entry[] {
  const { faults } = results;
  return [...faults, ...findFinalFaults(operations)].flatMap((fault, index): Entry | [] => {
    const { startTime, injectedTime = startTime, endTime, hit = [], effective, nemesis, description } = fault;
    if (startTime / 1e9 > period.to || (endTime ?? Number.POSITIVE_INFINITY) / 1e9 < period.from) {
      return [];
    }
    const title =
      index < faults.length ? `${faultId(index)}: ${faultTitle(fault)}` : `final ${nemesis} of ${description}`;
    const isSlow = injectedTime - startTime > slowInjectionNs;
    const notes = [
      isSlow && `in effect by ${formatTime(injectedTime)}`,
      endTime !== undefined && `until ${formatTime(endTime)}`,
      !effective && describeEffect(fault),
    ];
    const text = [title, ...notes].filter(Boolean).join(', ');
    return { time: startTime / 1e9, kind: 'fault', nodes: hit, text, ...(cited.includes(index) && { isCited: true }) };
  });
}

/** Returns the leaders in the period, among them those that it began with. */
export function leaderEntries({ operations }: AnalyzedHistory, { from, to }: Period): Entry[] {
  return [...rolesByGroup(operations)].flatMap(([group, reports]) =>
    leadershipsIn(reports)
      .filter(({ fromNs, toNs }) => fromNs / 1e9 <= to && toNs / 1e9 >= from)
      .map(({ node, fromNs }): Entry => {
        const text = `${node} is seen as the leader${groupSuffix('of', group)}`;
        return { time: fromNs / 1e9, kind: 'leader', nodes: [node], text };
      }),
  );
}

/** Returns all crashes and violations of Raft's invariants. `cited` are history indices. */
export function failureEntries({ operations }: AnalyzedHistory, cited: ReadonlySet<number>): Entry[] {
  const mark = (index: number) => cited.has(index) && ({ isCited: true } as const);
  return [
    ...eventsOf(operations, 'node-crash').map(({ index, time = 0, value: { node, output } }): Entry => {
      const text = `${node} exits: ${shortenError(lastOutputLine(output) ?? 'it printed nothing')}`;
      return { time: time / 1e9, kind: 'crash', nodes: [node], text, ...mark(index) };
    }),
    ...eventsOf(operations, 'broken-rule').map(({ index, time = 0, value }): Entry => {
      const { timeNs = time, nodes, sentence } = value;
      return { time: timeNs / 1e9, kind: 'violation', nodes, text: sentence, ...mark(index) };
    }),
  ];
}

/** The entry has the time of the response, if there was one. */
export function operationEntry(pair: Pair, cited: ReadonlySet<number>): Entry {
  const { invocation, completion } = pair;
  const { time } = completion ?? invocation;
  const error = completion?.error === undefined ? '' : ` (${shortenError(completion.error.message)})`;
  const outcome = `${outcomeWord(completion?.type ?? 'open')}${error}`;
  const since = completion === null ? '' : `, sent at ${formatTime(invocation.time)}`;
  return {
    time: time === undefined ? null : time / 1e9,
    kind: 'operation',
    nodes: [nodeOf(pair) ?? []].flat(),
    text: `#${(completion ?? invocation).index} ${outcome}, ${describeClient(pair)}${since}: ${describeOperation(pair)}`,
    ...(indicesOf(pair).some((index) => cited.has(index)) && { isCited: true }),
  };
}
