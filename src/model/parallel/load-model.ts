import { ChaosError } from '../../base/errors.ts';
import type { Model } from '../model.ts';
import type { ModelSource } from './messages.ts';

/**
 * Creates a model from parameters. In a parallel search, each thread creates its own copy of the
 * model. A worker thread passes `memory`, the shared memory of the main thread's copy, which the
 * new copy must use too.
 */
export type ModelFactory<Parameters, State, Action> = (
  parameters: Parameters,
  memory?: unknown,
) => Model<State, Action> | Promise<Model<State, Action>>;

/**
 * Imports a model's factory and calls it. Throws a ChaosError with code `no-model` if the module
 * has no such function.
 */
export async function loadModel(source: ModelSource, memory?: unknown): Promise<Model<unknown, unknown>> {
  const module = (await import(source.module)) as Readonly<Record<string, unknown>>;
  const factory = module[source.factory];
  if (typeof factory !== 'function') {
    throw new ChaosError('no-model', `${source.module} does not export a function named ${source.factory}`);
  }
  return (factory as ModelFactory<unknown, unknown, unknown>)(source.parameters, memory);
}
