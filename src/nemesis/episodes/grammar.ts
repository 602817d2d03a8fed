// Draws episodes (history/episode.ts). All of them have the same four parts:
//
//   leave    [a change] [a slowdown]   the focus leaves    [writes] [requests to the old leader]
//   change   up to three changes       [all vote again]    [silence] [a compaction]
//   return   [a slowdown or a loss]    the focus returns   one to three strikes at its next events
//   settle   everything heals          [the cluster depends on the focus] [it restarts]
//
// The order matters, and so does the waiting for events: the same steps reach far fewer bugs if
// they are shuffled, or timed by the clock alone.
//
// If a bug is missed, widen this grammar by something that any system could do. Do not add a script
// for that bug. In the lists below, an entry is repeated to make it more likely.

import type { Random } from '../../base/random.ts';
import type { Episode, EventTopic, FaultStepKind, Step, StepWait } from '../../history/episode.ts';
import { isAbsence, isFaultStep } from './steps.ts';

/** The steps and events that the episodes of a run may use. */
export interface Vocabulary {
  readonly kinds: readonly FaultStepKind[];
  readonly electionMs: number;
  /** Whether single steps of the protocol are seen, and not only changes of a node's status. */
  readonly seesProtocol: boolean;
  /** Whether a node can be stopped at a file operation or a line of output. */
  readonly hasBreakpoints: boolean;
}

type Kinds = readonly Step['kind'][];
type Targets = readonly Step['target'][];

function times<const Item>(count: number, ...items: readonly Item[]): readonly Item[] {
  return Array.from({ length: count }, () => items).flat();
}

const crashes: Kinds = ['kill', 'kill', 'cut-power', 'cut-power', 'cut-power', 'terminate'];
const partialCuts: Kinds = ['cut-inbound', 'cut-outbound', 'cut-from-leader'];
/** A node that is only cut off goes on working, so it returns with the most outdated state. */
const absences: Kinds = [...times(18, 'isolate'), ...crashes, ...times(3, 'pause')];
const slowdowns: Kinds = ['slow-links', 'slow-links', 'slow-disk'];
const memberChanges: Kinds = ['toggle-member', 'toggle-member', 'toggle-voter'];
const changes: Kinds = [...memberChanges, 'action', 'action', 'transfer', 'restore-members', 'write'];
const strikes: Kinds = [...crashes, ...times(3, 'isolate', 'pause'), 'reset-connections', 'write'];
const anyNode: Targets = ['focus', 'focus', 'leader', 'other'];
const mostlyFocus: Targets = ['focus', 'focus', 'focus', ...anyNode];
const mostlyOthers: Targets = ['other', 'other', 'other', 'focus'];

const progress: StepWait = { for: 'progress' };

export function drawEpisode(random: Random, vocabulary: Vocabulary): Episode {
  const draw = new StepDrawer(random, vocabulary);
  // The focus returns to a leader that brings it up to date, or to a cluster that needs its vote.
  const findsLeader = random.fraction() < 0.7;
  const leaving = leave(draw, findsLeader ? anyNode : mostlyOthers);
  // After a short cut, the focus catches up from what is buffered in its old connections.
  const staysLong = findsLeader && !leaving.some(({ kind }) => crashes.includes(kind)) && random.fraction() < 0.8;
  const changing = change(draw, staysLong ? draw.longTime() : progress);
  const returning = findsLeader ? returnToLeader(draw) : returnToElection(draw);
  return {
    focus: random.pick(['leader', 'leader', 'follower']),
    choice: draw.fraction(),
    electionMs: vocabulary.electionMs,
    steps: [...leaving, ...changing, ...returning, ...dependOnFocus(draw)],
  };
}

function leave(draw: StepDrawer, targets: Targets): Step[] {
  const wait = draw.pick([undefined, draw.moment(), progress]);
  return [
    ...draw.some(0, 1, () => draw.step(changes, targets)),
    ...draw.maybe(0.25, () => draw.step(slowdowns, anyNode)),
    ...draw.firstOf(
      draw.maybe(0.06, () => draw.crashInside()),
      draw.step([...absences, ...partialCuts, ...times(4, 'replace')], ['focus'], wait),
    ),
    // A leader that is cut off does not know it yet, and begins work that it cannot finish.
    ...draw.maybe(0.6, () => draw.step(['write'], ['all'])),
    ...requests(draw, targets),
  ];
}

function change(draw: StepDrawer, lastWait: StepWait): Step[] {
  const next = (kinds: Kinds, targets: Targets = ['all']) => draw.step(kinds, targets, progress);
  const restart = () => draw.briefly(next(crashes, ['leader', 'other', 'all']));
  // Without an action, only writes can make the others compact the entries that the focus lacks.
  const compaction = () => [
    ...next(draw.has('action') ? [...times(24, 'write'), 'fill-log'] : ['write', 'fill-log']),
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

function returnToLeader(draw: StepDrawer): Step[] {
  const fault = () => strike(draw, 'catch-up');
  // Requests go first, because a fault ends the work that they are meant to overlap with.
  const first = draw.maybe(0.8, () => requests(draw, mostlyFocus, 'catch-up'));
  return [
    ...draw.maybe(0.4, () => draw.step(slowdowns, ['focus', 'focus', 'leader'], progress)),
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
function overtake(draw: StepDrawer): Step[] {
  return [
    ...draw.step(['pause', 'isolate'], ['focus'], draw.event('catch-up')),
    ...draw.step(['write'], ['all']),
    ...draw.step(['action', 'action', 'action', 'transfer'], ['leader']),
    ...draw.step(['return'], ['focus'], progress),
  ];
}

/** Its strikes all end soon, so that the remaining nodes then owe an election. */
function returnToElection(draw: StepDrawer): Step[] {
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
function requests(draw: StepDrawer, targets: Targets, topic?: EventTopic): Step[] {
  const request = (chance: number, kinds: Kinds) =>
    draw.maybe(chance, () => draw.step(kinds, targets, topic && draw.event(topic)));
  const steps = [
    ...request(topic ? 0.7 : 0.15, ['action']),
    ...request(0.6, memberChanges),
    ...request(0.3, ['transfer']),
  ];
  return draw.pick([steps, steps, steps.toReversed()]).slice(0, 2);
}

function strike(draw: StepDrawer, topic: EventTopic): Step[] {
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
function dependOnFocus(draw: StepDrawer): Step[] {
  const write = () => draw.step(['write'], ['all'], progress);
  const lead = () => [...draw.step(absences, ['leader-side']), ...draw.step(['return'], ['followers']), ...write()];
  const restart = () => draw.step(crashes, [...times(5, 'focus'), 'all']).map((step) => ({ ...step, forMs: 0 }));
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

/** Draws lists of steps. A list is empty if the vocabulary has none of the kinds asked for. */
export class StepDrawer {
  readonly #random: Random;
  readonly #vocabulary: Vocabulary;

  constructor(random: Random, vocabulary: Vocabulary) {
    this.#random = random;
    this.#vocabulary = vocabulary;
  }

  has(kind: Step['kind']): boolean {
    return !isFaultStep(kind) || this.#vocabulary.kinds.includes(kind);
  }

  step(kinds: Kinds, targets: Targets, wait?: StepWait): Step[] {
    const available = kinds.filter((kind) => this.has(kind));
    if (available.length === 0) {
      return [];
    }
    const kind = this.pick(available);
    const target = kind === 'action' && wait?.for !== 'event' && this.fraction() < 0.5 ? 'all' : this.pick(targets);
    return [{ ...(wait && { wait }), kind, target, choice: this.fraction(), size: this.fraction() }];
  }

  /** Crashes the focus in the middle of its own work, such as storing a snapshot. */
  crashInside(): Step[] {
    const when = this.pick(['before', 'after'] as const);
    const wait: StepWait = { for: 'io', when, nth: this.#skewed(8), isUnusual: this.fraction() < 0.7 };
    return this.#vocabulary.hasBreakpoints ? this.step(['kill', 'cut-power', 'cut-power'], ['focus'], wait) : [];
  }

  /** Makes crashes and resets end soon, and half of the cuts and pauses. */
  briefly(steps: readonly Step[]): Step[] {
    return steps.map((step) => {
      const { kind } = step;
      if (crashes.includes(kind) || kind === 'reset-connections') {
        return { ...step, forMs: this.#shortMs(0.5) };
      }
      return isAbsence(kind) && this.fraction() < 0.5 ? { ...step, forMs: this.#shortMs(3) } : step;
    });
  }

  moment(): StepWait {
    return { for: 'time', delayMs: this.#shortMs(1) };
  }

  longTime(): StepWait {
    return { for: 'time', delayMs: Math.ceil((4 + 2 * this.fraction()) * this.#vocabulary.electionMs) };
  }

  /** A status changes less often than the protocol takes a step. Time covers what lies between. */
  event(likelyTopic?: EventTopic): StepWait {
    const topic = likelyTopic !== undefined && this.fraction() < 0.75 ? { topic: likelyTopic } : {};
    return this.#vocabulary.seesProtocol
      ? { for: 'event', ...topic, nth: this.#skewed(4), delayMs: this.pick([0, 0, this.#shortMs(0.1)]) }
      : this.pick([this.moment(), ...times(2, { for: 'event', nth: this.#skewed(2), delayMs: this.#shortMs(0.3) })]);
  }

  some(min: number, max: number, draw: () => Step[]): Step[] {
    return Array.from({ length: this.#random.integer(min, max) }, draw).flat();
  }

  maybe(chance: number, draw: () => Step[]): Step[] {
    return this.fraction() < chance ? draw() : [];
  }

  firstOf(preferred: Step[], otherwise: Step[]): Step[] {
    return preferred.length > 0 ? preferred : otherwise;
  }

  pick<Item>(items: readonly Item[]): Item {
    return this.#random.pick(items);
  }

  /** Two digits keep a stored episode readable. */
  fraction(): number {
    return this.#random.integer(0, 99) / 100;
  }

  /** Returns a number from 1 to `max`, and favours the low ones. */
  #skewed(max: number): number {
    return Math.min(this.#random.integer(1, max), this.#random.integer(1, max));
  }

  /**
   * Returns up to this many election timeouts, and in half of the cases under an eighth of that.
   */
  #shortMs(maxElections: number): number {
    const root = this.#random.fraction();
    return Math.ceil(maxElections * this.#vocabulary.electionMs * root * root * root);
  }
}
