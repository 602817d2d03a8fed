// Reads from a history's events what the harness itself was doing: the run's phases, and the faults
// that it injects at the end. Without them, the gaps that it causes would look like the system's.

import type { FaultRecord } from '../../checker/verdict.ts';
import type { EpisodeStep } from '../../history/episode.ts';
import { type EventName, episodesOf, eventsOf, isEventEnd, isEventName, isEventStart } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { TimeRange } from './lane-segments.ts';

/** The CSS class and the meaning of each phase. */
export const phaseKinds = {
  'start-up': ['waiting', 'the test waits until every node has served a client'],
  load: ['load', 'clients send requests, under any faults'],
  episode: ['load', 'a random sequence of faults around one node'],
  settling: ['waiting', 'the test heals the episode’s faults, and waits for the cluster'],
  recovery: ['waiting', 'the load has stopped, and the test waits until every node serves a client'],
  'final reads': ['reading', 'the test waits for the final state, and reads it'],
  'closing load': ['closing', 'clients send requests again, without faults'],
  'closing actions': ['closing', 'the test repeats the operator’s actions'],
  'final shutdown': ['stopping', 'the test sends the nodes SIGTERM'],
  'final restart': ['stopping', 'the test stops all nodes at once, starts them, and waits until they serve clients'],
} as const;

type PhaseKind = keyof typeof phaseKinds;

export interface Phase extends TimeRange {
  readonly kind: PhaseKind;
  /** The number of an episode. */
  readonly number?: number;
}

const phasesAround: { readonly [Name in EventName]?: readonly [during: PhaseKind, after: PhaseKind] } = {
  'operation-traits': ['load', 'load'],
  'first-operations': ['start-up', 'load'],
  recovery: ['recovery', 'final reads'],
  convergence: ['final reads', 'final reads'],
  closing: ['closing load', 'final reads'],
  'closing-actions': ['closing actions', 'final reads'],
  'final-shutdown': ['final shutdown', 'final shutdown'],
  'final-restart': ['final restart', 'final restart'],
};

/** Each phase lasts until the next one begins. Another tool's history has none. */
export function findPhases(events: readonly Operation[], lastNs: number): Phase[] {
  const starts: Omit<Phase, 'toNs'>[] = [];
  let steps: readonly EpisodeStep[] = [];
  for (const event of events) {
    const current = starts.at(-1);
    // Other episodes are part of the load, and are shown by their faults.
    const [begun] = episodesOf([event]);
    if (begun?.episode.focus !== undefined) {
      steps = begun.episode.steps;
      starts.push({ kind: 'episode', fromNs: event.time ?? 0 });
    } else if (current?.kind === 'episode' && isEventEnd(event, 'episode')) {
      const { number, taken } = event.value;
      starts[starts.length - 1] = { ...current, number };
      for (const [at, { index, elapsedNs }] of taken.entries()) {
        const isSettling = steps[index]?.kind === 'settle' || at === taken.length - 1;
        const fromNs = current.fromNs + elapsedNs;
        starts.push(isSettling ? { kind: 'settling', fromNs } : { kind: 'episode', number, fromNs });
      }
      starts.push({ kind: 'load', fromNs: event.time ?? 0 });
    }
    const kind = isEventName(event.f) ? phasesAround[event.f]?.[event.type === 'invoke' ? 0 : 1] : undefined;
    // The final restart includes its recovery, because in a simulation it takes no time itself.
    if (kind !== undefined && !(kind === 'recovery' && current?.kind === 'final restart')) {
      starts.push({ kind, fromNs: event.time ?? 0 });
    }
  }

  // No load precedes the start-up, although the history begins a moment earlier.
  const startUp = starts.findIndex(({ kind }) => kind === 'start-up');
  return starts
    .filter(({ fromNs }, at) => at >= startUp && fromNs < (starts[at + 1]?.fromNs ?? lastNs))
    .filter(({ kind, number }, at, all) => kind !== all[at - 1]?.kind || number !== all[at - 1]?.number)
    .map((start, at, all) => ({ ...start, toNs: all[at + 1]?.fromNs ?? lastNs }));
}

/**
 * Describes the final shutdown and restarts as faults, so that they can be drawn like the others.
 */
export function findFinalFaults(events: readonly Operation[]): FaultRecord[] {
  return [...eventsOf(events, 'final-shutdown'), ...eventsOf(events, 'final-restart')].map((end) => {
    const start = events.findLast(({ f, index }) => f === end.f && index < end.index) ?? end;
    const during = events.filter(({ index }) => start.index < index && index < end.index);
    const cut = during.find((event) => isEventStart(event, 'final-power-cut'));
    const [nodes, by] = isEventEnd(end, 'final-restart')
      ? ([end.value, cut === undefined ? 'kill' : 'power'] as const)
      : ([eventsOf(during, 'shutdown').map(({ value }) => value.node), 'term'] as const);
    return {
      nemesis: by === 'term' ? 'shutdown' : by,
      description: nodes.join(' '),
      effects: [{ kind: 'down', nodes, by }],
      startTime: (cut ?? start).time ?? 0,
      endTime: end.time,
      effective: true,
      evidence: [],
      operations: [start.index, end.index],
    };
  });
}
