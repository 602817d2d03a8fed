// Finds the points at which an action is worth interrupting, and goes through them.
//
// A *rehearsal* runs the action without a fault, and records the events of its node and of a peer.
// Events that differ only in numbers have one *pattern*. A pattern that also occurred just before
// the action is *steady*, like the writes of a log. Say that a rehearsal records:
//
//   before:  sync /data/7.wal
//   during:  sync /data/7.wal (40 times), write /data/db.tmp.91 (30 times), rename /data/db
//
// There are then six points instead of 71: before the first write, after the last, and after a
// random one; before and after the rename; and after a random sync. Steady syncs count, because an
// action may commit through a file that is always busy.

import { getOrCreate } from '../../base/multimap.ts';
import type { Random } from '../../base/random.ts';
import { redact } from '../../base/secrets/secrets.ts';
import type { Breakpoint } from '../../cluster/breakpoints.ts';
import type { Cluster } from '../../cluster/cluster.ts';

/** The events of one node before an action, until its response, and shortly after that. */
export type Recording = Readonly<Record<'before' | 'during' | 'after', readonly string[]>>;

interface Point {
  /** The same in every rehearsal, and on every node. */
  readonly key: string;
  readonly kind: 'file' | 'log' | 'steady';
  readonly isOnPeer: boolean;
  readonly when: Breakpoint['when'];
  readonly event: string;
  readonly nthRange: readonly [number, number];
}

/** The kinds of points take turns, so that a verbose log does not crowd out the files. */
const kindTurns: readonly Point['kind'][] = ['file', 'log', 'file', 'steady'];
/** After so many missed breakpoints, the rehearsal no longer counts as typical. */
const maxMisses = 3;
/** The number of steady syncs after the response that may still commit the action's work. */
const lateSyncs = 2;
const maxPatternChars = 160;

/** The knowledge that a run has gained about one action. */
export class ActionPoints {
  /** Whether the action has failed without a fault inside it, as it may on a follower. */
  hasFailed = false;
  #points: readonly Point[] = [];
  readonly #tries = new Map<string, number>();
  #turn = 0;
  #misses = 0;

  /** The first recording is that of the action's own node. */
  learn(recordings: readonly Recording[]): void {
    const points = recordings.flatMap((recording, index) => findPoints(recording, index > 0));
    this.#points = points.filter(({ kind, isOnPeer }) => kind !== 'steady' || !isOnPeer);
    this.#misses = 0;
  }

  recordMiss(): void {
    this.#misses++;
  }

  /** Returns one of the points tried least, or null if a rehearsal is due. */
  next(random: Random, isCrash: boolean): { readonly breakpoint: Breakpoint; readonly isOnPeer: boolean } | null {
    const triesOf = ({ key }: Point): number => this.#tries.get(key) ?? 0;
    // No point is repeated before the others have had their turn. A steady one stands for many.
    const minTries = Math.min(...this.#points.filter(({ kind }) => kind !== 'steady').map(triesOf));
    const due = this.#points.filter((point) => point.kind === 'steady' || triesOf(point) === minTries);
    const kinds = kindTurns.filter((kind) => due.some((point) => point.kind === kind));
    if (kinds.length === 0 || this.#misses >= maxMisses) {
      return null;
    }

    const candidates = due.filter(({ kind }) => kind === kinds[this.#turn % kinds.length]);
    const point = random.shuffle(candidates).sort((a, b) => triesOf(a) - triesOf(b))[0]!;

    // A pause does not show whether the node recovers from this point.
    if (isCrash) {
      this.#tries.set(point.key, triesOf(point) + 1);
      this.#turn++;
    }
    const { when, event, nthRange, isOnPeer } = point;
    return { breakpoint: { when, event, nth: random.integer(...nthRange) }, isOnPeer };
  }
}

const pointsByCluster = new WeakMap<Cluster, Map<string, ActionPoints>>();

/** Faults add to this knowledge, but only the choice of targets reads it. So replays need none. */
export function pointsOf(cluster: Cluster, action: string): ActionPoints {
  const byAction = pointsByCluster.get(cluster) ?? new Map<string, ActionPoints>();
  pointsByCluster.set(cluster, byAction);
  return getOrCreate(byAction, action, () => new ActionPoints());
}

function findPoints({ before, during, after }: Recording, isOnPeer: boolean): readonly Point[] {
  const steady = countPatterns(before);
  const untilResponse = countPatterns(during);
  return [...countPatterns([...during, ...after])].flatMap(([event, count]) => {
    const point = (kind: Point['kind'], when: Point['when'], min: number, max?: number): Point => {
      const key = `${when} ${max === undefined ? 'one' : 'any'} ${event}`;
      return { key, kind, isOnPeer, when, event, nthRange: [min, max ?? min] };
    };
    if (steady.has(event)) {
      const last = Math.min(count, (untilResponse.get(event) ?? 0) + lateSyncs);
      return event.startsWith('sync ') ? [point('steady', 'after', 1, last)] : [];
    }
    if (event.startsWith('log ')) {
      return [point('log', 'after', 1)];
    }
    const between = count > 1 ? [point('file', 'after', 1, count - 1)] : [];
    return [point('file', 'before', 1), point('file', 'after', count), ...between];
  });
}

function countPatterns(events: readonly string[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  // A pattern could keep a part of a secret, which redaction would no longer recognize.
  for (const pattern of events.filter((event) => redact(event) === event).map(patternOf)) {
    counts.set(pattern, (counts.get(pattern) ?? 0) + 1);
  }
  return counts;
}

/** Puts stars for words with digits, such as times and IDs, and for the end of a long line. */
function patternOf(event: string): string {
  const start = event.length > maxPatternChars ? event.slice(0, maxPatternChars).replace(/\w*$/, '*') : event;
  return start.replace(/[a-z]*\d[\p{L}\d]*|[^ -~]+/giu, '*').replace(/\*([-+:., ]*\*)+/g, '*');
}
