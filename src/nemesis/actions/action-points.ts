// What a run has learned about an action, for the nemesis `action`: on which nodes it works, and at
// which points (../sweep/points.ts) a fault can interrupt it.

import type { Random } from '../../base/random.ts';
import type { Breakpoint } from '../../cluster/breakpoints.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { SeenPoint } from '../../history/episode.ts';
import { countPatterns, isFileEvent, mayEndAction, occurrenceOf, pointsIn } from '../sweep/points.ts';
import { strikes } from '../sweep/strikes.ts';

/** The events of one node before an action, and from its request until shortly after its end. */
export type Recording = Readonly<Record<'before' | 'during', readonly string[]>>;

/** The roles in which a node can run an action. If no leader is known, it counts as a follower. */
export const roles = ['leader', 'follower'] as const;
type Role = (typeof roles)[number];

/** The faults that can be injected at a point. `full` fills the disk. */
export const innerFaults = ['kill', 'power', 'pause', 'full'] as const;
export type InnerFault = (typeof innerFaults)[number];

export function isCrash(fault: InnerFault): boolean {
  return fault === 'kill' || fault === 'power';
}

/** The fallback if a rehearsal finds no points: stop after one of the next few events. */
const anyEvent: SeenPoint = { on: 'focus', when: 'after', event: '*', count: 3 };

export class ActionPoints {
  /** The same action may cause other events on a leader than on a follower. */
  readonly #points = new Map<Role, readonly SeenPoint[]>();
  /** How often each point has been chosen for a crash. */
  readonly #tries = new Map<string, number>();
  readonly #followerOutcomes = new Set<boolean>();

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
    const points = recordings.flatMap(({ before, during }, index) => {
      const routine = countPatterns(before);
      const isOwn = ({ event }: SeenPoint) => !routine.has(event) || (index === 0 && mayEndAction(event));
      return pointsIn(index === 0 ? 'focus' : 'others', [during]).filter(isOwn);
    });
    this.#points.set(role, points.length > 0 ? points : [anyEvent]);
  }

  /** Returns one of the points tried least, or null if a rehearsal is due. */
  next(role: Role, random: Random, fault: InnerFault): { breakpoint: Breakpoint; isOnPeer: boolean } | null {
    // For the first crash, the other role's points will do. A short run may have no time for a
    // second rehearsal.
    const [borrowed] = this.#tries.size === 0 ? this.#points.values() : [];
    const points = this.#points.get(role) ?? borrowed;
    if (points === undefined) {
      return null;
    }

    const keyOf = ({ on, when, event }: SeenPoint) => `${on} ${when} ${event}`;
    const triesOf = (point: SeenPoint) => this.#tries.get(keyOf(point)) ?? 0;
    const suited = points.filter((point) =>
      strikes[fault === 'pause' ? 'hold' : fault].suits({ ...point, cause: 'action' }),
    );
    const [point = anyEvent] = random
      .shuffle(suited.length > 0 ? suited : points)
      .sort((a, b) => triesOf(a) - triesOf(b) || Number(isFileEvent(b.event)) - Number(isFileEvent(a.event)));
    const nth = occurrenceOf(point, { isFirstTry: triesOf(point) === 0, isRoutine: mayEndAction(point.event) }, random);
    // Only a crash counts as a try, because other faults need not test recovery from this point.
    if (isCrash(fault)) {
      this.#tries.set(keyOf(point), triesOf(point) + 1);
    }
    return { breakpoint: { when: point.when, event: point.event, nth }, isOnPeer: point.on === 'others' };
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
