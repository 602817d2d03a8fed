/**
 * `raft-chaos/model`: a model checker. A model defines states and the steps between them. A search
 * visits the states and checks which properties hold. `docs/raft/model-checker.md` explains how to
 * write a model.
 */
export type {
  Actor,
  ActorProperty,
  ActorSystem,
  ActorView,
  Command,
  NetworkKind,
  Reaction,
  SystemView,
} from './actors/actor.ts';
export { ActorModel } from './actors/actor-model.ts';
export { searchBreadthFirst } from './breadth-first.ts';
export type { Model, Property } from './model.ts';
export type { Path, PathStep } from './path.ts';
export { type PlainModelDefinition, plainModel } from './plain-model.ts';
export type { PropertyResult, SearchLimits, SearchResult } from './search.ts';
