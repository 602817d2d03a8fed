import { ChaosError, harnessCopies } from '../base/errors.ts';
import { type InputOf, parseOptions } from '../base/options.ts';
import type { TaskContext } from '../base/subprocess/subprocess.ts';
import { hasForeignStackFormat } from '../simulator/nodejs/program-stacks.ts';
import { restoreEnvironment, type StoredEnvironment } from '../system/module-environment.ts';
import type { Definitions } from './spec/definitions.ts';
import { codeOptions } from './spec/run-options.ts';
import { definitionsOf, loadCode } from './spec/user-module.ts';

export interface WorkerTask {
  /** The URL of the module that executes the task. */
  readonly worker: string;
  readonly modules: InputOf<typeof codeOptions>;
  readonly environment: StoredEnvironment;
  readonly task: unknown;
  readonly isBundled: boolean;
}

let definitions: Definitions | undefined;

/** The entry point of a process in a `SimulationPool`. All its tasks have the same modules, so it loads them once. */
export default async function executeTask(request: WorkerTask, context: TaskContext<unknown>): Promise<unknown> {
  const { worker, modules, environment, task, isBundled } = request;
  try {
    if (definitions === undefined) {
      restoreEnvironment(environment);
      definitions = definitionsOf(await loadCode(parseOptions(codeOptions, modules)));
    }
    if (isBundled) requireSameAsUnbundled();
    return await (await import(worker)).default(task, definitions, context);
  } finally {
    if (isBundled) requireSameAsUnbundled();
  }
}

/** Tested code may have imported the harness's own modules, which share no state with the bundle. Such a process has no trustworthy result. */
function requireSameAsUnbundled(): void {
  if (harnessCopies() > 1 || hasForeignStackFormat())
    throw new ChaosError('needs-modules', 'the bundle cannot be used');
}
