// Turns the events of nodes (cluster/breakpoints.ts) into *points*, whose names are the same on all
// nodes and in all runs. A name is a pattern with `*` in place of what varies:
//
//   rename /data/snap/0003-01f4.snap.db             rename /data/snap/*.snap.db
//   log {"ts":"12:00:01","msg":"applied snapshot"}  log *applied snapshot*
//   send #4 from port 2888 to 10.0.0.3              send #4 from port 2888 to *

import type { Random } from '../../base/random.ts';
import { redact } from '../../base/secrets/secrets.ts';
import type { Point, SeenPoint } from '../../history/episode.ts';

const maxPatternChars = 200;
/** An event is routine if one node repeats it this often while clients merely write. */
const minRoutineCount = 3;

const dateWords = /\b(Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b/g;
/** As in `tmp123`. Without these letters, the pattern would match every file beside that one. */
const countedName = /^[a-z]*[g-z][a-z]*(?=\d+$)/;

/** Returns the first word of an event, such as `rename`. */
export function verbOf(event: string): string {
  return event.split(' ', 1)[0]!;
}

export function isFileEvent(event: string): boolean {
  return verbOf(event) !== 'log' && verbOf(event) !== 'send';
}

/**
 * Returns the name of an event. What varies is each word with a digit, together with the words that
 * hyphens attach to its end; the names of days and months; and all of a JSON line but its message.
 */
export function patternOf(event: string): string {
  if (verbOf(event) === 'send') {
    return event.replace(/\S+$/, '*');
  }
  const message = /^log \{.*?"(?:msg|message)": ?"([^"]+)/.exec(event)?.[1];
  const text = message === undefined ? event.replace(/(?<=^.{1000}).+/, '*') : `log *${message.slice(0, 1000)}*`;
  const pattern = text
    .replace(/[a-z\d]+(-[a-z\d]+)*/gi, withoutNumbers)
    .replace(dateWords, '*')
    .replace(/[^ -~]+/g, '*')
    .replace(/\*([-+:., ]*\*)+/g, '*');
  return pattern.length > maxPatternChars ? pattern.slice(0, maxPatternChars).replace(/[\w*]*$/, '*') : pattern;
}

function withoutNumbers(hyphenated: string): string {
  const words = hyphenated.split('-');
  const index = words.findIndex((word) => /\d/.test(word));
  return index < 0 ? hyphenated : [...words.slice(0, index), `${countedName.exec(words[index]!) ?? ''}*`].join('-');
}

/** Counts one node's events by their names. */
export function countPatterns(events: readonly string[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const [event, { length }] of Map.groupBy(events, (each) => each)) {
    // An indented line continues another, as in a stack trace. And a pattern could keep a part of a
    // secret, which redaction would miss.
    if (!/^log( {2}| ?$)/.test(event) && redact(event) === event) {
      const pattern = patternOf(event);
      counts.set(pattern, (counts.get(pattern) ?? 0) + length);
    }
  }
  // A name without a word of its own would match every line.
  return new Map([...counts].filter(([pattern]) => / .*[a-z]/i.test(pattern)));
}

/**
 * Returns the points among the events of these nodes. A point lies before its event, where the next
 * event of a thread also stands for the moment after the previous one. But a rename is often the
 * last, so it has a second point.
 */
export function pointsIn(on: Point['on'], recordings: readonly (readonly string[])[]): SeenPoint[] {
  const counts = new Map<string, number>();
  for (const own of recordings.map(countPatterns)) {
    for (const [event, count] of own) {
      const isOnlyCreated = verbOf(event) === 'write' && count <= (own.get(event.replace('write', 'create')) ?? 0);
      if (!isOnlyCreated) {
        counts.set(event, Math.max(count, counts.get(event) ?? 0));
      }
    }
  }
  return [...counts].flatMap(([event, count]) =>
    (verbOf(event) === 'rename' ? (['before', 'after'] as const) : (['before'] as const)).map((when) => {
      return { on, when, event, count };
    }),
  );
}

/** Whether a point is routine, if it was seen while nothing happened but clients' requests. */
export function isRepeated({ event, count }: SeenPoint): boolean {
  return count >= minRoutineCount && verbOf(event) !== 'send';
}

/**
 * Whether a routine event is a point of an operator's action all the same. Such work may become
 * durable by the sync of a file that is always busy.
 */
export function mayEndAction(event: string): boolean {
  return verbOf(event) === 'sync';
}

/** Later occurrences of a routine event have probably nothing to do with an action. */
const maxRoutineOccurrence = 12;

/**
 * Chooses the occurrence of an event at which to strike. At first that is the earliest, or for a
 * write the one that leaves its file half done.
 */
export function occurrenceOf(
  { event, count }: SeenPoint,
  { isFirstTry, isRoutine }: { readonly isFirstTry: boolean; readonly isRoutine: boolean },
  random: Random,
): number {
  if (isRoutine) {
    return random.integer(1, Math.min(count, maxRoutineOccurrence));
  }
  return isFirstTry ? Math.min(count, verbOf(event) === 'write' ? 2 : 1) : random.integer(1, count);
}

const deeds: Readonly<Partial<Record<string, string>>> = {
  create: 'first writes to',
  write: 'writes to',
  sync: 'syncs',
  truncate: 'truncates',
  rename: 'renames a file to',
  remove: 'removes',
};

/** Says what a node does in an event, as in `syncs /data/db`. */
export function describeEvent(event: string): string {
  const verb = verbOf(event);
  const subject = event.slice(verb.length + 1);
  if (verb === 'log') {
    return `logs "${patternOf(event).slice('log '.length)}"`;
  }
  return verb === 'send' ? `sends message ${subject}` : `${deeds[verb]} ${subject}`;
}
