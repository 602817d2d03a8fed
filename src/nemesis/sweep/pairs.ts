// Derives from a memory the *pairs* of a point and a strike that a sweep has to try.

import { familyOf, routineCause, traitsOfCause } from './causes.ts';
import type { Attempt, KnownPoint, SweepMemory } from './memory.ts';
import { mayEndAction, verbOf } from './points.ts';
import { type StrikeName, strikeNames, strikes } from './strikes.ts';

export interface Pair {
  readonly point: KnownPoint;
  readonly strike: StrikeName;
  /** Undefined if it has never been tried. */
  readonly attempt: Attempt | undefined;
}

export function pairsOf(memory: SweepMemory): readonly Pair[] {
  const allowed = strikeNames.filter((name) => memory.strikes.includes(name));
  return memory.causes.flatMap((cause) =>
    ownPoints(memory, cause).flatMap((point) =>
      allowed
        .filter((strike) => strikes[strike].suits(point))
        .map((strike) => ({ point, strike, attempt: point.attempts.find((each) => each.strike === strike) })),
    ),
  );
}

/**
 * The points of a cause that are neither routine nor those of a simpler cause. If there are none,
 * it has not made the nodes do anything new.
 *
 * A message is known only by its number, and the fourth may carry a snapshot under one cause and a
 * heartbeat under another. So each cause that does something new has all its messages as points.
 */
export function ownPoints({ causes, points }: SweepMemory, cause: string): readonly KnownPoint[] {
  const { contains, hasPeer } = traitsOfCause(cause);
  const simpler = contains.filter((name) => causes.includes(name));
  const routine = new Set(points.filter((point) => point.cause === routineCause).map(({ event }) => event));
  // Any node may do the work of a local cause, although only the focus was watched.
  const inherited = new Set(
    points
      .filter((point) => simpler.includes(point.cause))
      .flatMap((point) =>
        (traitsOfCause(point.cause).isLocal ? ['focus', 'others'] : [point.on]).map((on) => `${on} ${point.event}`),
      ),
  );

  const all = cause === routineCause ? [] : points.filter((point) => point.cause === cause);
  const isOwn = (point: KnownPoint): boolean =>
    routine.has(point.event)
      ? familyOf(cause) === 'action' && point.on === 'focus' && mayEndAction(point.event)
      : !inherited.has(`${point.on} ${point.event}`);
  const steps = all.filter((point) => verbOf(point.event) !== 'send' && isOwn(point));
  const hasMessages = hasPeer && (steps.length > 0 || familyOf(cause) !== 'lag');
  return [...steps, ...all.filter(({ event }) => hasMessages && verbOf(event) === 'send')];
}

export function isStruck({ attempt }: Pair): boolean {
  return attempt?.outcome === 'passed' || attempt?.outcome === 'fatal';
}
