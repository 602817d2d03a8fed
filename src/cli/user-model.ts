import { UsageError } from '../base/errors.ts';
import { ownModule } from '../base/real/own-module.ts';
import { loadModule } from '../controller/spec/load-module.ts';
import type { Model } from '../model/model.ts';

export interface UserModelParameters {
  readonly file: string;
}

/** Loads a model for the model checker from a user's module. Each worker thread calls this. */
export async function loadUserModel({ file }: UserModelParameters): Promise<Model<unknown, unknown>> {
  const model = (await loadModule('--model', file)) as Partial<Model<unknown, unknown>> | null;
  if (typeof model?.initialStates === 'function') {
    return model as Model<unknown, unknown>;
  }
  throw new UsageError('bad-module', `--model ${file}: the default export is not a model`, {
    remedy: 'Use `export default plainModel({ ... })`, or export an ActorModel.',
  });
}

/** The URL from which the worker threads import this module. */
export const userModelModule = ownModule('./user-model.ts', import.meta.url).href;
