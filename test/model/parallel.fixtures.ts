import { builtModule } from '../../src/base/real/built-module.ts';
import type { ParallelOptions } from '../../src/model/parallel/search-in-parallel.ts';
import type { RaftScope } from '../../src/model/raft/scope.ts';
import { createRaftModel, raftModule } from '../../src/model/raft/source.ts';

export function raft(scope: RaftScope, bug: string | null = null) {
  const parameters = { scope, bug };
  return {
    model: createRaftModel(parameters),
    source: { module: builtModule(raftModule), factory: createRaftModel.name, parameters },
  };
}
export const two: ParallelOptions = { strategy: 'bfs', workers: 2, seed: 1, walks: 1 };
