import type { ApiEvent } from '../api/progress.ts';
import type { TaskContext } from '../base/subprocess/subprocess.ts';
import type { BatchRecord } from './batch-record.ts';

/** A progress event from any function of the API. Events are plain data. */
export type ProgressEvent =
  | ApiEvent
  /** A batch, which is a group of runs of one nightly test, has ended. */
  | { readonly type: 'batch'; readonly batch: BatchRecord };

export type NightlyContext = TaskContext<ProgressEvent>;
