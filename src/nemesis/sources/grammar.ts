// Draws episodes (history/episode.ts). All of them have the same four parts:
//
//   leave    [a change] [a slowdown]   the focus leaves    [writes] [requests to the old leader]
//   change   up to three changes       [all vote again]    [silence] [a compaction]
//   return   [a slowdown or a loss]    the focus returns   one to three strikes at its next events
//   settle   everything heals          [the cluster depends on the focus] [it restarts]
//
// In a *succession*, several leaders leave in a row, each as soon as it is elected. The last one is
// the focus of the other parts.
//
// The order matters, and so does the waiting for events: the same steps reach far fewer bugs if
// they are shuffled, or timed by the clock alone.
//
// A later step often cures what an earlier one has broken: a restart clears a stuck flag, and a
// change of members overwrites a stale one. So a *sparse* episode has at most one complication in
// each part. Simulations play so many episodes that they also get such ones by chance.
//
// If a bug is missed, widen this grammar by something that any system could do. Do not add a script
// for that bug. In the lists below, an entry is repeated to make it more likely.

import type { Random } from '../../base/random.ts';
import type { Episode, EventTopic, RoleStep, StepWait } from '../../history/episode.ts';
import { isAbsence } from '../player/fault-steps.ts';
import { crashes, type Kinds, StepDrawer, type Targets, times, type Vocabulary } from './step-drawer.ts';

const partialCuts: Kinds = ['cut-inbound', 'cut-outbound', 'cut-from-leader'];
/** A node that is only cut off goes on working, so it returns with the most outdated state. */
const absences: Kinds = [...times(18, 'isolate'), ...crashes, ...times(3, 'pause')];
const slowdowns: Kinds = ['slow-links', 'slow-links', 'slow-disk'];
const memberChanges: Kinds = ['toggle-member', 'toggle-member', 'toggle-voter'];
const changes: Kinds = [...memberChanges, 'action', 'action', 'transfer', 'restore-members', 'write'];
const requestsToNewLeader: Kinds = [...memberChanges, 'transfer', 'action', 'read', 'read', 'write'];
const strikes: Kinds = [...crashes, ...times(3, 'isolate', 'pause'), 'reset-connections', 'write'];
/** Real systems keep many entries behind a snapshot, so a few writes seldom make one necessary. */
const realWrites: Kinds = [...times(3, 'flood'), 'write'];
const anyNode: Targets = ['focus', 'focus', 'leader', 'other'];
const mostlyFocus: Targets = ['focus', 'focus', 'focus', ...anyNode];
const mostlyOthers: Targets = ['other', 'other', 'other', 'focus'];

const progress: StepWait = { for: 'progress' };
const response: StepWait = { for: 'response' };

export function drawEpisode(random: Random, vocabulary: Vocabulary): Episode {
  const draw = new StepDrawer(random, vocabulary);
  const { electionMs, isRealTime } = vocabulary;
  const canDepose = absences.some((kind) => draw.has(kind));
  if (canDepose && random.fork('succession').fraction() < (isRealTime ? 0.1 : 0.2)) {
    const steps = successionSteps(draw, random);
    return { focus: { role: 'leader', choice: draw.fraction() }, electionMs, settlesSilently: true, steps };
  }
  const isSparse = random.fork('sparse').fraction() < (isRealTime ? 0.85 : 0.1);
  const steps = isSparse ? sparseSteps(draw) : crowdedSteps(draw, random);
  // A deposed leader has unfinished work, and no entries await it in an old connection.
  const role = draw.pick([...times(isSparse ? 5 : 2, 'leader'), 'follower'] as const);
  return { focus: { role, choice: draw.fraction() }, electionMs, settlesSilently: true, steps };
}

function crowdedSteps(draw: StepDrawer, random: Random): RoleStep[] {
  // The focus returns to a leader that brings it up to date, or to a cluster that needs its vote.
  const findsLeader = random.fraction() < 0.7;
  const leaving = leave(draw, findsLeader ? anyNode : mostlyOthers);
  // After a short cut, the focus catches up from what is buffered in its old connections.
  const staysLong = findsLeader && !leaving.some(({ kind }) => crashes.includes(kind)) && random.fraction() < 0.8;
  const changing = change(draw, staysLong ? draw.longTime() : progress);
  const returning = findsLeader ? returnToLeader(draw) : returnToElection(draw);
  return [...leaving, ...changing, ...returning, ...dependOnFocus(draw)];
}

function successionSteps(draw: StepDrawer, random: Random): RoleStep[] {
  const depose = () => draw.step(absences, ['focus']);
  const firstElection = draw.pick([
    ...times(3, depose),
    () => draw.step(['transfer'], ['other']),
    () => restartAtOnce(draw, ['all']),
  ]);
  const succession = [
    // The time before a leader's first commit is short, unless its messages or syncs are slow.
    ...draw.maybe(0.4, () => draw.step(slowdowns, ['all', 'other'])),
    // Only the old leader knows that its last write is committed.
    ...draw.step(['write'], ['all']),
    ...draw.maybe(0.7, () => draw.step(['silence'], ['all'])),
    ...draw.firstOf(firstElection(), depose()),
    ...draw.some(1, 4, () => strikeNewLeader(draw)),
    ...draw.step(['read'], ['all'], draw.election()),
  ];
  const rest = random.fraction() < 0.3 ? [...change(draw, progress), ...returnToLeader(draw)] : [];
  return [...succession, ...draw.firstOf(rest, draw.step(['settle'], ['all'], progress)), ...dependOnFocus(draw)];
}

/**
 * A new leader gets a request or a fault before it can commit. Its predecessor returns, so that the
 * others can hold the next election.
 */
function strikeNewLeader(draw: StepDrawer): RoleStep[] {
  const request = draw.maybe(0.5, () => draw.step(requestsToNewLeader, mostlyOthers, draw.election()));
  return [
    ...request,
    ...draw.step(absences, ['focus'], request.length === 0 ? draw.election() : draw.pick([response, draw.moment()])),
    ...draw.maybe(0.3, () => draw.step(['write'], ['all'])),
    ...draw.maybe(0.4, () => requests(draw, mostlyOthers)),
    ...draw.step(['return'], ['absent']),
  ];
}

function leave(draw: StepDrawer, targets: Targets): RoleStep[] {
  const wait = draw.pick([undefined, draw.moment(), progress]);
  return [
    ...draw.some(0, 1, () => draw.step(changes, targets)),
    ...draw.maybe(0.25, () => draw.step(slowdowns, anyNode)),
    ...draw.maybe(0.5, () => writeToFailingDisk(draw)),
    ...draw.firstOf(
      draw.maybe(0.06, () => draw.crashInside()),
      draw.step([...absences, ...partialCuts, ...times(4, 'replace')], ['focus'], wait),
    ),
    // A leader that is cut off does not know it yet, and begins work that it cannot finish.
    ...draw.maybe(0.6, () => draw.step(['write'], ['all'])),
    ...requests(draw, targets),
  ];
}

function writeToFailingDisk(draw: StepDrawer): RoleStep[] {
  const failure = draw.briefly(draw.step(['fail-disk'], ['leader', 'leader', 'other']));
  return failure.flatMap((step) => [
    step,
    ...draw.step(['write'], ['all']),
    ...draw.step(['write'], ['all'], progress),
  ]);
}

function change(draw: StepDrawer, lastWait: StepWait): RoleStep[] {
  const next = (kinds: Kinds, targets: Targets = ['all']) => draw.step(kinds, targets, progress);
  const restart = () => draw.briefly(next(crashes, ['leader', 'other', 'all']));
  // Without an action, only writes can make the others compact the entries that the focus lacks.
  const compaction = () => [
    ...next(draw.isRealTime ? realWrites : [...times(draw.has('action') ? 24 : 1, 'write'), 'fill-log']),
    ...draw.maybe(0.9, () => draw.step(['silence'], ['all'])),
    ...draw.step(['action'], ['leader'], lastWait),
  ];
  return [
    ...draw.some(0, 3, () => draw.firstOf(draw.maybe(0.1, restart), next(changes, mostlyFocus))),
    // Nobody helps a node that is no longer a member to catch up.
    ...draw.maybe(0.9, () => next(['restore-members'])),
    ...draw.firstOf(draw.maybe(0.65, compaction), next(['silence', 'write'])),
  ];
}

function returnToLeader(draw: StepDrawer): RoleStep[] {
  const fault = () => strike(draw, 'catch-up');
  // Requests go first, because a fault ends the work that they are meant to overlap with.
  const first = draw.maybe(0.8, () => draw.some(1, 3, () => requests(draw, mostlyFocus, 'catch-up')));
  return [
    ...draw.maybe(0.6, () => draw.step(slowdowns, ['focus', 'focus', 'leader'], progress)),
    ...draw.step(['return'], ['focus'], progress),
    ...draw.firstOf(
      draw.maybe(0.12, () => overtake(draw)),
      [...first, ...(first.length === 0 ? draw.some(1, 3, fault) : draw.maybe(0.5, fault))],
    ),
    ...draw.step(['settle'], ['all'], draw.pick([draw.moment(), progress])),
    // A node that has caught up may still get nothing new from this leader.
    ...draw.step(['write'], ['all']).map((step) => ({ ...step, size: 0 })),
    ...draw.step(['settle'], ['all']),
  ];
}

/** The world changes again, while the focus is held up in the middle of catching up. */
function overtake(draw: StepDrawer): RoleStep[] {
  return [
    ...draw.step(['pause', 'isolate'], ['focus'], draw.event('catch-up')),
    ...draw.step(['write'], ['all']),
    ...draw.step(['action', 'action', 'action', 'transfer'], ['leader']),
    ...draw.step(['return'], ['focus'], progress),
  ];
}

/** Its strikes all end soon, so that the remaining nodes then owe an election. */
function returnToElection(draw: StepDrawer): RoleStep[] {
  return [
    ...draw.step(absences, ['leader-side'], progress),
    ...draw.step(['return'], ['focus'], draw.moment()),
    ...draw.some(1, 2, () => strike(draw, 'election').filter(({ kind, forMs }) => !isAbsence(kind) || forMs)),
    ...draw.step(['write'], ['all'], progress),
    ...draw.step(['settle'], ['all']),
  ];
}

/**
 * Returns up to two of an operator's requests, at once or at events of this topic. Two of one kind
 * would mostly undo each other.
 */
function requests(draw: StepDrawer, targets: Targets, topic?: EventTopic): RoleStep[] {
  const request = (chance: number, kinds: Kinds) =>
    draw.maybe(chance, () => draw.step(kinds, targets, topic && draw.event(topic)));
  const steps = [
    ...request(topic ? 0.7 : 0.15, ['action']),
    ...request(0.6, memberChanges),
    ...request(0.3, ['transfer']),
  ];
  return draw.pick([steps, steps, steps.toReversed()]).slice(0, 2);
}

function strike(draw: StepDrawer, topic: EventTopic): RoleStep[] {
  const inside = draw.maybe(topic === 'catch-up' ? 0.4 : 0.15, () => draw.crashInside());
  return draw.briefly(draw.firstOf(inside, draw.step(strikes, anyNode, draw.event(topic))));
}

/**
 * A faulty repair often shows only once the cluster depends on the repaired node. If n1 is the
 * focus, and n2 leads:
 *
 * 1. n3 leaves, so that n2 cannot commit without n1.
 * 2. n2 leaves, and n3 returns. Only n1 can be elected, because n3 lacks the latest entries.
 */
function dependOnFocus(draw: StepDrawer): RoleStep[] {
  const write = () => draw.step(['write'], ['all'], progress);
  const lead = () => [...draw.step(absences, ['leader-side']), ...draw.step(['return'], ['followers']), ...write()];
  const restart = () => restartAtOnce(draw, [...times(5, 'focus'), 'all']);
  return [
    ...draw.maybe(0.35, () => [
      ...draw.maybe(0.3, restart),
      ...draw.step(absences, ['followers'], progress),
      ...write(),
      ...draw.maybe(0.6, lead),
    ]),
    // A node that serves from memory hides what is wrong with its files, until it replaces them.
    ...draw.maybe(0.65, restart),
  ];
}

function sparseSteps(draw: StepDrawer): RoleStep[] {
  const leaving = draw.firstOf(
    draw.maybe(0.06, () => leaveDuringAction(draw)),
    draw.pick([leaveWithWrites, leaveWithRequest, leaveAfterFailure, leaveIdle])(draw),
  );
  const hasLongLog = leaving.some(({ kind }) => kind === 'flood');
  const writes = draw.pick<RoleStep['kind']>(
    hasLongLog ? [...times(3, 'match-log'), 'write'] : ['write', 'flood', 'flood'],
  );
  return [
    ...leaving,
    ...draw.step([writes], ['all'], progress),
    ...draw.step(['silence'], ['all']),
    ...(writes === 'write' ? [] : compact(draw)),
    // Reads test a node that is behind, and keep the leader in touch with it. But in some systems
    // they append entries.
    ...draw.maybe(hasLongLog ? 0.2 : 0.65, () => draw.step(['read'], ['all'])),
    ...draw.firstOf(
      draw.maybe(writes === 'flood' ? 0.75 : 0.1, () => draw.pick([returnAndInterrupt, returnAndCrash])(draw)),
      draw.step(['return'], ['focus'], progress),
    ),
    ...draw.step(['settle'], ['all']),
    ...draw.maybe(0.75, () => leadAgain(draw)),
    ...draw.maybe(0.65, () => restartAtOnce(draw, [...times(5, 'focus'), 'all'])),
  ];
}

/** A node starts over after a crash, so one absence serves several crash points. */
function returnAndCrash(draw: StepDrawer): RoleStep[] {
  const attempt = () => [
    ...draw.step(['return'], ['focus'], progress),
    ...draw.firstOf(draw.crashAtSyncOrRename(), draw.step(crashes, ['focus'], draw.event('catch-up'))),
  ];
  return [
    // Many systems keep thousands of entries for a slow follower, and drop them only when they
    // restart. Some do so only in a graceful stop.
    ...draw.step([...crashes, 'terminate'], ['all'], response).map((step) => ({ ...step, forMs: 0 })),
    ...draw.some(3, 7, attempt),
    // Without its sender, a snapshot may stay unfinished until after the next election.
    ...draw.maybe(0.3, () => draw.step(absences, ['leader'])),
    ...draw.step(['return'], ['focus']),
    ...draw.step(['settle'], ['all'], progress),
  ];
}

/** The focus will return with the remains of an action. */
function leaveDuringAction(draw: StepDrawer): RoleStep[] {
  const action = draw.step(['action'], ['focus']);
  const crash = draw.crashAtSyncOrRename();
  return action.length > 0 && crash.length > 0 ? [...action, ...crash] : [];
}

function leaveIdle(draw: StepDrawer): RoleStep[] {
  return draw.step([...absences, ...crashes, ...partialCuts, ...times(6, 'replace')], ['focus']);
}

/** Only a node that is cut off can go on with its work. */
function cutOff(draw: StepDrawer, target: RoleStep['target'], wait?: StepWait): RoleStep[] {
  return draw.firstOf(
    draw.step(['isolate'], [target], wait),
    draw.step([...absences, ...partialCuts, 'replace'], [target], wait),
  );
}

function leaveWithWrites(draw: StepDrawer): RoleStep[] {
  return [...cutOff(draw, 'focus'), ...draw.step(['flood'], ['all'])];
}

function leaveWithRequest(draw: StepDrawer): RoleStep[] {
  return [
    ...cutOff(draw, 'focus'),
    ...draw.maybe(0.8, () => draw.step(['write'], ['all'])),
    ...draw.step([...memberChanges, ...memberChanges, 'transfer', 'action'], mostlyOthers),
  ];
}

/** The focus leaves while an operator repeats a request about a node that is absent already. */
function leaveAfterFailure(draw: StepDrawer): RoleStep[] {
  const request = draw.step(['transfer', 'transfer', 'transfer', 'toggle-member'], ['absent'], response);
  const absence = draw.step(['isolate', 'isolate', 'isolate', 'pause', 'kill'], ['other']);
  if (request.length === 0 || absence.length === 0) {
    return leaveIdle(draw);
  }
  return [
    ...absence,
    ...draw.step(['write'], ['all']),
    ...draw.some(2, 3, () => request),
    ...cutOff(draw, 'focus'),
    ...draw.step(['return'], ['absent']),
  ];
}

/**
 * Some systems compact only up to their previous snapshot. Others keep entries in memory, until
 * they restart.
 */
function compact(draw: StepDrawer): RoleStep[] {
  const action = () => draw.step(['action'], ['all'], response);
  const write = () => draw.step(['write'], ['all'], response).map((step) => ({ ...step, size: 0 }));
  return [
    ...action(),
    ...draw.maybe(0.5, () => [...write(), ...draw.step(['silence'], ['all']), ...action()]),
    ...draw.maybe(0.3, () => restartAtOnce(draw, ['leader', 'leader', 'all'], response)),
  ];
}

/** One fault strikes while the focus receives what it has missed, or while it stores that. */
function returnAndInterrupt(draw: StepDrawer): RoleStep[] {
  const limit = draw.maybe(0.7, () => draw.step(['limit-bandwidth'], ['focus'], progress));
  const interruptions: Kinds = ['kill', 'kill', 'cut-power', 'pause', 'isolate', ...times(2, 'reset-connections')];
  const interruption =
    limit.length > 0
      ? draw.briefly(draw.step(interruptions, [...times(5, 'focus'), 'leader'], draw.data()))
      : draw.firstOf(
          draw.maybe(0.3, () => draw.step(['action'], ['focus'], draw.event('catch-up'))),
          strike(draw, 'catch-up'),
        );
  return [
    ...limit,
    ...draw.step(['return'], ['focus'], progress),
    ...interruption,
    // The link stays slow for a while, so that a retry can overlap with the first attempt.
    ...draw.step(['settle'], ['all'], limit.length > 0 ? draw.data() : progress),
  ];
}

/** Without a transfer, the focus is elected as in `dependOnFocus`. */
function leadAgain(draw: StepDrawer): RoleStep[] {
  const write = (wait: StepWait) => draw.step(['write'], ['all'], wait);
  const steps = draw.has('transfer')
    ? [...draw.step(['transfer'], ['focus']), ...write(response)]
    : [
        ...draw.step(absences, ['followers']),
        ...write(progress),
        ...draw.step(absences, ['leader-side']),
        ...draw.step(['return'], ['followers']),
      ];
  return [...steps, ...write(progress), ...draw.step(['settle'], ['all'])];
}

function restartAtOnce(draw: StepDrawer, targets: Targets, wait?: StepWait): RoleStep[] {
  return draw.step(crashes, targets, wait).map((step) => ({ ...step, forMs: 0 }));
}
