import { latestConfiguration } from '../raft/protocol/configuration.ts';
import type { State } from '../raft/protocol/state.ts';
import type { StepKind, TakenStep } from '../system/observer.ts';
import type { NodeObserver } from './program/node-observer.ts';

/** Returns an observer that calls `tell` whenever a node takes a step that can trigger a fault. The observer also forwards every event to `trace`. */
export function tellingSteps(node: string, trace: NodeObserver, tell: (step: TakenStep) => void): NodeObserver {
  tell({ kind: 'start', node });
  return {
    ...trace,
    stepped: (before, after, events, effects) => {
      trace.stepped(before, after, events, effects);
      const kind = stepBetween(before, after);
      if (kind !== null) tell({ kind, node });
    },
    message: (event, from, to, message, id) => {
      trace.message(event, from, to, message, id);
      if (message.kind === 'install-snapshot' && event !== 'drop') tell({ kind: 'catch-up', node });
    },
  };
}

function stepBetween(before: State, after: State): StepKind | null {
  if (after.snapshot !== before.snapshot) return after.logStart.index > before.commitIndex ? 'catch-up' : 'snapshot';
  if (isChanging(after) && !isChanging(before)) return 'change';
  if (after.role.name !== before.role.name && after.role.name.endsWith('candidate')) return 'candidacy';
  return null;
}

/** Whether a membership change is in progress: either new members are catching up, or the cluster is in joint consensus. */
function isChanging(state: State): boolean {
  if (state.role.name === 'leader' && state.role.change !== null) return true;
  return latestConfiguration(state).some(({ standing }) => standing !== 'voter' && standing !== 'learner');
}
