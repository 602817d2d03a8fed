// The model checker's invariants that compare a node's snapshots and its state machine (the
// *application*) with the state that the committed entries imply (committed.ts).
//
// A *message* here is a value that a client has broadcast, which the model represents as a number.

import type { LogStart } from '../../raft/protocol/state.ts';
import type { ActorView, SystemView } from '../actors/actor.ts';
import { equalPlain } from '../plain-hash.ts';
import { type CommittedLog, configurationAt, expectedDeliveries, sessionsAt } from './committed.ts';
import { decodeMessages, type StoredSnapshot } from './disk.ts';
import type { RaftHistory } from './history.ts';
import type { RaftLocal } from './local-state.ts';
import { initialMembers, type RaftScope } from './scope.ts';

/**
 * Whether every snapshot (including pending ones) and the start of every log agree with the
 * committed entries.
 */
export function snapshotsAreCommitted(scope: RaftScope): (system: SystemView<RaftLocal, RaftHistory>) => boolean {
  return ({ nodes, history: { committed } }) =>
    nodes.every(({ local: { state, disk, snapshotWrites } }) => {
      const isValid = (stored: StoredSnapshot) => matchesCommitted(stored, committed, scope);
      return isCommitted(state.logStart, committed) && disk.snapshots.every(isValid) && snapshotWrites.every(isValid);
    });
}

function isCommitted({ index, term }: LogStart, committed: CommittedLog): boolean {
  return index === 0 || committed[index - 1]?.entry.term === term;
}

/**
 * Whether a snapshot holds exactly the messages, members and sessions of the committed entries up
 * to its index.
 */
function matchesCommitted({ snapshot, data }: StoredSnapshot, committed: CommittedLog, scope: RaftScope): boolean {
  const { index, position, configuration, sessions } = snapshot;
  if (!isCommitted(snapshot, committed)) {
    return false;
  }

  const { messages, positionByIndex } = expectedDeliveries(committed);
  const snapshotSessions = sessions.map(({ id, delivered }) => ({
    id,
    sequences: delivered.map(({ sequence }) => sequence),
  }));
  return (
    position === positionByIndex[index] &&
    equalPlain(decodeMessages(data), messages.slice(0, position)) &&
    equalPlain(configuration, configurationAt(committed, index, initialMembers(scope))) &&
    equalPlain(snapshotSessions, sessionsAt(committed, index))
  );
}

/**
 * Whether the application has received exactly the messages up to the node's commit index, in order
 * and without duplicates.
 */
export function appliesCommitted({ local }: ActorView<RaftLocal>, { committed }: RaftHistory): boolean {
  const { delivered, state } = local;
  const { messages, positionByIndex } = expectedDeliveries(committed);
  return (
    delivered.length === positionByIndex[state.commitIndex] &&
    delivered.every((number, index) => number === messages[index])
  );
}
