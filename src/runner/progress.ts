import { redact } from '../base/secrets/secrets.ts';
import type { TaskContext } from '../base/subprocess/subprocess.ts';
import type { RunSize } from '../controller/store/shrink-record.ts';
import type { RunProgress } from '../controller/store/stored-run.ts';
import type { RunRecord } from './many/record.ts';
import type { RunCounts } from './many/summary.ts';
import type { RunResult } from './run-result.ts';
import type { ErrorJson } from './status.ts';

/** A progress event from a running API call. Events are plain data. */
export type ProgressEvent =
  /** A human-readable message, for example about an image build. */
  | { readonly type: 'log' | 'warning'; readonly message: string }
  /** An error that does not end the call. */
  | { readonly type: 'error'; readonly error: ErrorJson }
  /** Sent at the start of each phase of a run, and once per second. */
  | ({
      readonly type: 'phase';
      readonly backend: 'docker' | 'sim';
      /** The longest that the load is planned to last, including a scenario's overtime. */
      readonly timeLimitMs: number;
      readonly runsDirectory: string;
    } & RunProgress)
  /** A run has ended, and its folder is complete. */
  | { readonly type: 'run'; readonly result: RunResult }
  /** Sent when a swarm starts, and once per second until its first run ends. */
  | { readonly type: 'swarm-start'; readonly elapsedMs: number }
  /** One of many runs has ended. `counts` includes it. `requested` is null in a nightly run. */
  | {
      readonly type: 'record';
      readonly record: RunRecord;
      readonly counts: RunCounts;
      readonly requested: number | null;
    }
  /** A smaller failing run was found. */
  | { readonly type: 'shrink'; readonly size: RunSize; readonly attempts: number };

/** Connects a running call to its caller: stop requests come in, and progress events go out. */
export type Context = TaskContext<ProgressEvent>;

/** Returns a function that emits each message as a progress event of the given type. */
export function loggerOf({ emit }: Context, type: 'log' | 'warning' = 'log'): (message: string) => void {
  return (message) => emit({ type, message: redact(message) });
}
