import type { TriggerKind } from '../history/episode.ts';
import { isJoint, latestConfiguration } from '../raft/protocol/configuration.ts';
import type { State } from '../raft/protocol/state.ts';
import type { Trigger } from '../system/observer.ts';
import { overwrittenEntries } from './monitors/rare-states.ts';
import type { NodeObserver } from './program/node-observer.ts';

/**
 * Returns an observer that calls `onTrigger` on each protocol event that a nemesis can use as a
 * fault trigger. Forwards all events to the wrapped observer, `trace`.
 *
 * The trigger `catch-up` covers every stage of bringing a follower up to date with a snapshot:
 * sending it, receiving it and installing it.
 */
export function withTriggerListener(
  node: string,
  trace: NodeObserver,
  onTrigger: (trigger: Trigger) => void,
): NodeObserver {
  return {
    ...trace,
    onStep: (before, after, events, effects) => {
      trace.onStep(before, after, events, effects);
      const kind = triggerBetween(before, after);
      if (kind !== null) {
        onTrigger({ kind, node, commitIndex: after.commitIndex });
      }
      if (kind === 'install') {
        onTrigger({ kind: 'catch-up', node });
      }
    },
    onMessage: (event, from, to, message, id) => {
      trace.onMessage(event, from, to, message, id);
      if (message.kind === 'install-snapshot' && event !== 'drop') {
        onTrigger({ kind: 'catch-up', node });
      }
    },
  };
}

/**
 * Classifies a protocol step as an event that can trigger a fault, or returns null. A node takes
 * snapshots only of committed entries, so a snapshot beyond its commit index must be the leader's.
 */
function triggerBetween(before: State, after: State): TriggerKind | null {
  if (after.snapshot !== before.snapshot) {
    const isFromLeader = after.logStart.index > before.commitIndex;
    return isFromLeader ? 'install' : 'snapshot';
  }
  const entersJoint = isJoint(latestConfiguration(after)) && !isJoint(latestConfiguration(before));
  if (entersJoint || (isChanging(after) && !isChanging(before))) {
    return 'config-change';
  }
  if (after.role.name !== before.role.name && after.role.name.endsWith('candidate')) {
    return 'candidacy';
  }
  if (after.role.name !== before.role.name && after.role.name === 'leader') {
    return 'elected';
  }
  if (overwrittenEntries({ before, after }).length > 0) {
    return 'truncation';
  }
  return after.log.last > before.log.last ? 'append' : null;
}

/**
 * Whether a membership change is in progress: either new members are catching up, or the cluster is
 * in joint consensus.
 */
function isChanging(state: State): boolean {
  return (state.role.name === 'leader' && state.role.change !== null) || isJoint(latestConfiguration(state));
}
