import { ChaosError } from '../base/errors.ts';
import { escapeControlLines } from '../base/escape.ts';
import { Interrupt } from '../base/interrupt.ts';
import type { NightlyResult } from '../nightly/finalize.ts';
import type { ApiCall } from './call.ts';
import type { ChaosResult } from './chaos-result.ts';
import type { CheckResult } from './check/check.ts';
import type { CheckOptions } from './check/options.ts';
import type { ChaosOptions, NightlyOptions, ReplayOptions, ShrinkOptions } from './options.ts';
import type { Context, ProgressEvent } from './progress.ts';
import type { ReplayResult } from './replay.ts';
import type { RunsResult } from './run.ts';
import type { ShrinkResult } from './shrink/shrink.ts';

/*
 * The public functions. They load the harness only when called, because files that merely define a
 * system do not need it.
 */

/** The options that every function of the API takes. */
export interface CallOptions {
  /**
   * Stops the call like the first Ctrl-C: a run heals its faults and checks the history so far, and
   * is never valid. The promise resolves to what was done until then. `check` has no partial
   * result, and rejects.
   */
  readonly signal?: AbortSignal | undefined;
  /** If it throws, the call stops and rejects with that error. */
  readonly onProgress?: ((event: ProgressEvent) => void) | undefined;
}

/**
 * Starts a cluster, runs clients while injecting faults, and checks the history, like
 * `raft-chaos run`. With `seeds` above 1 it runs a swarm and shrinks the first failure, unless
 * `backend` names Docker or the system cannot be simulated. Rejects with a ChaosError if an option
 * is invalid, or if the harness fails before an anomaly is found.
 */
export async function runChaos({
  signal,
  onProgress,
  ...options
}: ChaosOptions & CallOptions = {}): Promise<ChaosResult> {
  const callerStack = captureCallerStack(runChaos);
  const details = await call<RunsResult>({ name: 'run', options }, { signal, onProgress }, callerStack);
  const { summarize } = await import('./chaos-result.ts');
  const { error, explanation, ...summary } = summarize(details);
  if (error !== null) {
    throw adaptForTestRunner(error, callerStack);
  }
  const assertValid = (): void => {
    if (summary.valid === true) {
      return;
    }
    const failure = new ChaosError(summary.valid === false ? 'invalid' : 'unknown', explanation);
    throw adaptForTestRunner(Object.assign(failure, { shrunk: summary.shrunk }), captureCallerStack(assertValid));
  };
  return { ...summary, details, assertValid };
}

/**
 * Replays a run from its folder or its `report.html`, like `raft-chaos replay`. Rejects with a
 * ChaosError if `path` holds no run, or its code is not given.
 */
export function replay(
  path: string,
  { signal, onProgress, ...options }: ReplayOptions & CallOptions = {},
): Promise<ReplayResult> {
  return call({ name: 'replay', path, options }, { signal, onProgress }, captureCallerStack(replay));
}

/**
 * Shrinks a stored run or a history file, like `raft-chaos shrink`. Rejects with a ChaosError
 * unless it is invalid.
 */
export function shrink(
  path: string,
  { signal, onProgress, ...options }: ShrinkOptions & CallOptions = {},
): Promise<ShrinkResult> {
  return call({ name: 'shrink', path, options }, { signal, onProgress }, captureCallerStack(shrink));
}

/**
 * Checks a stored run or a history file, like `raft-chaos check`. Rejects with a ChaosError if it
 * cannot be read.
 */
export function check(
  path: string,
  { signal, onProgress, ...options }: CheckOptions & CallOptions = {},
): Promise<CheckResult> {
  return call({ name: 'check', path, options }, { signal, onProgress }, captureCallerStack(check));
}

/**
 * Runs tests until the time budget ends and groups their failures, like `raft-chaos nightly`.
 * Definitions must be given as paths of modules.
 */
export function nightly({ signal, onProgress, ...options }: NightlyOptions & CallOptions = {}): Promise<NightlyResult> {
  return call({ name: 'nightly', options }, { signal, onProgress }, captureCallerStack(nightly));
}

async function call<Result>(task: ApiCall, { signal, onProgress }: CallOptions, callerStack: string): Promise<Result> {
  signal?.throwIfAborted();
  const interrupt = new Interrupt();
  const stop = (): void => interrupt.request();
  signal?.addEventListener('abort', stop);
  const listenerErrors: unknown[] = [];
  const emit = (event: ProgressEvent): void => {
    try {
      onProgress?.(event);
    } catch (thrown) {
      listenerErrors.push(thrown);
      stop();
    }
  };
  try {
    const result = await (isCloneable(task) ? callInSubprocess : callInProcess)(task, { interrupt, emit }).finally(
      () => {
        if (listenerErrors.length > 0) {
          throw listenerErrors[0];
        }
        if (task.name === 'check') {
          signal?.throwIfAborted();
        }
      },
    );
    return result as Result;
  } catch (thrown) {
    throw thrown instanceof ChaosError ? adaptForTestRunner(thrown, callerStack) : thrown;
  } finally {
    signal?.removeEventListener('abort', stop);
  }
}

/** In a subprocess, the tested code cannot block or end the test runner. */
async function callInSubprocess(task: ApiCall, context: Context): Promise<unknown> {
  const { Subprocess } = await import('../base/subprocess/subprocess.ts');
  const subprocess = new Subprocess({ execArgv: [] });
  // A check cannot stop gracefully, and has nothing to clean up.
  if (task.name === 'check') {
    context.interrupt.onRequest(() => subprocess.child.kill('SIGKILL'));
  }
  return subprocess.call(new URL('./worker.js', import.meta.url), task, context).finally(() => subprocess.end());
}

let lastModuleCall: Promise<unknown> = Promise.resolve();

/**
 * Calls that load a system's module or a stored run execute one after another, because a process
 * has one `process.env` to record or restore for it.
 */
async function callInProcess(task: ApiCall, context: Context): Promise<unknown> {
  const { default: execute } = await import('./worker.ts');
  const { restoreEnvironment } = await import('../system/module-environment.ts');
  if (task.name === 'run' && typeof task.options.system !== 'string') {
    return execute(task, context);
  }
  const result = lastModuleCall.then(() => execute(task, context)).finally(() => restoreEnvironment({}));
  lastModuleCall = result.catch(() => undefined);
  return result;
}

/**
 * Whether an API call can be sent to another process. It cannot if it contains functions, as an
 * inline system definition does.
 */
function isCloneable(task: ApiCall): boolean {
  try {
    structuredClone(task);
    return true;
  } catch {
    return false;
  }
}

/**
 * Test runners show only an error's message and the first line of its stack. This appends the
 * remedy, and makes the stack start in the test.
 */
function adaptForTestRunner(error: ChaosError, callerStack: string): ChaosError {
  const { message, remedy } = error;
  error.message = escapeControlLines(remedy === undefined ? message : `${message}\n${remedy}`);
  error.stack = `${error.name}: ${error.message}\n${callerStack}`;
  return error;
}

/** Returns the current stack trace, beginning with the function that called `callee`. */
function captureCallerStack(callee: (...values: never[]) => unknown): string {
  const holder = { stack: '' };
  Error.captureStackTrace(holder, callee);
  return holder.stack.replace(/^.*\n/, '');
}
