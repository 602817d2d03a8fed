import { type InputOf, parseOptions } from '../base/options.ts';
import type { TaskContext } from '../base/subprocess/subprocess.ts';
import type { Definitions } from '../controller/spec/definitions.ts';
import { codeOptions } from '../controller/spec/run-options.ts';
import { definitionsOf, loadCode } from '../controller/spec/user-module.ts';
import { restoreEnvironment, type StoredEnvironment } from '../system/module-environment.ts';

export interface WorkerTask {
  /** The URL of the module that executes the task. */
  readonly worker: string;
  /** The user's modules that define the system, the workload and the nemeses. */
  readonly modules: InputOf<typeof codeOptions>;
  /** The environment variables to restore before those modules are loaded. */
  readonly environment: StoredEnvironment;
  readonly task: unknown;
}

let definitions: Definitions | undefined;

/**
 * The entry point of each subprocess in a `SimulationPool`, which runs simulations in parallel. All
 * tasks of a pool have the same `modules`, so they are loaded only for the first task.
 */
export default async function executeTask(request: WorkerTask, context: TaskContext<unknown>): Promise<unknown> {
  const { worker, modules, environment, task } = request;
  if (definitions === undefined) {
    restoreEnvironment(environment);
    definitions = definitionsOf(await loadCode(parseOptions(codeOptions, modules)));
  }
  return await (await import(worker)).default(task, definitions, context);
}
