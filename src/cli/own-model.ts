import { UsageError } from '../base/errors.ts';
import { loadModule } from '../controller/spec/load-module.ts';
import type { Model } from '../model/model.ts';

export interface OwnModelParameters {
  readonly file: string;
}

/** Loads a model from a user's module. Called by each search thread. */
export async function ownModel({ file }: OwnModelParameters): Promise<Model<unknown, unknown>> {
  const model = (await loadModule('--model', file)) as Partial<Model<unknown, unknown>> | null;
  if (typeof model?.initialStates === 'function') return model as Model<unknown, unknown>;
  throw new UsageError('bad-module', `--model ${file}: its default export is no model`, {
    remedy: 'End it with `export default plainModel({ ... })`, or with an ActorModel.',
  });
}

export const ownModelModule = import.meta.url;
