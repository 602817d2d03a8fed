// A *strike* is a fault at a point. Its *aftermath* then gives the damage a chance to show, before
// the next strike can cure it.

import type { FaultStepKind, Point, RoleStep } from '../../history/episode.ts';
import { familyOf, routineCause, traitsOfCause } from './causes.ts';
import { isFileEvent, verbOf } from './points.ts';
import {
  absences,
  allActions,
  crashes,
  firstAllowed,
  type Means,
  progress,
  response,
  someWrites,
  step,
  writes,
} from './steps.ts';

/** A point in the work of one cause. */
export interface Place extends Point {
  readonly cause: string;
}

interface Strike {
  /** The kinds of steps that can inject it, the preferred one first. */
  readonly kinds: readonly FaultStepKind[];
  readonly target: RoleStep['target'];
  /** The kinds of which `meanwhile` needs one. */
  readonly furtherKinds?: readonly FaultStepKind[];
  /** Whether it tests something there that no other pair of a point and a strike does. */
  suits(place: Place): boolean;
  /** How many election timeouts it lasts. Without this, it lasts through the steps `meanwhile`. */
  elections?(place: Place): number;
  meanwhile?(means: Means, place: Place): readonly RoleStep[];
  /**
   * After a disk error, the checks excuse more of that node, so only such strikes may follow. After
   * an I/O error, they excuse so much that none may.
   */
  readonly weakensChecks?: 'some' | 'most';
}

const hasVerb = ({ event, when }: Place, ...verbs: readonly string[]) =>
  when === 'before' && verbs.includes(verbOf(event));
const isInAction = ({ cause }: Place) => familyOf(cause) === 'action';
const hasPeer = ({ cause }: Place) => traitsOfCause(cause).hasPeer === true;
const isOwnStep = ({ event, when }: Place) => when === 'before' && verbOf(event) !== 'send';
/** A node that serves the focus stays away until another has taken over. */
const downtime = ({ on }: Place) => (on === 'focus' ? 0 : 2);

const table = {
  // Between two file operations, each line would leave the same files. But an action has few lines,
  // and they may show what it writes through a memory map.
  kill: {
    kinds: ['kill'],
    target: 'struck',
    suits: (place) => place.when === 'before' && (verbOf(place.event) !== 'log' || isInAction(place)),
    elections: downtime,
  },
  power: { kinds: ['cut-power'], target: 'struck', suits: ({ event }) => isFileEvent(event), elections: downtime },
  'crash-all': { kinds: ['cut-power', 'kill'], target: 'all', suits: () => false, elections: () => 0 },
  full: {
    kinds: ['refuse-space'],
    target: 'struck',
    suits: (place) => hasVerb(place, 'create', 'write'),
    elections: () => 1,
    weakensChecks: 'some',
  },
  eio: {
    kinds: ['fail-call'],
    target: 'struck',
    suits: (place) => hasVerb(place, 'create', 'write', 'sync'),
    elections: () => 1,
    weakensChecks: 'most',
  },
  reset: {
    kinds: ['reset-connections'],
    target: 'struck',
    suits: (place) => hasVerb(place, 'send'),
    elections: () => 0.3,
  },
  'kill-peer': {
    kinds: ['kill'],
    target: 'peer',
    suits: (place) => isOwnStep(place) && place.on === 'focus' && traitsOfCause(place.cause).servesFocus === true,
    elections: () => 2,
  },
  hold: { kinds: ['hold-thread'], target: 'struck', suits: isOwnStep, meanwhile: secondCause },
  depose: {
    kinds: ['hold-thread'],
    target: 'struck',
    furtherKinds: ['transfer', ...absences],
    suits: (place) => isOwnStep(place) && hasPeer(place),
    meanwhile: (means) => [
      step('write', 'all', { wait: elections(means, 0.5) }),
      ...firstAllowed(means, ['transfer'], 'leader'),
      ...firstAllowed(means, absences, 'leader', { wait: response, forMs: 3 * means.electionMs }),
      step('write', 'all', { wait: elections(means, 3.5) }),
    ],
  },
} as const satisfies Record<string, Strike>;

export type StrikeName = keyof typeof table;
export const strikes: Readonly<Record<StrikeName, Strike>> = table;
export const strikeNames = Object.keys(table) as readonly StrikeName[];

export function strikesOf({ kinds }: Pick<Means, 'kinds'>): readonly StrikeName[] {
  const allowsOne = (choices: readonly FaultStepKind[] = kinds) => choices.some((kind) => kinds.includes(kind));
  return strikeNames.filter((name) => allowsOne(strikes[name].kinds) && allowsOne(strikes[name].furtherKinds));
}

/** Whether a survey of a cause can show a point that a strike suits. */
export function maySuit(name: StrikeName, cause: string, { isRealTime }: Pick<Means, 'isRealTime'>): boolean {
  const events = ['create *', ...(isRealTime && traitsOfCause(cause).hasPeer ? ['send *'] : [])];
  return events.some((event) => strikes[name].suits({ cause, on: 'focus', when: 'before', event }));
}

function elections({ electionMs }: Means, count: number) {
  return { for: 'time', delayMs: Math.ceil(count * electionMs) } as const;
}

/**
 * A node that catches up is overtaken by more writes and by the actions. One that is busy with an
 * action must catch up meanwhile. The held thread may stop all writes, so none is awaited.
 */
function secondCause(means: Means, place: Place): readonly RoleStep[] {
  const flood = step('flood', 'all', { size: 0.99 });
  const leaving = isInAction(place) && means.hasSpareReplica ? firstAllowed(means, ['isolate'], 'focus') : [];
  return [
    ...leaving,
    { wait: elections(means, leaving.length > 0 ? 2.5 : 0), ...flood },
    ...allActions(means, 'all').map((each) => ({ ...each, wait: elections(means, 0.2) })),
    ...leaving.map(() => step('return', 'focus', { wait: elections(means, 0.5) })),
    step('write', 'all', { wait: elections(means, 2) }),
  ];
}

/** Returns the steps from the strike on. The first needs a wait for its point. */
export function strikeSteps(means: Means, name: StrikeName, place: Place): RoleStep[] {
  const { kinds, target, elections: length, meanwhile } = strikes[name];
  const duration = length && { forMs: Math.ceil(length(place) * means.electionMs) };
  return [
    ...firstAllowed(means, kinds, target, duration),
    ...(meanwhile?.(means, place) ?? []),
    step('settle', 'all', duration && { wait: { for: 'time', delayMs: duration.forMs } }),
    ...(place.cause === routineCause
      ? []
      : aftermath(
          means,
          place,
          kinds.some((kind) => crashes.includes(kind)),
        )),
  ];
}

/**
 * Leftovers of an action show when it runs on newer data. A node that serves from memory hides bad
 * files until it restarts, and the action could replace them, so one that has not crashed restarts
 * first. A catch-up is not repeated, because a new snapshot would repair it.
 */
function aftermath(means: Means, place: Place, hasCrashed: boolean): RoleStep[] {
  const restart = (target: RoleStep['target']) => firstAllowed(means, crashes, target, { wait: response, forMs: 0 });
  const firstRestart = hasCrashed ? [] : [...restart('focus'), step('settle')];
  const isStruckAnother = place.on === 'others' && traitsOfCause(place.cause).servesFocus;
  return [
    someWrites(means),
    ...(isInAction(place) ? [...firstRestart, ...allActions(means, 'focus')] : []),
    ...restart('focus'),
    ...(isStruckAnother ? restart('struck') : []),
    step('settle', 'all', { wait: response }),
    ...(means.hasSpareReplica ? dependOnFocus(means) : []),
    writes(5, response),
    step('settle'),
  ];
}

/** The focus is asked to lead. Or else others leave, so that nothing commits without it. */
function dependOnFocus(means: Means): RoleStep[] {
  return means.kinds.includes('transfer')
    ? [step('transfer', 'focus')]
    : [...firstAllowed(means, absences, 'leader-side'), writes(1, progress)];
}
