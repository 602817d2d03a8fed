// Reduces the data of charts and lanes to what can be seen of one range of the run. The page's
// script does that after each zoom, so the number of shapes does not depend on the run's length.

import { binarySearch } from '../../base/binary-search.ts';
import { formatCount } from '../../base/format.ts';
import type { Bar, Points, Range, Track } from '../page-data.ts';

const maxBuckets = 120;
/** A bar is too short to draw on its own if the range has room for more than this many. */
const maxBars = 600;
/**
 * Merged bars stop growing at this share of the range, so that their counts say when it was busy.
 */
const maxMergedShare = 1 / 60;
/** More points than this are thinned out, on a grid with a logarithmic vertical axis. */
const maxPoints = 3000;
const grid = { columns: 250, rowsPerDecade: 8 };

/** The shortest round interval of at least `min` that divides `length` into few enough buckets. */
export function bucketFor(length: number, min: number): number {
  const rough = Math.max(min, length / maxBuckets);
  const power = 10 ** Math.floor(Math.log10(rough));
  return ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10) * power;
}

/**
 * Buckets begin at multiples of their length, so moving the range does not change their values. The
 * last one ends with the range, or its rate would seem to drop.
 */
export function bucketsOf([from, to]: Range, length: number): Range[] {
  const first = Math.floor(from / length);
  const edge = (index: number): number => Number(((first + index) * length).toPrecision(12));
  const buckets = Array.from(
    { length: Math.ceil(to / length) - first },
    (_, at): Range => [edge(at), Math.min(to, edge(at + 1))],
  );
  // Rounding errors may leave a sliver at the end.
  return buckets.filter(([start, end]) => end - start > length / 1000);
}

/** Returns the positions at which a range begins and ends in sorted times. The end is exclusive. */
export function positionsIn(times: ArrayLike<number>, [from, to]: Range): [first: number, end: number] {
  const positionOf = (time: number): number => binarySearch(0, times.length, (at) => times[at]! >= time);
  return [positionOf(from), positionOf(to)];
}

/**
 * Returns the positions of the points to draw. Of points that would cover each other, only the
 * last is kept. Unlike a random sample, that never loses an outlier.
 */
export function visiblePoints({ times, values }: Points, [from, to]: Range): number[] {
  const [first, end] = positionsIn(times, [from, to]);
  const cells = new Map<number, number>();
  for (let at = first; at < end; at++) {
    const column = Math.floor(((times[at]! - from) / (to - from)) * grid.columns);
    const row = Math.floor(Math.log10(values[at]!) * grid.rowsPerDecade);
    const cell = end - first > maxPoints ? row * grid.columns + column : at;
    cells.set(cell, at);
  }
  return [...cells.values()];
}

/** Returns the bars in a range. Short bars that are close together are merged. */
export function visibleBars({ bars, noun, mixedStyle }: Omit<Track, 'y' | 'height'>, [from, to]: Range): Bar[] {
  const minLength = (to - from) / maxBars;
  const groups: Bar[][] = [];
  let short: Bar[] = [];
  for (const bar of bars.filter((each) => each.to >= from && each.from <= to)) {
    const isClose = bar.from - (short.at(-1)?.to ?? Number.NEGATIVE_INFINITY) < minLength;
    if (bar.to - bar.from >= minLength) {
      groups.push([bar]);
    } else if (isClose && bar.from - short[0]!.from < (to - from) * maxMergedShare) {
      short.push(bar);
    } else {
      short = [bar];
      groups.push(short);
    }
  }

  return groups.map((group) => {
    const first = group[0]!;
    if (group.length === 1) {
      return first;
    }
    const style = group.every((bar) => bar.style === first.style) ? first.style : (mixedStyle ?? first.style);
    return { from: first.from, to: group.at(-1)!.to, style, title: `${formatCount(group.length)} ${noun}` };
  });
}
