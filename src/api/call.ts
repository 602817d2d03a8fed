// Executes a call of the public API. The work happens in a subprocess, so that the tested code
// cannot block or end the user's test runner. Only a call that contains functions, and so cannot be
// sent there, executes in this process.
//
// Every module that defines a system imports this file indirectly. To keep that import cheap, the
// rest of the harness is imported dynamically, once a call is made.

import { ChaosError } from '../base/errors.ts';
import { escapeForLog } from '../base/escape.ts';
import { Interrupt } from '../base/interrupt.ts';
import { redact } from '../base/secrets/secrets.ts';
import type { SubprocessOptions, TaskContext } from '../base/subprocess/subprocess.ts';
import type { ProgressEvent } from '../runner/progress.ts';

/** Lets the caller of a function of the API follow its progress, and stop it. */
export interface CallControls<Event = ProgressEvent> {
  /**
   * Stops the call like the first Ctrl-C: a run heals its faults and checks the history so far, but
   * its verdict cannot be "valid". The promise resolves to what was done until then. The API
   * function `check` has no partial result, so it rejects instead.
   */
  readonly signal?: AbortSignal | undefined;
  /** Receives progress events. If it throws, the call stops and rejects with that error. */
  readonly onProgress?: ((event: Event) => void) | undefined;
}

/** The options that every function of the API takes: `signal` and `onProgress`. */
export type CallOptions = CallControls;

interface WorkerCall<Task, Event> extends CallControls<Event> {
  readonly task: Task;
  /** The module whose default export executes the task in a subprocess. */
  readonly workerUrl: URL;
  /** Imports the same module into this process. */
  readonly importWorker: () => Promise<{ default: (task: Task, context: TaskContext<Event>) => Promise<unknown> }>;
  /**
   * Whether the task may record the environment variables that a system's module reads, or replace
   * them with those of a stored run.
   */
  readonly usesEnvironment: boolean;
  /** If false, the task has nothing to clean up and no partial result, so `signal` kills it. */
  readonly stopsGracefully: boolean;
  readonly subprocess?: SubprocessOptions;
  /** The stack trace for errors, from `captureCallerStack`. The command line needs none. */
  readonly callerStack?: string;
}

/** Executes a task, and resolves to what its worker returns. */
export async function callWorker<Task, Event>(call: WorkerCall<Task, Event>): Promise<unknown> {
  const { signal, onProgress, callerStack } = call;
  signal?.throwIfAborted();
  const interrupt = new Interrupt();
  const stop = (): void => interrupt.request();
  signal?.addEventListener('abort', stop);

  const listenerErrors: unknown[] = [];
  const emit = (event: Event): void => {
    try {
      onProgress?.(event);
    } catch (thrown) {
      listenerErrors.push(thrown);
      stop();
    }
  };

  // An error in `onProgress`, or an abort that kills the task, takes precedence over the task's own
  // result or error.
  const throwStopReason = (): void => {
    if (listenerErrors.length > 0) {
      throw listenerErrors[0];
    }
    if (!call.stopsGracefully) {
      signal?.throwIfAborted();
    }
  };

  const execute = isCloneable(call.task) ? executeInSubprocess : executeInProcess;
  try {
    return await execute(call, { interrupt, emit }).finally(throwStopReason);
  } catch (thrown) {
    throw thrown instanceof ChaosError && callerStack !== undefined ? adaptForTestRunner(thrown, callerStack) : thrown;
  } finally {
    signal?.removeEventListener('abort', stop);
  }
}

async function executeInSubprocess<Task, Event>(
  call: WorkerCall<Task, Event>,
  context: TaskContext<Event>,
): Promise<unknown> {
  const { Subprocess } = await import('../base/subprocess/subprocess.ts');
  // Only flags that tune V8 are passed on. Others may load the test runner's hooks or a debugger.
  const execArgv = process.execArgv.filter((flag) =>
    /^--(interrupt-budget=|max[-_](semi|old)[-_]space[-_]size=|single-threaded-gc)/.test(flag),
  );
  const subprocess = new Subprocess({
    ...call.subprocess,
    execArgv: [...execArgv, ...(call.subprocess?.execArgv ?? [])],
  });
  if (!call.stopsGracefully) {
    context.interrupt.onRequest(() => subprocess.child.kill('SIGKILL'));
  }
  return subprocess.call(call.workerUrl, call.task, context).finally(() => subprocess.end());
}

/** A process has only one `process.env`, so the calls that use it execute one after another. */
let lastEnvironmentCall: Promise<unknown> = Promise.resolve();

async function executeInProcess<Task, Event>(
  call: WorkerCall<Task, Event>,
  context: TaskContext<Event>,
): Promise<unknown> {
  const { default: execute } = await call.importWorker();
  const { restoreEnvironment } = await import('../system/module-environment.ts');
  if (!call.usesEnvironment) {
    return execute(call.task, context);
  }

  const result = lastEnvironmentCall.then(() => execute(call.task, context)).finally(() => restoreEnvironment({}));
  lastEnvironmentCall = result.catch(() => undefined);
  return result;
}

/**
 * Whether an API call can be sent to another process. It cannot if it contains functions, as an
 * inline system definition does.
 */
export function isCloneable(task: unknown): boolean {
  try {
    structuredClone(task);
    return true;
  } catch {
    return false;
  }
}

/**
 * Test runners show only an error's message and the first line of its stack. So this function
 * appends the error's `remedy`, its advice to the user, to the message, and makes the stack start
 * in the test.
 */
export function adaptForTestRunner(error: ChaosError, callerStack: string): ChaosError {
  const { message, remedy } = error;
  error.message = escapeForLog(redact(remedy === undefined ? message : `${message}\n${remedy}`));
  error.stack = `${error.name}: ${error.message}\n${callerStack}`;
  return error;
}

/** Returns the current stack trace, beginning with the function that called `callee`. */
export function captureCallerStack(callee: (...values: never[]) => unknown): string {
  const holder = { stack: '' };
  Error.captureStackTrace(holder, callee);
  return holder.stack.replace(/^.*\n/, '');
}
