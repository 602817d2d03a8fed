// A *cause* makes nodes do rare work. Nobody tells the sweep how much lag a server needs before it
// sends a snapshot, or how much data before it begins a new log. So such causes come in levels, and
// a survey of each shows which of them lead to new points.

import type { RoleStep } from '../../history/episode.ts';
import {
  absences,
  action,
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

/** The cause whose repeated events are the routine. It has no points of its own. */
export const routineCause = 'write';

/** The part of a cause's name before `/`, as in `lag/600` or `action/defragment`. */
const familyNames = [
  routineCause,
  'start',
  'election',
  'transfer',
  'members',
  'replace',
  'catch-up',
  'lag',
  'rotation',
  'action',
] as const;
export type Family = (typeof familyNames)[number];

interface FamilyTraits {
  /** The simpler causes that it contains. Their points are not its own. */
  readonly contains: readonly string[];
  /** Whether the work is an exchange between nodes. */
  readonly hasPeer?: true;
  /** Whether the other nodes only do the same as the focus, or as in a simpler cause. */
  readonly isLocal?: true;
  /** Whether the others work for the focus, which so remains the node that may be damaged. */
  readonly servesFocus?: true;
}

const catchUp = { contains: ['start', 'catch-up'], hasPeer: true, servesFocus: true } as const;

const families: Readonly<Record<Family, FamilyTraits>> = {
  write: { contains: [] },
  start: { contains: [], isLocal: true },
  election: { contains: ['start', 'catch-up'], hasPeer: true },
  transfer: { contains: ['election'], hasPeer: true },
  members: { contains: ['election'], hasPeer: true },
  replace: { ...catchUp, contains: [...catchUp.contains, 'lag/150'] },
  'catch-up': { ...catchUp, contains: ['start'] },
  lag: catchUp,
  rotation: { contains: [], isLocal: true },
  action: { contains: ['rotation/1000'] },
};

/** The levels of a family, in ascending order. Each also contains those before it. */
const levels = [
  ['lag/150', 'lag/600', 'lag/16mb', 'lag/6000'],
  ['rotation/1000', 'rotation/80mb'],
];

export function familyOf(cause: string): string {
  return cause.split('/', 1)[0]!;
}

/** A cause that a later release has stored gets the traits of `write`. */
export function traitsOfCause(cause: string): FamilyTraits {
  const { contains, ...traits } = families[familyNames.find((name) => name === familyOf(cause)) ?? routineCause];
  const lower = levels.flatMap((names) => names.slice(0, Math.max(0, names.indexOf(cause))));
  return { ...traits, contains: [...contains, ...lower] };
}

export interface Cause {
  readonly name: string;
  readonly focus: 'leader' | 'follower';
  /** The steps before the nodes are watched. */
  readonly preparation: readonly RoleStep[];
  readonly work: readonly RoleStep[];
  /** Roughly how many times as long as the quickest its episodes take. */
  readonly cost: number;
}

const megabyte = 1024 * 1024;

/** Returns the causes that these means can bring about. */
export function causesOf(means: Means): readonly Cause[] {
  const { hasSpareReplica, hasBallast, isRealTime } = means;
  const allowed = (kinds: Parameters<typeof firstAllowed>[1]) => firstAllowed(means, kinds, 'focus');
  const leave = (kinds: Parameters<typeof firstAllowed>[1]) => (hasSpareReplica ? allowed(kinds) : []);
  const back = step('return', 'focus');
  const ballast = (megabytes: number) => step('ballast', 'all', { amount: megabytes * megabyte });

  /** There is no such cause if `first`, the step that it begins with, is not allowed. */
  const absence = (name: string, first: readonly RoleStep[], meanwhile: readonly RoleStep[], cost = 1): Cause[] =>
    first.map((each) => ({ name, focus: 'follower', preparation: [each, ...meanwhile], work: [back], cost }));
  const request = (name: string, first: readonly RoleStep[], rest: readonly RoleStep[], cost = 1): Cause[] =>
    first.map((each) => ({ name, focus: 'follower', preparation: [], work: [each, ...rest], cost }));

  // Actions may compact the log, and some servers keep entries for a follower until they restart.
  const lag = (name: string, data: readonly RoleStep[], cost: number, restart: readonly RoleStep[] = []) =>
    absence(
      name,
      leave([...crashes, 'isolate']),
      [...data, ...allActions(means, 'all'), ...restart, writes(1, progress)],
      cost,
    );
  const restart = firstAllowed(means, crashes, 'all', { wait: response, forMs: 0 });
  const hasBigData = isRealTime && hasBallast;

  return [
    {
      name: routineCause,
      focus: 'follower',
      preparation: [writes(1, { for: 'writes', atEachNode: true })],
      work: [writes(30)],
      cost: 1,
    },
    ...absence('start', allowed(crashes), []),
    ...request('election', leave(absences), [writes(1, progress), back]).map((cause) => ({
      ...cause,
      focus: 'leader' as const,
    })),
    ...request('transfer', leave(['transfer']), []),
    ...request('members', leave(['toggle-member']), [step('restore-members', 'all', { wait: progress })]),
    ...absence('replace', leave(['replace']), [someWrites(means, progress)], 1.5),
    ...absence('catch-up', leave(absences), [
      writes(10, progress),
      writes(1, { for: 'time', delayMs: 2 * means.electionMs }),
    ]),
    ...lag('lag/150', [writes(150, progress)], 1.5, restart),
    ...lag('lag/600', [writes(600, progress)], 1.5),
    ...(hasBigData ? lag('lag/16mb', [writes(60, progress), ballast(16)], 2) : []),
    ...(isRealTime ? lag('lag/6000', [writes(6000, progress)], 4) : []),
    ...request('rotation/1000', [writes(1000)], [], isRealTime ? 1 : 3),
    ...request('rotation/80mb', hasBigData ? [ballast(80)] : [], [], 3),
    ...means.actions.map((name): Cause => {
      const work = [action(means, name, 'focus'), someWrites(means)];
      return {
        name: `action/${encodeURIComponent(name)}`,
        focus: 'leader',
        preparation: [someWrites(means)],
        work,
        cost: 1,
      };
    }),
  ];
}
