import { present } from '../../base/assert.ts';
import { protocolBugs } from '../../node/program/protocol-bugs.ts';
import { recover, step } from '../../raft/protocol/step.ts';
import type { ComponentMemory } from '../actors/component-store.ts';
import { type RaftModel, raftModel } from './raft-model.ts';
import type { RaftScope } from './scope.ts';

export interface RaftParameters {
  /** The model's bounds, such as the number of nodes and the maximum term. */
  readonly scope: RaftScope;
  /** The name of the bug to plant in the protocol, or null for none. */
  readonly bug: string | null;
}

/**
 * Creates the Raft model, optionally with a planted bug. Each thread of the model checker calls
 * this to get its own copy. `memory` is the shared memory in which the threads store the parts of
 * the model's states.
 */
export function createRaftModel({ scope, bug }: RaftParameters, memory?: unknown): RaftModel {
  const plantedBug = protocolBugs.find(({ name }) => name === bug);
  const planted = bug === null ? step : present(plantedBug, bug).plant(step);
  return raftModel(scope, { step: planted, recover }, memory as ComponentMemory | undefined);
}
