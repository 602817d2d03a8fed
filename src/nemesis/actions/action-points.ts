// Finds the *points* at which to inject a fault during an action, such as a snapshot, and
// chooses which point to try next. A point lies before or after an *event*, which is a file
// operation or a line that the node prints (`log ...`).
//
// To find the points, a *rehearsal* runs the action without a fault, and records the events of its
// node and of a peer. For example:
//
//   before:  sync /data/7.wal
//   during:  sync /data/7.wal (40 times), write /data/db.tmp.91 (30 times), rename /data/db
//
// A point for each of these 71 events would be too many. So events that differ only in numbers are
// grouped into one *pattern*, such as `write /data/db.tmp.*`. That leaves six points:
//
// - before the first write, after the last write, and after a random one;
// - before and after the rename;
// - after a random sync.
//
// The syncs are *steady*: their pattern also occurred before the action, so they are probably
// routine work. Of the steady events, only syncs get a point, because an action may make its result
// durable by syncing a file that is always busy.

import type { Random } from '../../base/random.ts';
import { redact } from '../../base/secrets/secrets.ts';
import type { Breakpoint } from '../../cluster/breakpoints.ts';
import type { Cluster } from '../../cluster/cluster.ts';

/**
 * An action is a request to a node. A recording holds the events of one node before the request,
 * between the request and its response, and shortly after the response.
 */
export type Recording = Readonly<Record<'before' | 'during' | 'after', readonly string[]>>;

/** The roles in which a node can run an action. If no leader is known, it counts as a follower. */
export const roles = ['leader', 'follower'] as const;
type Role = (typeof roles)[number];

/** The faults that can be injected at a point. `full` fills the disk. */
export const innerFaults = ['kill', 'power', 'pause', 'full'] as const;
export type InnerFault = (typeof innerFaults)[number];

export function isCrash(fault: InnerFault): boolean {
  return fault === 'kill' || fault === 'power';
}

interface Point {
  /** Identifies the point across rehearsals and nodes. */
  readonly key: string;
  readonly kind: 'file' | 'log' | 'steady';
  readonly isOnPeer: boolean;
  readonly when: Breakpoint['when'];
  readonly event: string;
  /** Which occurrence of the event to stop at. Each try picks a number in this range. */
  readonly nthRange: readonly [number, number];
}

/** The fallback if a rehearsal finds no points: stop after one of the next few events. */
const anyEvent: Point = { key: 'any', kind: 'steady', isOnPeer: false, when: 'after', event: '*', nthRange: [1, 3] };

/**
 * The kinds of points take turns, so that many printed lines do not crowd out the file operations.
 */
const kindTurns: readonly Point['kind'][] = ['file', 'log', 'file', 'steady'];
/** The action is rehearsed again if the chosen point is not reached this many times in a row. */
const maxMisses = 2;
/** The number of steady syncs after an action's response that may still be part of its work. */
const lateSyncs = 2;
const maxPatternChars = 160;

/** The knowledge that a run has gained about one action. */
export class ActionPoints {
  /**
   * The points by the role of the node that runs the action, because the same action may cause
   * different events on a leader than on a follower.
   */
  readonly #points = new Map<Role, readonly Point[]>();
  /** How often each point has been *tried*, which means chosen for a crash. */
  readonly #tries = new Map<string, number>();
  readonly #followerOutcomes = new Set<boolean>();
  readonly #misses = { leader: 0, follower: 0 };
  #turn = 0;

  /** Whether followers have tried the action, and always failed. */
  get needsLeader(): boolean {
    return this.#followerOutcomes.has(false) && !this.#followerOutcomes.has(true);
  }

  recordOutcome(role: Role, hasSucceeded: boolean): void {
    if (role === 'follower') {
      this.#followerOutcomes.add(hasSucceeded);
    }
  }

  /** Derives the points from a rehearsal. The first recording is from the node that ran it. */
  learn(role: Role, recordings: readonly Recording[]): void {
    const points = recordings
      .flatMap((recording, index) => findPoints(recording, index > 0))
      .filter(({ kind, isOnPeer }) => kind !== 'steady' || !isOnPeer);
    this.#points.set(role, points.length > 0 ? points : [anyEvent]);
    this.#misses[role] = 0;
  }

  /** Records whether the action reached the point that `next` chose. */
  recordReached(role: Role, isReached: boolean): void {
    this.#misses[role] = isReached ? 0 : this.#misses[role] + 1;
  }

  /** Returns one of the points tried least, or null if a rehearsal is due. */
  next(
    role: Role,
    random: Random,
    fault: InnerFault,
  ): { readonly breakpoint: Breakpoint; readonly isOnPeer: boolean } | null {
    // For the first crash, the other role's points will do. A short run may have no time for a
    // second rehearsal.
    const [borrowed] = this.#turn === 0 ? this.#points.values() : [];
    const points = this.#points.get(role) ?? borrowed;
    if (points === undefined || this.#misses[role] >= maxMisses) {
      return null;
    }

    const triesOf = ({ key }: Point): number => this.#tries.get(key) ?? 0;
    // Repeat no point before all others have been tried. Steady points are exempt, because each try
    // picks a random occurrence of the event.
    const minTries = Math.min(...points.filter(({ kind }) => kind !== 'steady').map(triesOf));
    const due = points.filter((point) => point.kind === 'steady' || triesOf(point) === minTries);
    const kinds = kindTurns.filter((kind) => due.some((point) => point.kind === kind));
    const candidates = due.filter(({ kind }) => kind === kinds[this.#turn % kinds.length]);
    // A full disk hinders only an action that has more to write.
    const writes = fault === 'full' ? points.filter(({ event }) => event.startsWith('write ')) : [];
    const point =
      writes.length > 0 ? random.pick(writes) : random.shuffle(candidates).sort((a, b) => triesOf(a) - triesOf(b))[0]!;

    // Only a crash counts as a try, because other faults need not test recovery from this point.
    if (isCrash(fault)) {
      this.#tries.set(point.key, triesOf(point) + 1);
      this.#turn++;
    }
    const { when, event, nthRange, isOnPeer } = point;
    return { breakpoint: { when, event, nth: random.integer(...nthRange) }, isOnPeer };
  }
}

const pointsByCluster = new WeakMap<Cluster, Map<string, ActionPoints>>();

/**
 * Returns what this run has learned about an action. This knowledge is only used to choose the
 * targets of faults. A replay does not need it, because the history records those targets.
 */
export function pointsOf(cluster: Cluster, action: string): ActionPoints {
  const byAction = pointsByCluster.getOrInsertComputed(cluster, () => new Map<string, ActionPoints>());
  return byAction.getOrInsertComputed(action, () => new ActionPoints());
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

/** Groups events that differ only in numbers, and counts each group. */
export function countPatterns(events: readonly string[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  // Skip events with secrets. A pattern could keep part of a secret, which redaction would miss.
  for (const pattern of events.filter((event) => redact(event) === event).map(patternOf)) {
    counts.set(pattern, (counts.get(pattern) ?? 0) + 1);
  }
  return counts;
}

/** Puts `*` in place of each word that contains a digit, and of the end of a long line. */
function patternOf(event: string): string {
  const start = event.length > maxPatternChars ? event.slice(0, maxPatternChars).replace(/\w*$/, '*') : event;
  return start.replace(/[a-z]*\d[\p{L}\d]*|[^ -~]+/giu, '*').replace(/\*([-+:., ]*\*)+/g, '*');
}
