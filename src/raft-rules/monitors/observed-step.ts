import type { Effect, Event } from '../../raft/protocol/events.ts';
import type { State } from '../../raft/protocol/state.ts';

/** One step of a node's protocol: its state before and after, its input and its output. */
export interface ObservedStep {
  readonly before: State;
  readonly after: State;
  readonly events: readonly Event[];
  readonly effects: readonly Effect[];
}

export function isElectionTimeout(event: Event): boolean {
  return event.type === 'timeout' && event.timer === 'election';
}

export function restartsElectionTimer(effects: readonly Effect[]): boolean {
  return effects.some((effect) => effect.type === 'set-timer' && effect.timer === 'election');
}

/** Whether the node was leader of the same term before and after a step. */
export function staysLeader(before: State, after: State): boolean {
  return before.role.name === 'leader' && after.role.name === 'leader' && before.term === after.term;
}

/** Only a leader's snapshot moves the start of the log beyond the old commit index. */
export function installsSnapshot(before: State, after: State): boolean {
  return after.logStart.index > before.commitIndex;
}
