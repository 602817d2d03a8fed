/**
 * `raft-chaos/model`: a model checker. A model defines states and the steps between them. A search
 * visits the states and checks which properties hold. `docs/raft/model-checker.md` explains how to
 * write a model.
 */
export {
  type Actor,
  type ActorFormatter,
  type ActorProperty,
  type ActorSymmetry,
  type ActorSystem,
  type ActorView,
  type Command,
  type HistoryRecorder,
  type NetworkKind,
  networks,
  type Reaction,
  type SystemView,
} from './actors/actor.ts';
export { ActorModel } from './actors/actor-model.ts';
export type { ComponentMemory } from './actors/component-store.ts';
export type { SystemState } from './actors/state-hash.ts';
export type { ActorAction } from './actors/transitions.ts';
export { searchBreadthFirst } from './breadth-first.ts';
export { searchDepthFirst } from './depth-first.ts';
export type { DiagramStep, Expectation, Model, Property } from './model.ts';
export type { ModelFactory } from './parallel/load-model.ts';
export type { ModelSource } from './parallel/messages.ts';
export { type ParallelOptions, searchInParallel } from './parallel/search-in-parallel.ts';
export { fingerprintsOf, type Path, type PathStep, pathOfFingerprints, statesAlong } from './path.ts';
export { type PlainModelDefinition, plainModel } from './plain-model.ts';
export { type RaftModel, raftModel } from './raft/raft-model.ts';
export { defaultScope, type Protocol, type RaftScope, raftLiteScope } from './raft/scope.ts';
export {
  outcomeOf,
  type PropertyOutcome,
  type PropertyResult,
  type SearchLimits,
  type SearchProgress,
  type SearchResult,
  type StopReason,
  type Strategy,
} from './search.ts';
export { diagramSteps, sequenceDiagram } from './sequence-diagram.ts';
export { simulate } from './simulation.ts';
