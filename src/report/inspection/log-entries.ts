// Finds the lines that matter among the thousands that nodes log. A line is *routine* in a period
// if some node had logged one of its shape before, when nothing had gone wrong yet. A warning or an
// error is routine only after many.

import { stripVTControlCharacters } from 'node:util';
import { runFiles } from '../../controller/store/run-folder.ts';
import { patternOf } from '../../nemesis/sweep/points.ts';
import type { LogLine } from '../input.ts';
import type { Entry, Period } from './entry.ts';

/** Only this many lines before a period decide what is routine, because shapes take time. */
const maxEarlierLines = 100_000;
const maxRareWarnings = 10;
/** The words of log levels, the most severe first. They only decide what is shown first. */
const levels = [/\b(panic|fatal|ftl|error|err)\b|Exception\b/i, /\b(warn|warning|wrn)\b/i];
/** A level comes early in its line. Later, the word may be the name of an empty field. */
const levelChars = 120;

export function placeOf({ node, stream, line }: LogLine): string {
  return `${runFiles.nodes}/${node}/${stream}.log:${line}`;
}

export function logEntry(line: LogLine): Entry {
  const text = stripVTControlCharacters(line.text).trimEnd();
  return { time: line.time, kind: 'log', nodes: [line.node], text, place: placeOf(line) };
}

/** Returns 0 for an error, 1 for a warning, and 2 for any other line. */
export function levelOf({ text }: Pick<LogLine, 'text'>): number {
  const level = levels.findIndex((words) => words.test(text.slice(0, levelChars)));
  return level < 0 ? levels.length : level;
}

/**
 * Returns each node's first line of each shape that is not routine. New shapes come first, then
 * errors and warnings, and among equals the rarest. `earlier` are the lines of all nodes before the
 * period.
 */
export function unusualEntries(lines: readonly LogLine[], earlier: readonly LogLine[]): Entry[] {
  const shapeOf = ({ text }: LogLine): string => patternOf(`log ${text}`);
  const known = Map.groupBy(earlier.slice(-maxEarlierLines), shapeOf);
  return [...Map.groupBy(withoutFrames(lines), shapeOf)]
    .map(([shape, alike]) => ({ alike, level: levelOf(alike[0]!), seen: known.get(shape)?.length ?? 0 }))
    .filter(({ level, seen }) => seen <= (level < levels.length ? maxRareWarnings : 0))
    .sort((a, b) => Math.sign(a.seen) - Math.sign(b.seen) || a.level - b.level || a.alike.length - b.alike.length)
    .flatMap(({ alike }) => [...Map.groupBy(alike, ({ node }) => node).values()])
    .map((own) => ({ ...logEntry(own[0]!), ...(own.length > 1 && { repeats: own.length - 1 }) }));
}

/** The frames of a stack trace are indented, or in Go lie between two indented lines. */
function withoutFrames(lines: readonly LogLine[]): LogLine[] {
  const indented = new Set(lines.filter(({ text }) => !/^\S/.test(text)).map(placeOf));
  const isIndented = (line: LogLine, offset: number) => indented.has(placeOf({ ...line, line: line.line + offset }));
  return lines.filter(
    (line) => !isIndented(line, 0) && !(isIndented(line, -1) && isIndented(line, 1) && levelOf(line) > 0),
  );
}

/** A line without a time is in no period but the whole run. */
export function isInPeriod(time: number | null, { from, to }: Period): boolean {
  return time === null
    ? from === Number.NEGATIVE_INFINITY && to === Number.POSITIVE_INFINITY
    : from <= time && time <= to;
}
