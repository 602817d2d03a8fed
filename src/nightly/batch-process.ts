// A nightly run executes its tests in batches. Each batch gets a process of its own, so that a
// crash or a hang loses only that batch.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { ApiEvent } from '../api/progress.ts';
import { type ErrorJson, errorToJson } from '../api/status.ts';
import type { ApiCall } from '../api/worker.ts';
import { asChaosError } from '../base/errors.ts';
import { Interrupt } from '../base/interrupt.ts';
import { builtFolder } from '../base/real/package-folder.ts';
import { Subprocess } from '../base/subprocess/subprocess.ts';
import type { BatchOptions, BatchResult } from './batch-record.ts';

interface BatchProcess {
  readonly interrupt: Interrupt;
  /** The time after which the runs are interrupted. */
  readonly timeoutMs?: number;
  readonly emit?: (event: ApiEvent) => void;
}

/**
 * Executes runs in another process, without shrinking. Never rejects: a failure is part of the
 * result.
 */
export function executeBatch(options: BatchOptions, settings: BatchProcess): Promise<BatchResult> {
  return callInSubprocess<BatchResult>({ name: 'batch', options: { ...options, shrink: 0 } }, settings);
}

/** Executes a call in another process. Never rejects. */
export async function callInSubprocess<Result>(
  call: ApiCall,
  { interrupt: outer, timeoutMs, emit = () => undefined }: BatchProcess,
): Promise<Result | { readonly error: ErrorJson }> {
  // The subprocess has its own process group, so that Ctrl-C reaches only this process, which then
  // forwards it.
  const subprocess = new Subprocess({ detached: true, silent: true });

  // The timeout must interrupt only this call, not the whole nightly run.
  const interrupt = new Interrupt();
  const timer = timeoutMs === undefined ? undefined : setTimeout(() => interrupt.request(), timeoutMs);
  const unsubscribe = [outer.onRequest(() => interrupt.request()), outer.onForce(() => interrupt.force())];

  try {
    return await subprocess.call<Result, ApiEvent>(pathToFileURL(join(builtFolder, 'api/worker.js')), call, {
      interrupt,
      emit,
    });
  } catch (thrown) {
    return { error: errorToJson(asChaosError(thrown, 'the runs')) };
  } finally {
    clearTimeout(timer);
    for (const listener of unsubscribe) {
      listener();
    }
    await subprocess.end();
  }
}
