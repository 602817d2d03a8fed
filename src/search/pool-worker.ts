import { type InputOf, parseOptions } from '../base/options.ts';
import type { TaskContext } from '../base/subprocess/subprocess.ts';
import type { Definitions } from '../controller/spec/definitions.ts';
import { codeOptions } from '../controller/spec/run-options.ts';
import { definitionsOf, loadCode } from '../controller/spec/user-module.ts';
import { restoreEnvironment, type StoredEnvironment } from '../system/module-environment.ts';

export interface WorkerTask {
  /** The URL of the module that executes the task. */
  readonly worker: string;
  readonly modules: InputOf<typeof codeOptions>;
  readonly environment: StoredEnvironment;
  readonly task: unknown;
}

let definitions: Definitions | undefined;

/**
 * The entry point of a process in a `SimulationPool`. All its tasks have the same modules, so it
 * loads them once.
 */
export default async function executeTask(request: WorkerTask, context: TaskContext<unknown>): Promise<unknown> {
  const { worker, modules, environment, task } = request;
  if (definitions === undefined) {
    restoreEnvironment(environment);
    definitions = definitionsOf(await loadCode(parseOptions(codeOptions, modules)));
  }
  return await (await import(worker)).default(task, definitions, context);
}
