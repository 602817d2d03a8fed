// Answers a question of `raft-chaos inspect` with one short list in time order.

import { truncateText } from '../../base/format.ts';
import { stringify } from '../../base/stringify.ts';
import type { Anomaly, Finding } from '../../checker/verdict.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import { eventsOf } from '../../history/events.ts';
import { clientPairs, indicesOf, type Pair } from '../../history/operation.ts';
import { accountOf } from '../account.ts';
import { formatTime } from '../format.ts';
import type { AnalyzedHistory, ReportInput } from '../input.ts';
import { keysOf } from '../rows/panels.ts';
import { byTime, type Entry, type Period } from './entry.ts';
import { failureEntries, faultEntries, leaderEntries, operationEntry } from './history-entries.ts';
import { isInPeriod, levelOf, logEntry, placeOf, unusualEntries } from './log-entries.ts';

type InspectedRun = AnalyzedHistory & Pick<ReportInput, 'output'>;

export interface Question {
  /** The finding whose faults, operations and lines are marked, and shown first. */
  readonly finding: Finding | undefined;
  readonly period: Period;
  /** Leaves out the operations and lines of other nodes. */
  readonly node?: string | undefined;
  /** Lists all operations on this key, instead of the logs. */
  readonly key?: string | undefined;
  /** Lists only the entries that match, among all operations and lines. */
  readonly pattern?: RegExp | undefined;
  /** Whether routine and repeated lines are listed too. */
  readonly isUnfolded?: boolean | undefined;
  readonly limit: number;
}

export interface Answer {
  readonly entries: readonly Entry[];
  /** The number of routine, repeated and indented lines in the period. */
  readonly folded: number;
  /** The number of entries beyond the limit. */
  readonly omitted: number;
  /** The time of the earliest of those, in seconds. Null if none has a time. */
  readonly omittedFrom: number | null;
}

export const wholeRun: Period = { from: Number.NEGATIVE_INFINITY, to: Number.POSITIVE_INFINITY };
const marginS = 1;
/** An anomaly may cite hundreds of operations, but the first few prove it. */
const maxCitedOperations = 8;

/** Returns the period from the faults that led up to a finding's example until it was proven. */
export function periodOf(run: InspectedRun, finding: Finding): Period {
  const { results, operations, output } = run;
  const { examples, faults } = accountOf(results, finding);
  const example = examples[0]?.[1];
  const cited = example?.operations.flatMap((index) => operations[index] ?? []) ?? [];
  const times = [
    // A violation in the traces is recorded later than it happened.
    ...cited.flatMap((each) => (eventsOf([each], 'broken-rule')[0]?.value.timeNs ?? each.time ?? Number.NaN) / 1e9),
    output.lines.find((line) => placeOf(line) === citedPlace(example))?.time ?? Number.NaN,
  ]
    .filter((time) => !Number.isNaN(time))
    .sort((a, b) => a - b);
  const [first, last] = [times[0], times.at(-1)];
  if (first === undefined || last === undefined) {
    return wholeRun;
  }
  const starts = (faults?.indices ?? []).map((index) => results.faults[index]!.startTime / 1e9).sort((a, b) => a - b);
  const faultStart = starts.findLast((start) => start <= first) ?? first;
  const episodeStart = (finding.episode?.steps[0]?.timeNs ?? Number.POSITIVE_INFINITY) / 1e9;
  return { from: Math.min(faultStart, episodeStart) - marginS, to: last + marginS };
}

function citedPlace(anomaly: Anomaly | undefined): string | undefined {
  const { source, line } = anomaly?.details ?? {};
  return typeof line === 'number' ? `${runFiles.nodes}/${anomaly?.nodes?.[0]}/${source}:${line}` : undefined;
}

export function answer(run: InspectedRun, question: Question): Answer {
  const { period, key, pattern, limit } = question;
  const isWanted = ({ text }: Entry) => pattern === undefined || pattern.test(text);
  const { context, operations } = historyEntriesFor(run, question);
  const { entries: lines, folded } = key === undefined ? logEntriesFor(run, question) : { entries: [], folded: 0 };

  // The answer gets at least half of the room. The context nearest to the end goes first.
  const byRank = (entries: readonly Entry[]) => entries.toSorted((a, b) => rankOf(a) - rankOf(b));
  const asked = alternate(byRank(lines.filter(isWanted)), byRank(operations));
  const distance = ({ time }: Entry) => (Number.isFinite(period.to) ? period.to - (time ?? 0) : (time ?? 0));
  const around = context.filter(isWanted).sort((a, b) => rankOf(a) - rankOf(b) || distance(a) - distance(b));
  const shown = around.slice(0, Math.max(Math.floor(limit / 2), limit - asked.length));
  const entries = [...shown, ...asked.slice(0, limit - shown.length)].sort(byTime);
  const omitted = [...around.slice(shown.length), ...asked.slice(limit - shown.length)].sort(byTime);
  return { entries, folded, omitted: omitted.length, omittedFrom: omitted[0]?.time ?? null };
}

function alternate<T>(first: readonly T[], second: readonly T[]): T[] {
  const longer = first.length > second.length ? first : second;
  return longer.flatMap((_, at) => [...first.slice(at, at + 1), ...second.slice(at, at + 1)]);
}

function rankOf({ isCited }: Entry): number {
  return isCited ? 0 : 1;
}

function historyEntriesFor(run: InspectedRun, { finding, period, node, key, pattern }: Question) {
  const account = finding && accountOf(run.results, finding);
  const cited = new Set(account?.examples[0]?.[1].operations.slice(0, 2 * maxCitedOperations));
  const isHere = ({ time, nodes }: Entry) => isInPeriod(time, period) && (node === undefined || nodes.includes(node));
  const pairs = clientPairs(run.operations).filter((pair) =>
    key === undefined
      ? pattern !== undefined || indicesOf(pair).some((index) => cited.has(index))
      : keysOf(pair.invocation).includes(key),
  );
  return {
    context: [
      ...failureEntries(run, cited).filter(isHere),
      ...faultEntries(run, period, account?.faults?.indices ?? []),
      ...leaderEntries(run, period),
    ],
    operations: pairs.flatMap((pair) => {
      const entry = operationEntry(pair, cited);
      // The entry abbreviates long values.
      const isWanted = pattern === undefined || pattern.test(entry.text) || pattern.test(valuesOf(pair));
      return isWanted && isHere(entry) ? entry : [];
    }),
  };
}

function valuesOf({ invocation, completion }: Pair): string {
  return stringify([invocation.value, completion?.value].filter((value) => value !== undefined && value !== null));
}

/** The entries are in the order in which they deserve room. */
function logEntriesFor({ results, output }: InspectedRun, question: Omit<Question, 'limit'>) {
  const { finding, period, node, pattern, isUnfolded } = question;
  const lines = output.lines.filter(
    (line) => isInPeriod(line.time, period) && (node === undefined || line.node === node),
  );
  const place = citedPlace(finding && accountOf(results, finding).examples[0]?.[1]);
  const earlier = output.lines.filter(({ time }) => time !== null && time < period.from);
  const listed = isUnfolded || pattern !== undefined ? lines.map(logEntry) : unusualEntries(lines, earlier);
  const cited = place === undefined ? [] : lines.filter((line) => placeOf(line) === place);
  const entries: Entry[] = [
    ...cited.map((line) => ({ ...logEntry(line), isCited: true }) as const),
    ...listed.filter((entry) => entry.place !== place),
  ];
  return { entries, folded: lines.length - entries.length };
}

const maxTellingLines = 4;
const maxTellingLength = 300;

/**
 * Returns the few lines that say most about a run's first finding, each with its time and node.
 * Beside a known cause, only errors and warnings add anything.
 */
export function tellingLines(run: InspectedRun & Pick<ReportInput, 'explanations'>): string[] {
  const [finding] = run.results.findings;
  const period = finding && periodOf(run, finding);
  if (period === undefined || period === wholeRun) {
    return [];
  }
  return logEntriesFor(run, { finding, period })
    .entries.filter((entry) => entry.isCited || !run.explanations[0]?.cause || levelOf(entry) < 2)
    .slice(0, maxTellingLines)
    .sort(byTime)
    .map(({ time, nodes, text }) => `${formatTime(time! * 1e9)}  ${nodes[0]}: ${truncateText(text, maxTellingLength)}`);
}
