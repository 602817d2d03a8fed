import { nodeNames } from '../../base/node-names.ts';
import type { Message } from '../../raft/protocol/messages.ts';
import { recover, step } from '../../raft/protocol/step.ts';
import type { ActorSystem } from '../actors/actor.ts';
import { ActorModel } from '../actors/actor-model.ts';
import type { ComponentMemory } from '../actors/component-store.ts';
import { raftFormatter } from './formatter.ts';
import { createHistoryRecorder, type RaftHistory } from './history.ts';
import { inputsOf, type RaftInput } from './inputs.ts';
import type { RaftLocal } from './local-state.ts';
import { timerNames } from './node-stepper.ts';
import { raftProperties } from './properties.ts';
import { RaftActor } from './raft-actor.ts';
import type { Protocol, RaftScope } from './scope.ts';
import { raftSymmetry } from './symmetry.ts';

export type RaftModel = ActorModel<RaftLocal, Message, RaftInput, RaftHistory>;

/**
 * Creates a model that runs the real Raft code in every event order within the bounds in `scope`.
 * Tests pass a `protocol` with a planted bug. In a parallel search, the models of all threads share
 * one `memory`, which stores the parts of their states.
 */
export function raftModel(
  scope: RaftScope,
  protocol: Protocol = { step, recover },
  memory?: ComponentMemory,
): RaftModel {
  const system: ActorSystem<RaftLocal, Message, RaftInput, RaftHistory> = {
    name: `Raft, ${scope.nodes} nodes`,
    names: nodeNames(scope.nodes),
    actor: new RaftActor(scope, protocol),
    timers: timerNames,
    network: scope.network,
    lossy: scope.lossy,
    inputs: inputsOf(scope),
    maxCrashes: scope.crashes,
    recovers: scope.recovers,
    history: createHistoryRecorder(scope),
    properties: raftProperties(scope),
    symmetry: scope.symmetry ? raftSymmetry(scope) : null,
    formatter: raftFormatter,
  };
  return new ActorModel(system, memory);
}
